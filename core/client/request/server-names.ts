/**
 * Re-resolves the servers' host names when they time out, because a restarted container or machine may have a new
 * address.
 */

import type { Clock } from '../../base/ports.ts';
import type { LeaderTracker, ServerAddresses } from './leader-tracker.ts';

export interface LookUp {
  /** Resolves to the current addresses of the seed servers. */
  (): Promise<readonly ServerAddresses[]>;
  /** Reports the addresses again whenever a name resolves that the last call did not wait for. */
  readonly subscribe?: (listener: (servers: readonly ServerAddresses[]) => void) => void;
  /** Returns a sentence for each name that does not resolve. */
  readonly problems?: () => readonly string[];
}

/** The minimum interval between lookups. The DNS server itself may be down. */
const LOOKUP_INTERVAL_MS = 1_000;

/** Resolves the names again whenever all servers have timed out, and updates the tracker. */
export function refreshAddresses(tracker: LeaderTracker, clock: Clock, lookUp: LookUp): void {
  lookUp.subscribe?.((servers) => tracker.replace(servers));
  if (lookUp.problems !== undefined) tracker.nameProblems = lookUp.problems;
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
