/**
 * Tells a trickle of requests from real load. The heartbeats of a busy cluster cost far more than a trickle's own work,
 * and few of its requests meet a failover, so a cluster with a trickle counts as idle.
 *
 * Invariant: the idle time never grows faster than the clock, so the long election timeout is always announced before
 * the heartbeats slow down.
 */

import { type FailoverConditions, safeTtlMs } from '../../base/failover-time.ts';
import { ELECTION_TIMEOUT_CEILING_MS, TRICKLE_REQUESTS_MAX, TTL_DEFAULT_MS } from '../../base/limits.ts';

export class Idleness {
  requestedAt = Number.NEGATIVE_INFINITY;
  #busyAt: number;
  /** The times of the latest requests, as a ring. `#oldest` is the position of the earliest. */
  readonly #requestsAt = new Float64Array(TRICKLE_REQUESTS_MAX).fill(Number.NEGATIVE_INFINITY);
  #oldest = 0;

  constructor(now: number) {
    this.#busyAt = now;
  }

  /** When the server last had a request, or was busy. */
  get usedAt(): number {
    return Math.max(this.requestedAt, this.#busyAt);
  }

  /** The length of the period until now that had at most TRICKLE_REQUESTS_MAX requests. */
  idleForMs(now: number): number {
    return now - this.#busyAt;
  }

  recordRequest(now: number): void {
    this.recordBusy(this.#requestsAt[this.#oldest] as number);
    this.#requestsAt[this.#oldest] = now;
    this.#oldest = (this.#oldest + 1) % TRICKLE_REQUESTS_MAX;
    this.requestedAt = now;
  }

  recordBusy(time: number): void {
    this.#busyAt = Math.max(this.#busyAt, time);
  }
}

/** Whether a lock with the default TTL survives the failover of an idle cluster with these links and disks. */
export function keepsLocksWhenIdle(
  worst: Pick<FailoverConditions, 'roundTripMs' | 'syncMs' | 'loss'>,
): boolean {
  return (
    safeTtlMs({ ...worst, electionTimeoutMs: ELECTION_TIMEOUT_CEILING_MS, isBusy: false }) <= TTL_DEFAULT_MS
  );
}
