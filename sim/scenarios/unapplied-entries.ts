/**
 * Scenario: n3's disk stalls while it has unapplied entries that create a log. The leader n1 loses contact with n3,
 * deletes that log and compacts its Raft log. On regaining contact it sends a snapshot, which n3 installs when its disk
 * recovers. n3 must then discard the old entries, which would recreate the log's file.
 */

import { votersOf } from '../../core/raft/configuration.ts';
import type { ScenarioContext, Steps } from '../run.ts';
import type { ServerProcess } from '../world/server-process.ts';

const LOG = 'gone';
/** With a higher snapshot threshold, the scenario would take too long. */
const SNAPSHOT_AFTER_MAX = 100;
const ELECTION_MS_MAX = 10_000;
/** The duration of the disk stall. The snapshot must arrive within it. */
const STALL_MS = 4_000;
/** Longer than any election timeout: the leader then compacts entries that n3 lacks. */
const UNREACHABLE_MS = 600;

export function* stallWithUnappliedEntries(context: ScenarioContext): Steps {
  const { events, network, servers, leader, administer, advance, snapshotAfterEntries } = context;
  if (snapshotAfterEntries > SNAPSHOT_AFTER_MAX) return;
  if (!(yield* advance(ELECTION_MS_MAX, () => leader()?.server?.inside.raft.serving === true))) return;
  const oldLeader = leader() as ServerProcess;
  const raft = oldLeader.server?.inside.raft;
  const lagging = servers.find(
    (candidate) => candidate !== oldLeader && raft?.progress(candidate.node)?.member.voter === true,
  );
  if (raft === undefined || lagging === undefined || votersOf(raft.configuration).length < 3) return;
  const resumesAt = events.now + STALL_MS;
  const remainingMs = (): number => resumesAt - events.now;
  const cut = (change: 1 | -1): void => {
    network.cut(lagging.node, oldLeader.node, change);
    network.cut(oldLeader.node, lagging.node, change);
  };

  lagging.disk.stalledUntil = resumesAt;
  let isCreated = false;
  let isFinished = false;
  administer(async (client) => {
    await client.logs.create(LOG);
    await client.append(LOG, 'x');
    isCreated = true;
  });
  const isBehind = (): boolean => isCreated && lagging.server?.inside.raft.commitIndex === raft.commitIndex;
  yield* advance(remainingMs(), isBehind);
  const lastReceivedIndex = raft.log.lastIndex;
  cut(1);
  yield* advance(UNREACHABLE_MS, () => false);
  administer(async (client) => {
    await client.logs.delete(LOG);
    while (!isFinished) await client.kv.put('x', 'y');
  });
  yield* advance(remainingMs(), () => raft.log.snapshotIndex > lastReceivedIndex);
  isFinished = true;
  cut(-1);
  yield* advance(remainingMs(), () => false);
  lagging.disk.stalledUntil = 0;
}
