/**
 * Keeps one sender from filling a table whose entries expire, such as the idempotency table.
 *
 * Any sender may fill the table up to its last sixteenth. Beyond that, a sender is admitted only while its usage is
 * less than half of the free capacity, so each sender leaves capacity for the next.
 *
 * Only the leader tracks usage, and only for the requests that it has admitted itself. After a failover, a heavy sender
 * can therefore take another third of the free capacity.
 */

const RESERVE_FRACTION = 1 / 16;
/** Usage is counted in this many buckets per entry lifetime, and expires one bucket at a time. */
const PERIODS = 10;

export class FairShares {
  readonly #limit: number;
  readonly #periodMs: number;
  /** What each sender has added, by period, the oldest first. */
  readonly #periods = new Map<number, Map<string, number>>();

  constructor(limit: number, lifetimeMs: number) {
    this.#limit = limit;
    this.#periodMs = lifetimeMs / PERIODS;
  }

  admits(sender: string, used: number, nowMs: number): boolean {
    const free = this.#limit - used;
    if (free > this.#limit * RESERVE_FRACTION) return true;
    this.#expire(nowMs);
    let senderUsage = 0;
    for (const usageBySender of this.#periods.values()) senderUsage += usageBySender.get(sender) ?? 0;
    return senderUsage < free / 2;
  }

  charge(sender: string, amount: number, nowMs: number): void {
    const period = this.#expire(nowMs);
    const usageBySender = this.#periods.get(period) ?? new Map<string, number>();
    this.#periods.set(period, usageBySender.set(sender, (usageBySender.get(sender) ?? 0) + amount));
  }

  clear(): void {
    this.#periods.clear();
  }

  /** Drops the periods whose entries have expired. Returns the number of the current period. */
  #expire(nowMs: number): number {
    const current = Math.floor(nowMs / this.#periodMs);
    for (const period of this.#periods.keys()) if (period < current - PERIODS) this.#periods.delete(period);
    return current;
  }
}
