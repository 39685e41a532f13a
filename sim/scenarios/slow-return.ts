/**
 * Scenario: a server with a slow disk rejoins under write load. The leader takes snapshots faster than this server can
 * install one. After the first snapshot, the leader must catch the server up with entries.
 */

import type { ScenarioContext, Steps } from './context.ts';

const WRITERS = 3;
const SLOW_SYNC_MS = [15, 25] as const;
const DOWNTIME_MS = 300;
/** With a higher snapshot threshold, the server needs no snapshot. */
const SNAPSHOT_AFTER_MAX = 100;
const CATCH_UP_MS_MAX = 5_000;
const OBSERVATION_MS = 400;

export function* rejoinWithSlowDisk(context: ScenarioContext): Steps {
  const { servers, snapshotAfterEntries, leader, administer, advance, fail } = context;
  if (snapshotAfterEntries > SNAPSHOT_AFTER_MAX) return;
  const currentLeader = leader();
  const raft = currentLeader?.raft;
  const restartedServer = servers.find(
    (candidate) => candidate !== currentLeader && raft?.progress(candidate.node)?.member.voter === true,
  );
  // With only two members, the remaining one would have no quorum.
  if (raft === undefined || restartedServer === undefined || raft.configuration.members.length < 3) return;
  const usualSyncMs = restartedServer.disk.syncMs;
  let isFinished = false;
  restartedServer.kill();
  for (let writer = 0; writer < WRITERS; writer++)
    administer(async ({ kv }) => {
      while (!isFinished) await kv.put(`slow-${writer}`, 'x');
    });
  yield* advance(DOWNTIME_MS);
  restartedServer.disk.syncMs = SLOW_SYNC_MS;
  restartedServer.start();
  const missedIndex = raft.commitIndex;
  const state = (): string | undefined => raft.progress(restartedServer.node)?.state;
  // If the leader still has all entries that this server missed, the server comes back without a snapshot.
  let hasFetched = false;
  const isCaughtUp = (): boolean => {
    hasFetched ||= state() === 'snapshot';
    return (restartedServer.server?.inside.appliedIndex ?? 0) >= missedIndex && state() === 'replicate';
  };
  // An earlier fault may still remove the server from the cluster, in which case it receives no entries.
  const isMember = (): boolean => raft.progress(restartedServer.node) !== null;
  if (!(yield* advance(CATCH_UP_MS_MAX, () => isCaughtUp() || !isMember())))
    fail(`${restartedServer.node} receives no entries after its restart`);
  if ((yield* advance(OBSERVATION_MS, () => state() === 'snapshot')) && hasFetched)
    fail(`${restartedServer.node} needs a second snapshot right after the first, because of the write load`);
  isFinished = true;
  restartedServer.disk.syncMs = usualSyncMs;
}
