/**
 * Heartbeat rounds, and the linearizable reads and renewals that wait for them (ReadIndex, dissertation §6.4).
 *
 * A round confirms a request if it started after the request arrived and a majority of the voters acknowledged it. All
 * requests that arrive between two rounds share the next one.
 */

export interface Confirmation {
  /** The number that the caller gave its request. */
  readonly id: number;
  /** The commit index when the request arrived. The read may be served once this entry is applied. */
  readonly index: number;
}

const ROUNDS_REMEMBERED = 256;
/** Reads may start thousands of rounds before a distant member replies, so one round in this many is kept longer. */
const SAMPLED_EVERY = 64;

export class ReadIndex {
  #round = 0;
  /** The latest round that a majority has acknowledged. */
  #confirmedRound = 0;
  /** Waiting requests, in the order of the rounds that they need. */
  #waiting: (Confirmation & { readonly round: number })[] = [];
  /** When each of the last rounds was sent. */
  readonly #sentAt = new Map<number, number>();

  get round(): number {
    return this.#round;
  }

  /**
   * When the next round for a request is due; Infinity if none needs one. While a round is in flight, new requests are
   * batched for the next one, but only for `batchMs`: on a slow link, they would wait for two round trips.
   */
  roundDueAt(batchMs: number): number {
    if ((this.#waiting.at(-1)?.round ?? 0) <= this.#round) return Number.POSITIVE_INFINITY;
    return this.isAcknowledged ? Number.NEGATIVE_INFINITY : (this.#sentAt.get(this.#round) ?? 0) + batchMs;
  }

  /** Whether a majority has acknowledged the latest round. */
  get isAcknowledged(): boolean {
    return this.#confirmedRound === this.#round;
  }

  add(id: number, index: number): void {
    this.#waiting.push({ id, index, round: this.#round + 1 });
  }

  beginRound(now: number): number {
    this.#round += 1;
    this.#sentAt.set(this.#round, now);
    const stride = this.#round % SAMPLED_EVERY === 0 ? SAMPLED_EVERY : 1;
    this.#sentAt.delete(this.#round - stride * ROUNDS_REMEMBERED);
    return this.#round;
  }

  /** When a round was sent, or null if that is too long ago. */
  roundSentAt(round: number): number | null {
    return this.#sentAt.get(round) ?? null;
  }

  /** Records that a majority acknowledged `round`. Removes and returns the requests that it confirms. */
  confirmed(round: number): Confirmation[] {
    this.#confirmedRound = Math.max(this.#confirmedRound, round);
    const confirmations: Confirmation[] = [];
    while (this.#waiting.length > 0 && (this.#waiting[0] as { round: number }).round <= round) {
      const { id, index } = this.#waiting.shift() as Confirmation;
      confirmations.push({ id, index });
    }
    return confirmations;
  }

  /** Removes and returns all waiting requests, on loss of leadership. */
  clear(): Confirmation[] {
    const abandoned = this.#waiting.map(({ id, index }) => ({ id, index }));
    this.#waiting = [];
    this.#confirmedRound = this.#round;
    this.#sentAt.clear();
    return abandoned;
  }
}
