// The queue "render" of the log "jobs", for tests in simulated time.

import type { Client, ParkedJob, WorkHandler, WorkOptions } from '#core/index.ts';
import { collect } from '../../../support/collect.ts';

export const PREFIX = '_bramble/queues/jobs@render@';

export const numbers = (count: number): string[] => Array.from({ length: count }, (_, at) => String(at));

export async function submit(client: Client, records: Iterable<string>): Promise<void> {
  const writes = [...records].map((data) => ({ append: 'jobs', data }));
  for (let at = 0; at < writes.length; at += 128) await client.write(writes.slice(at, at + 128));
}

export async function createLogs(client: Client, records: Iterable<string>): Promise<void> {
  await Promise.all([client.logs.create('jobs'), client.logs.create('out')]);
  await submit(client, records);
}

/** Commits the record to the log "out". */
export const copy: WorkHandler = ({ data }, { commit }) => commit([{ append: 'out', data }]);

export const failing: WorkHandler = ({ text }) => {
  throw Object.assign(new Error(`bad ${text}`), { exitCode: 7 });
};

export const drain = (client: Client, handler = copy, options: WorkOptions = {}): Promise<void> =>
  client.queues.work('jobs', 'render', handler, { follow: false, ...options });

/** Starts a worker that follows the log. Returns the function that stops it. */
export function startWorker(client: Client, handler = copy, options: WorkOptions = {}): () => Promise<void> {
  const stop = new AbortController();
  const working = client.queues.work('jobs', 'render', handler, { signal: stop.signal, ...options });
  return () => {
    stop.abort();
    return working.catch((error: unknown) =>
      error === stop.signal.reason ? undefined : Promise.reject(error),
    );
  };
}

/** Joins a worker whose steps the test takes itself. */
export async function joinSteps(client: Client) {
  const steps = client.queues.steps('jobs', 'render');
  const lock = await client.lock(steps.lock, { slots: steps.slots });
  await steps.join(lock.token);
  return { steps, lock, token: lock.token };
}

export async function results(client: Client): Promise<string[]> {
  const { records } = await client.read('out');
  return records
    .map(({ text }) => text as string)
    .sort((a, b) => a.localeCompare(b, 'en', { numeric: true }));
}

export const parked = (client: Client): Promise<ParkedJob[]> =>
  collect(client.queues.parked('jobs', 'render'));

/** `waiting running parked state`. */
export async function counts(client: Client): Promise<string> {
  const [queue] = await client.queues.list('jobs');
  return `${queue?.waiting} ${queue?.running} ${queue?.parked} ${queue?.state}`;
}
