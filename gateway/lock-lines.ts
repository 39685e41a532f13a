/** The status stream of a connection that waits for or holds a lock: one JSON line immediately, then one per second. */

import type { Clock, Timer } from 'bramble';
import type * as z from 'zod';
import { jsonText, type Stream } from './messages.ts';
import { type Outlet, ReaderGone } from './outlet.ts';
import { LINES } from './parameters.ts';
import { problemOf } from './problem.ts';
import type { LockLine } from './schemas.ts';

const LINE_EVERY_MS = 1_000;
/** How long the head of the response waits for the servers' first reply, so that a refusal has its status. */
const HEAD_MS_MAX = 1_000;

type Line = z.output<typeof LockLine>;

export class Lines {
  readonly #lock: string;
  readonly #outlet: Outlet;
  readonly #clock: Clock;
  #timer: Timer | null = null;
  #state: Line['state'] = 'waiting';

  constructor(lock: string, outlet: Outlet, clock: Clock) {
    this.#lock = lock;
    this.#outlet = outlet;
    this.#clock = clock;
  }

  get state(): Line['state'] {
    return this.#state;
  }

  /** Writes a line for the new state with the extra fields, then repeats the state as a heartbeat. */
  turn(state: Line['state'], more: Omit<Line, 'lock' | 'state'> = {}): void {
    this.#state = state;
    if (state === 'held' || state === 'leased') this.#outlet.holdsLock();
    this.#outlet.push(this.#line(more));
    this.#repeat();
  }

  stop(): void {
    this.#timer?.cancel();
  }

  #repeat(): void {
    this.#timer?.cancel();
    this.#timer = this.#clock.after(LINE_EVERY_MS, () => {
      this.#outlet.tell(this.#line({}));
      this.#repeat();
    });
  }

  #line(more: object): string {
    return `${jsonText({ lock: this.#lock, state: this.#state, ...more })}\n`;
  }
}

/** A stream of the lines that `hold` writes. If it throws, the last line has the problem. */
export function lockStream(
  lock: string,
  clock: Clock,
  hold: (lines: Lines, outlet: Outlet) => Promise<void>,
): Stream {
  return {
    headers: { 'content-type': LINES.type },
    async stream(outlet) {
      const lines = new Lines(lock, outlet, clock);
      try {
        await hold(lines, outlet);
      } catch (error) {
        const state = lines.state === 'held' ? 'lost' : 'refused';
        if (!(error instanceof ReaderGone)) lines.turn(state, { problem: problemOf(error).body });
      } finally {
        lines.stop();
      }
    },
  };
}

/** Waits briefly for one of the promises to settle. A longer delay would make the client consider the gateway dead. */
export async function beforeHead(clock: Clock, ...promises: readonly Promise<unknown>[]): Promise<void> {
  const late = Promise.withResolvers<void>();
  const timer = clock.after(HEAD_MS_MAX, late.resolve);
  await Promise.race([...promises, late.promise]).finally(() => timer.cancel());
}

/** Rejects with the reason of the first signal that aborts. */
export function untilAborted(...signals: AbortSignal[]): Promise<never> {
  return new Promise((_, reject) => {
    for (const signal of signals) {
      if (signal.aborted) reject(signal.reason);
      signal.addEventListener('abort', () => reject(signal.reason), { once: true });
    }
  });
}
