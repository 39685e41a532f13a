/**
 * Scenario: the disk of the leader n1 stalls when a snapshot is due. The followers commit the entries that the snapshot
 * will cover, and then lose contact with n1. n2 is elected and overwrites the tail of n1's log before n1's disk has
 * written it.
 */

import type { ServerProcess } from '../world/server-process.ts';
import type { ScenarioContext, Steps } from './context.ts';

const WRITERS = 6;
/** With a higher snapshot threshold, the scenario would take too long. */
const SNAPSHOT_AFTER_MAX = 100;
const ELECTION_MS_MAX = 10_000;
const SNAPSHOT_DUE_MS_MAX = 2_000;
/** The stall lasts until a new leader is elected. After that, some fsyncs still take HICCUP_MS. */
const STALL_MS = 1_300;
const HICCUP_MS = 100;
const PARTITION_MS = 2_000;
/** Time for in-flight responses and the clients' next requests to arrive. */
const DRAIN_MS = 20;

export function* overwritePendingWrites(context: ScenarioContext): Steps {
  const { events, network, servers, snapshotAfterEntries, leader, isServing, administer, advance } = context;
  if (snapshotAfterEntries > SNAPSHOT_AFTER_MAX) return;
  if (!(yield* advance(ELECTION_MS_MAX, isServing))) return;
  const oldLeader = leader() as ServerProcess;
  const { disk, server } = oldLeader;
  if (server === null) return;
  /** The number of entries after `index` until the next snapshot is due. */
  const entriesUntilSnapshot = (index: number): number =>
    server.inside.raft.snapshotIndex + snapshotAfterEntries - index;
  let isFinished = false;
  for (let writer = 0; writer < WRITERS; writer++)
    administer(async ({ kv }) => {
      while (!isFinished) await kv.put(`writer-${writer}`, 'x').catch(() => {});
    });
  const isSnapshotNear = (): boolean => entriesUntilSnapshot(server.inside.raft.log.lastIndex) === 2;
  const isSnapshotDue = (): boolean =>
    entriesUntilSnapshot(server.inside.raft.log.lastIndex) < 0 &&
    entriesUntilSnapshot(server.inside.appliedIndex) > 0;
  if (yield* advance(SNAPSHOT_DUE_MS_MAX, isSnapshotNear)) {
    disk.stalledUntil = events.now + STALL_MS;
    disk.hiccupMs = HICCUP_MS;
    yield* advance(SNAPSHOT_DUE_MS_MAX, isSnapshotDue);
    const heal = network.block([oldLeader], servers);
    yield* advance(DRAIN_MS);
    isFinished = true;
    yield* advance(PARTITION_MS);
    heal();
    disk.hiccupMs = 0;
  }
  isFinished = true;
}
