/** The thresholds of table.ts, which the rules apply. An `alert…` field is the higher threshold of the row's alert. */

import { VALUE_BYTES_MAX } from '../core/base/limits.ts';
import { DISK_STALLED_MS, STALL_LIMIT_MS, WRITES_STALLED_MS } from '../core/base/timeouts.ts';
import { CRASHES_MIN } from '../service-manager/status/ranking.ts';

export const LIMITS = {
  writes: { stalledMs: WRITES_STALLED_MS },
  /** A server hears a peer if a datagram has arrived within `heardMs`. */
  silence: { heardMs: 1_000, cutMs: 5_000, unreachableMs: 10_000 },
  /** The other links of a node with a bad one count as bad from `ofNode` on, because their measurements scatter. */
  roundTripMs: { link: 50, ofNode: 40, alert: 1_000 },
  loss: { link: 0.01, ofNode: 0.002, alert: 0.1 },
  /** A retry sometimes crosses its response, and in an almost idle cluster a few of those would be a high share. */
  repeats: { share: 0.1, perSecond: 0.25 },
  /** A server that is behind the commit index by more than this has not caught up. */
  lagEntries: 1_000,
  /** `slowMs` is a bound of the histogram of syncs. From `busyMs` on, a server itself treats its disk as stalled. */
  disk: {
    busyMs: STALL_LIMIT_MS,
    stalledMs: DISK_STALLED_MS,
    slowMs: 100,
    slowSyncs: 2,
    alertMs: 500,
    alertStalledMs: 5_000,
  },
  /** Two weekly checks must pass without a repair. */
  repairedWithinMs: 15 * 86_400_000,
  freeShare: 0.1,
  tableShare: 0.8,
  /** A table of bytes is full once the largest entry no longer fits. */
  entryBytes: VALUE_BYTES_MAX,
  celsius: 80,
  loopLagMs: 250,
  /** Of one core, for a server that does not respond. */
  starvedShare: 0.1,
  leaderChanges: 4,
  socketDropsPerSecond: 1,
  crashes: { count: CRASHES_MIN, withinMs: 3_600_000 },
  clock: { apartMs: 60_000, forMs: 300_000 },
  faultOverdueMs: 10_000,
  startingMs: 60_000,
  /** An alert that fires again so soon after its end continues until its problem has been absent for this long. */
  recurringAlert: { returnsWithinHours: 2, absentForHours: 1 },
} as const;
