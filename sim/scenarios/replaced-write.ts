/**
 * Scenario: the disk of the leader n1 hangs when a snapshot is due. The other servers commit the entries that the
 * snapshot will cover, and then hear no more from n1. n2 is elected and replaces the last entries of n1's log, while
 * n1's disk has yet to write them.
 */

import type { QuietTime, Steps } from '../run.ts';
import type { ServerProcess } from '../world/server-process.ts';

const WRITERS = 6;
/** If snapshots are rarer than this, the writers would have to work for too long. */
const SNAPSHOT_AFTER_MAX = 100;
const LED_MS_MAX = 10_000;
const DUE_MS_MAX = 2_000;
/** How long the disk hangs: until another server leads. After that, some syncs still take HICCUP_MS. */
const STALL_MS = 1_300;
const HICCUP_MS = 100;
const MUTE_MS = 2_000;
/** Time for the answers that are on their way, and for the clients' next requests. */
const LAST_WORDS_MS = 20;

export function* replaceWrites(quiet: QuietTime): Steps {
  const { events, network, servers, leader, administer, snapshotAfterEntries, pass } = quiet;
  if (snapshotAfterEntries > SNAPSHOT_AFTER_MAX) return;
  if (!(yield* pass(LED_MS_MAX, () => leader()?.server?.inside.raft.serving === true))) return;
  const old = leader() as ServerProcess;
  const { disk, server } = old;
  if (server === null) return;
  /** How many entries are missing after entry `index` until the next snapshot is due. */
  const lacks = (index: number): number => server.inside.raft.snapshotIndex + snapshotAfterEntries - index;
  let isOver = false;
  for (let writer = 0; writer < WRITERS; writer++)
    administer(async ({ kv }) => {
      while (!isOver) await kv.put(`writer-${writer}`, 'x').catch(() => {});
    });
  const isNear = (): boolean => lacks(server.inside.raft.log.lastIndex) === 2;
  const isDue = (): boolean =>
    lacks(server.inside.raft.log.lastIndex) < 0 && lacks(server.inside.appliedIndex) > 0;
  if (yield* pass(DUE_MS_MAX, isNear)) {
    disk.stalledUntil = events.now + STALL_MS;
    disk.hiccupMs = HICCUP_MS;
    yield* pass(DUE_MS_MAX, isDue);
    for (const { node } of servers) if (node !== old.node) network.cut(old.node, node, 1);
    yield* pass(LAST_WORDS_MS, () => false);
    isOver = true;
    yield* pass(MUTE_MS, () => false);
    for (const { node } of servers) if (node !== old.node) network.cut(old.node, node, -1);
    disk.hiccupMs = 0;
  }
  isOver = true;
}
