/** Keeps the workers of a queue from sending their results to different places, which would look like lost results. */

import { queueOf } from '../../core/client/recipes/queue/layout.ts';
import type { Client, LockHandle } from '../../core/index.ts';
import { badConfiguration } from '../../host/process/exit.ts';

const describe = (results: string): string => (results === '' ? 'no --results' : `--results ${results}`);

/**
 * Publishes this worker's log of results for as long as it has `lock`, and compares it with the oldest one published.
 * The check is omitted if the table of keys is full or the cluster does not respond, because the jobs matter more.
 */
export async function findResultsConflict(
  client: Client,
  plan: {
    readonly log: string;
    readonly name: string;
    readonly results: string | null;
    readonly isTagged: boolean;
  },
  lock: LockHandle,
): Promise<Error | null> {
  const queue = queueOf(client, plan.log, plan.name, 'work on');
  const [prefix, own] = [`${queue.prefix}results@`, `${plan.results ?? ''}${plan.isTagged ? ' --tag' : ''}`];
  const entries = await client.kv
    .put(prefix + lock.token, own, { lock, bound: true })
    .then(async () => (await client.kv.snapshot(prefix)).entries)
    .catch(() => []);
  const oldest = entries.toSorted((left, right) => left.revision - right.revision)[0]?.value ?? own;
  if (oldest === own) return null;
  return badConfiguration(
    `${queue.action}: this worker has ${describe(own)}, but a running one has ${describe(oldest)}. Give all workers the same`,
  );
}
