// A clock on the simulator's event queue that advances only when a test moves it.

import type { Clock, Timer } from '#core/base/ports.ts';
import { Events } from '#sim/world/events.ts';

export class ManualClock implements Clock {
  readonly events = new Events(() => {});
  #stoppedMs = 0;

  constructor(startMs = 1_000) {
    this.events.now = startMs;
  }

  now(): number {
    return this.events.now + this.#stoppedMs;
  }

  after(delayMs: number, callback: () => void): Timer {
    return this.events.after(delayMs, null, callback);
  }

  soon(callback: () => void): void {
    this.events.soon(null, callback);
  }

  /** Timers that are set and not yet due. */
  get timers(): number {
    return this.events.timers;
  }

  /** Runs what is due now, without letting time pass. Throws if that never ends. */
  settle(): void {
    for (let turns = 0; this.events.step(this.events.now); turns++) {
      if (turns > 1_000_000) throw new Error('the clock does not settle: something calls soon for ever');
    }
  }

  /** Lets `ms` pass, running everything that comes due on the way. */
  advance(ms: number): void {
    const end = this.events.now + ms;
    while (this.events.step(end)) this.settle();
    this.events.now = end;
  }

  /** Lets time pass, event by event, until `condition` holds; throws if it does not within `withinMs`. */
  advanceUntil(condition: () => boolean, withinMs: number): void {
    const end = this.events.now + withinMs;
    for (this.settle(); !condition(); this.settle()) {
      if (!this.events.step(end))
        throw new Error(`the condition does not hold after ${withinMs} ms (${this.timers} timers are left)`);
    }
  }

  /** Simulates a process pause: timers that become due run at the next `advance`. */
  skip(ms: number): void {
    this.events.now += ms;
  }

  /** Like `skip`, but each timer keeps its remaining delay, and so fires `ms` late. */
  stop(ms: number): void {
    this.#stoppedMs += ms;
  }
}
