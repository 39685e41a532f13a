/**
 * Servers that the client knows by name. When a container or a machine starts anew, its name may lead to another
 * address. So the client looks the names up again when servers are silent.
 */

import type { Clock } from '../../base/ports.ts';
import type { LeaderTracker, ServerAddresses } from './leader-tracker.ts';

/** Resolves to the present numeric addresses of the given servers. Rejects if no name can be resolved. */
export type LookUp = () => Promise<readonly ServerAddresses[]>;

/** The shortest time between two look-ups: the name server itself may be what is down. */
const LOOK_UP_EVERY_MS = 1_000;

/** Looks the names up when the client has asked servers in vain, and gives the tracker the addresses found. */
export function followNames(tracker: LeaderTracker, clock: Clock, lookUp: LookUp): void {
  let dueAt = Number.NEGATIVE_INFINITY;
  tracker.onVain = () => {
    if (clock.now() < dueAt) return;
    // No second look-up starts before this one has ended.
    dueAt = Number.POSITIVE_INFINITY;
    void lookUp()
      .then(
        (servers) => tracker.replace(servers),
        () => {},
      )
      .finally(() => {
        dueAt = clock.now() + LOOK_UP_EVERY_MS;
      });
  };
}
