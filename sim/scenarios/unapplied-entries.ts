/**
 * Scenario: n3's disk stalls while it has unapplied entries that create a log. The leader n1 loses contact with n3,
 * deletes that log and compacts its Raft log. On regaining contact it sends a snapshot, which n3 installs when its disk
 * recovers. n3 must then discard the old entries, which would recreate the log's file.
 */

import type { ScenarioContext, Steps } from './context.ts';

const LOG = 'gone';
/** With a higher snapshot threshold, the scenario would take too long. */
const SNAPSHOT_AFTER_MAX = 100;
/** The duration of the disk stall. The snapshot must arrive within it. */
const STALL_MS = 4_000;
/** Longer than any election timeout: the leader then compacts entries that n3 lacks. */
const UNREACHABLE_MS = 600;

export function* stallWithUnappliedEntries(context: ScenarioContext): Steps {
  const { events, network, snapshotAfterEntries, administer, advance } = context;
  if (snapshotAfterEntries > SNAPSHOT_AFTER_MAX) return;
  const roles = yield* context.awaitRoles();
  if (roles === null) return;
  const { oldLeader, raft, follower: lagging } = roles;
  const resumesAt = events.now + STALL_MS;
  const remainingMs = (): number => resumesAt - events.now;
  lagging.disk.stalledUntil = resumesAt;
  let isCreated = false;
  let isFinished = false;
  administer(async (client) => {
    await client.logs.create(LOG);
    await client.append(LOG, 'x');
    isCreated = true;
  });
  const isBehind = (): boolean => isCreated && lagging.raft?.commitIndex === raft.commitIndex;
  yield* advance(remainingMs(), isBehind);
  const lastReceivedIndex = raft.log.lastIndex;
  const heal = network.partition([lagging], [oldLeader]);
  yield* advance(UNREACHABLE_MS);
  administer(async (client) => {
    await client.logs.delete(LOG);
    while (!isFinished) await client.kv.put('x', 'y');
  });
  yield* advance(remainingMs(), () => raft.log.snapshotIndex > lastReceivedIndex);
  isFinished = true;
  heal();
  yield* advance(remainingMs());
  lagging.disk.stalledUntil = 0;
}
