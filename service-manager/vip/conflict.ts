/**
 * Notices another machine that has the address which this node holds, such as a second cluster that took it while the
 * switches were apart. The holder keeps the address, because the other machine might give way at the same moment.
 */

import { networkInterfaces } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import type { VirtualAddress } from './network.ts';

const PROBE_INTERVAL_MS = 5_000;
const PROBE_MS = 1_000;
/** A conflict begins with two replies among this many probes, and ends when none of them has one. */
const PROBES_KEPT = 4;
/** While nobody replies, one process sends this many probes. It thus ends by itself if bramble is killed. */
const SERIES_PROBES = 12;

/** Linux also answers for the address on this machine's other interfaces, such as Wi-Fi. */
const isOwn = (mac: string): boolean =>
  Object.values(networkInterfaces()).some((entries) => entries?.some((entry) => entry.mac === mac));

/** Probes until `end`. Calls `onChange` with the other machine's MAC address, and with null when it is gone. */
export async function watchForConflict(
  virtual: Pick<VirtualAddress, 'probe'>,
  end: AbortSignal,
  onChange: (mac: string | null) => void,
  intervalMs = PROBE_INTERVAL_MS,
): Promise<void> {
  let replies: (string | null)[] = [];
  let reported: string | null = null;
  for (;;) {
    await sleep(intervalMs, undefined, { ref: false });
    const series = replies.every((mac) => mac === null)
      ? { count: SERIES_PROBES, intervalMs, end }
      : undefined;
    const reply = end.aborted ? null : await virtual.probe(PROBE_MS, series).catch(() => null);
    if (end.aborted) return;
    const mac = reply === null || isOwn(reply) ? null : reply;
    // A single reply may come from an access point with proxy ARP that has not yet learned of the last move.
    const isRepeated = mac !== null && replies.includes(mac);
    replies = [mac, ...replies].slice(0, PROBES_KEPT);
    if (reported !== null && replies.includes(reported)) continue;
    const current = isRepeated ? mac : null;
    if (current !== reported) onChange(current);
    reported = current;
  }
}
