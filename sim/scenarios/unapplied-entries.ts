/**
 * Scenario: n3's disk stalls while it has unapplied entries that create a log. The leader n1 loses contact with n3,
 * deletes that log and compacts its Raft log. On regaining contact it sends a snapshot, which n3 installs when its disk
 * recovers. n3 must then discard the old entries, which would recreate the log's file.
 */

import { votersOf } from '../../core/raft/configuration.ts';
import type { QuietTime, Steps } from '../run.ts';
import type { ServerProcess } from '../world/server-process.ts';

const LOG = 'gone';
/** With a higher snapshot threshold, the scenario would take too long. */
const SNAPSHOT_AFTER_MAX = 100;
const LED_MS_MAX = 10_000;
/** The duration of the disk stall. The snapshot must arrive within it. */
const STALL_MS = 4_000;
/** Longer than any election timeout: the leader then compacts entries that n3 lacks. */
const UNHEARD_MS = 600;

export function* hangWithEntries(quiet: QuietTime): Steps {
  const { events, network, servers, leader, administer, pass, snapshotAfterEntries } = quiet;
  if (snapshotAfterEntries > SNAPSHOT_AFTER_MAX) return;
  if (!(yield* pass(LED_MS_MAX, () => leader()?.server?.inside.raft.serving === true))) return;
  const old = leader() as ServerProcess;
  const raft = old.server?.inside.raft;
  const behind = servers.find((one) => one !== old && raft?.progress(one.node)?.member.voter === true);
  if (raft === undefined || behind === undefined || votersOf(raft.configuration).length < 3) return;
  const goesOnAt = events.now + STALL_MS;
  const left = (): number => goesOnAt - events.now;
  const cut = (change: 1 | -1): void => {
    network.cut(behind.node, old.node, change);
    network.cut(old.node, behind.node, change);
  };

  behind.disk.stalledUntil = goesOnAt;
  let isMade = false;
  let isOver = false;
  administer(async (client) => {
    await client.logs.create(LOG);
    await client.append(LOG, 'x');
    isMade = true;
  });
  const isBehind = (): boolean => isMade && behind.server?.inside.raft.commitIndex === raft.commitIndex;
  yield* pass(left(), isBehind);
  const missing = raft.log.lastIndex;
  cut(1);
  yield* pass(UNHEARD_MS, () => false);
  administer(async (client) => {
    await client.logs.delete(LOG);
    while (!isOver) await client.kv.put('x', 'y');
  });
  yield* pass(left(), () => raft.log.snapshotIndex > missing);
  isOver = true;
  cut(-1);
  yield* pass(left(), () => false);
  behind.disk.stalledUntil = 0;
}
