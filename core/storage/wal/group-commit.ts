/**
 * Decides when the next WAL batch starts on a slow disk (group commit).
 *
 * When a sync completes, the server responds to some clients, which send their next requests shortly afterwards. If the
 * next batch started without them, they would wait for two syncs: that batch's and their own. A batch that follows
 * another therefore waits briefly for as many entries as the previous one had.
 *
 * A batch on an idle WAL starts immediately, and so does every batch on a fast disk.
 */

import type { Clock } from '../../base/ports.ts';

/** The fraction of a sync's duration for which the next batch may wait. */
const WAIT_FRACTION = 1 / 5;
/** Timers have millisecond resolution, and a response and the next request take about that long. */
const WAIT_MS_MIN = 1;
const WAIT_MS_MAX = 10;
/** The wait counts as useful if this fraction of the expected entries has arrived. */
const USEFUL_FRACTION = 0.8;
const BACKOFF_BATCHES_MAX = 64;

export class GroupCommit {
  readonly #clock: Clock;
  /** The expected number of entries, and the deadline for waiting for them. */
  #expectedEntries = 0;
  #deadline = 0;
  /** How many more batches start immediately, because waiting did not pay off. */
  #batchesToSkip = 0;
  #backoffBatches = 1;
  #wake: (() => void) | null = null;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Records that a batch of `written` entries became durable after `syncMs`, while `waiting` more were queued. */
  synced({ written, waiting, syncMs }: { written: number; waiting: number; syncMs: number }): void {
    const waitMs = Math.min(syncMs * WAIT_FRACTION, WAIT_MS_MAX);
    this.#deadline = 0;
    if (waitMs < WAIT_MS_MIN) return;
    if (this.#batchesToSkip > 0) {
      this.#batchesToSkip--;
      return;
    }
    this.#expectedEntries = written + waiting;
    this.#deadline = this.#clock.now() + waitMs;
  }

  /** Returns true if a batch of the `waiting` entries should begin now. */
  isComplete(waiting: number): boolean {
    if (this.#deadline === 0) return true;
    if (waiting < this.#expectedEntries && this.#clock.now() < this.#deadline) return false;
    this.#updateBackoff(waiting);
    this.#deadline = 0;
    return true;
  }

  /** On a busy machine the requests arrive too late. The next batches then skip the wait, with exponential backoff. */
  #updateBackoff(waiting: number): void {
    if (waiting >= this.#expectedEntries * USEFUL_FRACTION) this.#backoffBatches = 1;
    else {
      this.#batchesToSkip = this.#backoffBatches;
      this.#backoffBatches = Math.min(BACKOFF_BATCHES_MAX, 2 * this.#backoffBatches);
    }
  }

  /** Resolves when the batch should start, or when `notify` is called. */
  async wait(): Promise<void> {
    await new Promise<void>((resolve) => {
      const timer = this.#clock.after(Math.max(0, this.#deadline - this.#clock.now()), resolve);
      this.#wake = () => {
        timer.cancel();
        resolve();
      };
    });
    this.#wake = null;
  }

  /** Wakes `wait`, because a new queue item may complete the batch. */
  notify(): void {
    this.#wake?.();
  }
}
