/**
 * Re-resolves the servers' host names when they time out, because a restarted container or machine may have a new
 * address.
 */

import type { Clock } from '../../base/ports.ts';
import type { LeaderTracker, ServerAddresses } from './leader-tracker.ts';

export interface LookUp {
  /** Resolves to the current IP addresses of the seed servers. Rejects if no name can be resolved. */
  (): Promise<readonly ServerAddresses[]>;
  /** Reports the addresses again whenever a name resolves that the last call did not wait for. */
  readonly subscribe?: (listener: (servers: readonly ServerAddresses[]) => void) => void;
}

/** The minimum interval between lookups. The DNS server itself may be down. */
const LOOKUP_INTERVAL_MS = 1_000;

/** Resolves the names again whenever all servers have timed out, and updates the tracker. */
export function refreshAddresses(tracker: LeaderTracker, clock: Clock, lookUp: LookUp): void {
  lookUp.subscribe?.((servers) => tracker.replace(servers));
  let dueAt = Number.NEGATIVE_INFINITY;
  tracker.onAllTimedOut = () => {
    if (clock.now() < dueAt) return;
    // Only one lookup runs at a time.
    dueAt = Number.POSITIVE_INFINITY;
    void lookUp()
      .then(
        (servers) => tracker.replace(servers),
        () => {},
      )
      .finally(() => {
        dueAt = clock.now() + LOOKUP_INTERVAL_MS;
      });
  };
}
