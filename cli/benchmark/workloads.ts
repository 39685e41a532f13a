/** The workloads of `bramble bench`, and the loop that measures one. */

import type { Client } from '../../core/index.ts';
import { Latencies } from './latencies.ts';

/** The data of a run. `name` is the name of its log and its key, and the prefix of its locks. */
export interface Fixture {
  readonly name: string;
  readonly value: string;
}

/** Data that outlives the clients' sessions, so the run must remove it. */
export interface Resource {
  readonly noun: string;
  /** The command with which a user can remove it. */
  readonly removeCommand: string;
  create(client: Client, fixture: Fixture): Promise<unknown>;
  remove(client: Client, fixture: Fixture): Promise<unknown>;
}

export interface Workload {
  readonly needs?: Resource;
  operation(client: Client, fixture: Fixture, clientIndex: number): Promise<unknown>;
}

/** The log's retention, which keeps a long run from filling the servers' disks. */
const LOG_BYTES_MAX = 16 * 1_048_576;
const WARM_UP_FRACTION = 1 / 5;

const LOG: Resource = {
  noun: 'log',
  removeCommand: 'bramble log delete',
  create: (client, { name }) => client.logs.create(name, { keep: { bytes: LOG_BYTES_MAX } }),
  remove: (client, { name }) => client.logs.delete(name),
};

const KEY: Resource = {
  noun: 'key',
  removeCommand: 'bramble kv delete',
  create: (client, { name, value }) => client.kv.put(name, value),
  remove: (client, { name }) => client.kv.delete(name),
};

export const WORKLOADS: ReadonlyMap<string, Workload> = new Map<string, Workload>([
  [
    'lock',
    { operation: async (client, { name }, index) => (await client.lock(`${name}-${index}`)).release() },
  ],
  ['contended', { operation: async (client, { name }) => (await client.lock(name)).release() }],
  ['append', { needs: LOG, operation: (client, { name, value }) => client.append(name, value) }],
  ['get', { needs: KEY, operation: (client, { name }) => client.kv.get(name) }],
  ['put', { needs: KEY, operation: KEY.create }],
]);

export interface Measurement {
  readonly operations: number;
  readonly perSecond: number;
  readonly p50Ms: number;
  readonly p90Ms: number;
  readonly p99Ms: number;
  readonly maxMs: number;
}

interface MeasureOptions {
  readonly clients: readonly Client[];
  readonly fixture: Fixture;
  readonly durationMs: number;
  /** Stops the clients after their current operation. */
  readonly signal: AbortSignal;
}

/** Runs a closed loop on each client. Rejects at the first error; the caller must then abort `signal`. */
export async function measure(
  workload: Workload,
  { clients, fixture, durationMs, signal }: MeasureOptions,
): Promise<Measurement> {
  const latencies = new Latencies();
  const startAt = performance.now() + durationMs * WARM_UP_FRACTION;
  const loop = async (client: Client, index: number): Promise<void> => {
    let now = performance.now();
    do {
      const sentAt = now;
      await workload.operation(client, fixture, index);
      now = performance.now();
      if (now >= startAt) latencies.add(now - sentAt);
    } while (now < startAt + durationMs && !signal.aborted);
  };
  await Promise.all(clients.map(loop));
  const round = (value: number): number => Number(value.toPrecision(3));
  return {
    operations: latencies.count,
    perSecond: round((1_000 * latencies.count) / (performance.now() - startAt)),
    p50Ms: round(latencies.percentileMs(50)),
    p90Ms: round(latencies.percentileMs(90)),
    p99Ms: round(latencies.percentileMs(99)),
    maxMs: round(latencies.percentileMs(100)),
  };
}
