/**
 * Scenario: a server with a slow disk rejoins under write load. The leader takes snapshots faster than this server can
 * install one. After the first snapshot, the leader must catch the server up with entries.
 */

import type { ScenarioContext, Steps } from '../run.ts';

const WRITERS = 3;
const SLOW_MS = [15, 25] as const;
const DOWNTIME_MS = 300;
/** With a higher snapshot threshold, the server needs no snapshot. */
const SNAPSHOT_AFTER_MAX = 100;
const INSTALLED_MS_MAX = 5_000;
const WATCHED_MS = 400;

export function* rejoinWithSlowDisk(context: ScenarioContext): Steps {
  const { servers, leader, administer, advance, fail, snapshotAfterEntries } = context;
  if (snapshotAfterEntries > SNAPSHOT_AFTER_MAX) return;
  const currentLeader = leader();
  const raft = currentLeader?.server?.inside.raft;
  const absent = servers.find(
    (candidate) => candidate !== currentLeader && raft?.progress(candidate.node)?.member.voter === true,
  );
  // With only two members, the remaining one would have no quorum.
  if (raft === undefined || absent === undefined || raft.configuration.members.length < 3) return;
  const usualMs = absent.disk.syncMs;
  let isFinished = false;
  absent.kill();
  for (let writer = 0; writer < WRITERS; writer++)
    administer(async ({ kv }) => {
      while (!isFinished) await kv.put(`slow-${writer}`, 'x');
    });
  yield* advance(DOWNTIME_MS, () => false);
  absent.disk.syncMs = SLOW_MS;
  absent.start();
  const missed = raft.commitIndex;
  const state = (): string | undefined => raft.progress(absent.node)?.state;
  // If the leader still has all entries that this server missed, the server comes back without a snapshot.
  let hasFetched = false;
  const isBack = (): boolean => {
    hasFetched ||= state() === 'snapshot';
    return (absent.server?.inside.appliedIndex ?? 0) >= missed && state() === 'replicate';
  };
  // An earlier fault may still remove the server from the cluster, in which case it receives no entries.
  const isMember = (): boolean => raft.progress(absent.node) !== null;
  if (!(yield* advance(INSTALLED_MS_MAX, () => isBack() || !isMember())))
    fail(`${absent.node} receives no entries after its restart`);
  if ((yield* advance(WATCHED_MS, () => state() === 'snapshot')) && hasFetched)
    fail(`${absent.node} needs a second snapshot right after the first, because of the write load`);
  isFinished = true;
  absent.disk.syncMs = usualMs;
}
