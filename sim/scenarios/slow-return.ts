/**
 * Scenario: a server with a slow disk rejoins under write load. The leader takes snapshots faster than this server can
 * install one. After the first snapshot, the leader must catch the server up with entries.
 */

import type { QuietTime, Steps } from '../run.ts';

const WRITERS = 3;
const SLOW_MS = [15, 25] as const;
const AWAY_MS = 300;
/** With a higher snapshot threshold, the server needs no snapshot. */
const SNAPSHOT_AFTER_MAX = 100;
const INSTALLED_MS_MAX = 5_000;
const WATCHED_MS = 400;

export function* returnSlowly(quiet: QuietTime): Steps {
  const { servers, leader, administer, pass, fail, snapshotAfterEntries } = quiet;
  if (snapshotAfterEntries > SNAPSHOT_AFTER_MAX) return;
  const leads = leader();
  const raft = leads?.server?.inside.raft;
  const away = servers.find((one) => one !== leads && raft?.progress(one.node)?.member.voter === true);
  // With only two members, the one that is left could not serve.
  if (raft === undefined || away === undefined || raft.configuration.members.length < 3) return;
  const usualMs = away.disk.syncMs;
  let isOver = false;
  away.kill();
  for (let writer = 0; writer < WRITERS; writer++)
    administer(async ({ kv }) => {
      while (!isOver) await kv.put(`slow-${writer}`, 'x');
    });
  yield* pass(AWAY_MS, () => false);
  away.disk.syncMs = SLOW_MS;
  away.start();
  const missed = raft.commitIndex;
  const state = (): string | undefined => raft.progress(away.node)?.state;
  // If the leader still has all entries that this server missed, the server comes back without a snapshot.
  let hasFetched = false;
  const isBack = (): boolean => {
    hasFetched ||= state() === 'snapshot';
    return (away.server?.inside.appliedIndex ?? 0) >= missed && state() === 'replicate';
  };
  // An earlier fault may still remove the server from the cluster, in which case it receives no entries.
  const isMember = (): boolean => raft.progress(away.node) !== null;
  if (!(yield* pass(INSTALLED_MS_MAX, () => isBack() || !isMember())))
    fail(`${away.node} receives no entries after its restart`);
  if ((yield* pass(WATCHED_MS, () => state() === 'snapshot')) && hasFetched)
    fail(`${away.node} needs a second snapshot right after the first, because of the write load`);
  isOver = true;
  away.disk.syncMs = usualMs;
}
