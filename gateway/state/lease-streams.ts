/**
 * Tracks one gateway's `?lease=` streams, and estimates when a connection broke.
 *
 * A gateway notices a closed connection immediately, unless it stalls or its machine is suspended. The client may
 * have disconnected at any time during a stall, and renewed its lease through another gateway since.
 */

import type { Clock, Timer } from 'bramble';
import { timeWithSuspends } from '../../core/base/suspend-aware-timers.ts';

const TICK_MS = 100;
/** A tick that comes this long after the previous one ends a stall. */
const STALL_MS = 300;
/** For this long after a stall, the gateway may still be reading what arrived during it. */
const BACKLOG_MS = 1_000;

export class LeaseStreams {
  /** The time that `earliestDisconnectAt` uses. It also runs while the machine is suspended. */
  readonly now: () => number;
  readonly #clock: Clock;
  /** The open streams of each lease, the oldest first. */
  readonly #streams = new Map<string, readonly symbol[]>();
  #timer: Timer;
  #lastTickAt: number;
  #stall = { from: 0, until: Number.NEGATIVE_INFINITY };

  /** Ticks even without streams, because a request may arrive and be abandoned during a stall. */
  constructor(clock: Clock) {
    this.#clock = clock;
    this.now = timeWithSuspends(clock);
    this.#lastTickAt = this.now();
    this.#timer = clock.after(TICK_MS, () => this.#tick());
  }

  /** Returns a function to call when the stream ends, which reports whether this was the lease's newest stream. */
  attach(lease: string): () => boolean {
    const stream = Symbol();
    this.#streams.set(lease, [...(this.#streams.get(lease) ?? []), stream]);
    return () => {
      const openStreams = this.#streams.get(lease) ?? [];
      const others = openStreams.filter((item) => item !== stream);
      if (others.length === 0) this.#streams.delete(lease);
      else this.#streams.set(lease, others);
      return openStreams.at(-1) === stream;
    };
  }

  close(): void {
    this.#timer.cancel();
  }

  /** The earliest time at which a connection that is seen closing now may have broken. */
  earliestDisconnectAt(): number {
    const now = this.#detectStall();
    return now - this.#stall.until < BACKLOG_MS ? this.#stall.from : now;
  }

  #detectStall(): number {
    const now = this.now();
    if (now - this.#lastTickAt > STALL_MS) {
      const continuesStall = this.#lastTickAt - this.#stall.until < STALL_MS;
      this.#stall = { from: continuesStall ? this.#stall.from : this.#lastTickAt, until: now };
    }
    this.#lastTickAt = now;
    return now;
  }

  #tick(): void {
    this.#detectStall();
    this.#timer = this.#clock.after(TICK_MS, () => this.#tick());
  }
}
