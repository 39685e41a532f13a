/**
 * Decides when the next batch of the log begins on a slow disk.
 *
 * A sync that ends lets the server answer some clients. They ask again a moment later. If the next batch began without
 * them, it would keep them waiting for two syncs: its own and theirs. So a batch that follows another waits a little for
 * as many entries as the last one had.
 *
 * A batch with nothing before it begins at once, and so does every batch on a fast disk.
 */

import type { Clock } from '../../base/ports.ts';

/** The part of a sync's time for which the next batch may wait. */
const SHARE = 1 / 5;
/** Timers are no finer than a millisecond, and an answer and the next request take about that long. */
const WAIT_MS_MIN = 1;
const WAIT_MS_MAX = 10;
/** Waiting was worth it if this part of the expected entries has come. */
const ENOUGH = 0.8;
const PAUSE_MAX = 64;

export class Gathering {
  readonly #clock: Clock;
  /** How many entries are likely to come in all, and until when it makes sense to wait for them. */
  #expected = 0;
  #until = 0;
  /** How many batches still begin at once, since waiting brought too little. */
  #pausing = 0;
  #pause = 1;
  #wake: (() => void) | null = null;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** A batch of `written` entries is durable after `syncMs`, and `waiting` others have come meanwhile. */
  synced({ written, waiting, syncMs }: { written: number; waiting: number; syncMs: number }): void {
    const waitMs = Math.min(syncMs * SHARE, WAIT_MS_MAX);
    this.#until = 0;
    if (waitMs < WAIT_MS_MIN) return;
    if (this.#pausing > 0) {
      this.#pausing--;
      return;
    }
    this.#expected = written + waiting;
    this.#until = this.#clock.now() + waitMs;
  }

  /** Returns true if a batch of the `waiting` entries should begin now. */
  isComplete(waiting: number): boolean {
    if (this.#until === 0) return true;
    if (waiting < this.#expected && this.#clock.now() < this.#until) return false;
    this.#judge(waiting);
    this.#until = 0;
    return true;
  }

  /** On a busy machine the clients ask too late. Then the next batches do not wait, and each failure doubles their number. */
  #judge(waiting: number): void {
    if (waiting >= this.#expected * ENOUGH) this.#pause = 1;
    else {
      this.#pausing = this.#pause;
      this.#pause = Math.min(PAUSE_MAX, 2 * this.#pause);
    }
  }

  /** Resolves when the batch should begin, or when `look` was called. */
  async wait(): Promise<void> {
    await new Promise<void>((resolve) => {
      const timer = this.#clock.after(Math.max(0, this.#until - this.#clock.now()), resolve);
      this.#wake = () => {
        timer.cancel();
        resolve();
      };
    });
    this.#wake = null;
  }

  /** Something has come that ends the waiting, or may. */
  look(): void {
    this.#wake?.();
  }
}
