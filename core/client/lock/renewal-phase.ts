/**
 * Moves a client's renewals to the moments at which other clients renew. The leader then confirms them together, and
 * wakes up once instead of once for each client. Each renewal interval has four such moments on the wall clock. A single
 * one would save more, but its burst can congest a link that suddenly becomes slow, which costs locks in a failover.
 *
 * Too many renewals at one moment would overflow a link's queue or the leader's socket buffer. So clients join the
 * common moments at random times, and only while their renewals are prompt. After a slow renewal, a client moves to a
 * random phase, and waits longer before it joins again. A client on a slow link never joins.
 *
 * Invariants:
 *
 * - A renewal is only ever brought forward, and by at most RENEWAL_ADVANCE_FRACTION of its interval. So a wall clock that
 *   is wrong or jumps can neither delay a renewal nor cause a storm of them.
 * - No deadline depends on the wall clock.
 */

import type { Clock, Entropy } from '../../base/ports.ts';
import {
  PROMPT_RENEWAL_MS,
  RENEW_FRACTION,
  RENEWAL_ADVANCE_FRACTION,
  RENEWAL_JOIN_MS_MAX,
  RENEWAL_JOIN_MS_MIN,
} from '../../base/timeouts.ts';

/** A renewal that is due this shortly before a common moment stays there, since the wall clock has whole milliseconds. */
const TOLERANCE_MS = 2;

/** A confirmed renewal. Its times are on the monotonic clock. */
export interface ConfirmedRenewal {
  /** When the client sent the first attempt. */
  readonly startedAt: number;
  /** When it sent the attempt that the leader confirmed. The next interval starts there. */
  readonly sentAt: number;
  readonly ttlMs: number;
}

export class RenewalPhase {
  readonly #clock: Clock;
  readonly #entropy: Entropy;
  readonly #wallClock: (() => number) | null;
  /** From this time on, the client renews at the common moments. Null before its first renewal. */
  #joinsAt: number | null = null;
  /** The client joins at a random time within this long after a slow renewal. */
  #joinWithinMs = RENEWAL_JOIN_MS_MIN;
  #hasJoined = false;
  /** The part of an interval by which the renewals must still move, after the client has left the common moments. */
  #scatterFraction = 0;

  /** Without a wall clock, every renewal keeps its whole interval. */
  constructor(clock: Clock, entropy: Entropy, wallClock: (() => number) | null) {
    this.#clock = clock;
    this.#entropy = entropy;
    this.#wallClock = wallClock;
  }

  /** Call this when a renewal is confirmed. Returns by how many milliseconds to bring the next one forward. */
  advanceAfter({ startedAt, sentAt, ttlMs }: ConfirmedRenewal): number {
    if (this.#wallClock === null) return 0;
    const now = this.#clock.now();
    const intervalMs = ttlMs * RENEW_FRACTION;
    if (this.#joinsAt === null || now - startedAt > PROMPT_RENEWAL_MS) this.#postpone(now);
    else if (now >= this.#joinsAt) this.#hasJoined = true;
    if (!this.#hasJoined) {
      const fraction = Math.min(this.#scatterFraction, RENEWAL_ADVANCE_FRACTION);
      this.#scatterFraction -= fraction;
      return intervalMs * fraction;
    }
    const wallMs = this.#wallClock() - (now - sentAt);
    const stepMs = intervalMs * RENEWAL_ADVANCE_FRACTION;
    const lateMs = wallMs - Math.floor(wallMs / stepMs) * stepMs;
    return lateMs < stepMs - TOLERANCE_MS ? lateMs : 0;
  }

  #postpone(now: number): void {
    if (this.#hasJoined) {
      const hasLasted = now - (this.#joinsAt ?? now) > RENEWAL_JOIN_MS_MAX;
      this.#joinWithinMs = hasLasted
        ? RENEWAL_JOIN_MS_MIN
        : Math.min(2 * this.#joinWithinMs, RENEWAL_JOIN_MS_MAX);
      this.#scatterFraction = this.#entropy.fraction();
      this.#hasJoined = false;
    }
    this.#joinsAt = now + this.#entropy.fraction() * this.#joinWithinMs;
  }
}
