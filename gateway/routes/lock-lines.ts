/** The status stream of a connection that waits for or holds a lock: one JSON line immediately, then one per second. */

import type { Clock, Timer } from 'bramble';
import type * as z from 'zod';
import { jsonText, type Stream } from '../http/messages.ts';
import { problemOf } from '../http/problem.ts';
import type { LockLine } from '../http/schemas.ts';
import { ClientDisconnected, type StreamWriter } from '../http/stream-writer.ts';
import { LINES } from './parameters.ts';

const HEARTBEAT_INTERVAL_MS = 1_000;
/** How long the response headers wait for the servers' first reply, so that a refusal can set the HTTP status. */
const HEADERS_DELAY_MS_MAX = 1_000;

type Line = z.output<typeof LockLine>;

class LockStatusWriter {
  readonly #lock: string;
  readonly #writer: StreamWriter;
  readonly #clock: Clock;
  #timer: Timer | null = null;
  #state: Line['state'] = 'waiting';

  constructor(lock: string, writer: StreamWriter, clock: Clock) {
    this.#lock = lock;
    this.#writer = writer;
    this.#clock = clock;
  }

  get state(): Line['state'] {
    return this.#state;
  }

  /** Writes a line for the new state with the extra fields, then repeats the state as a heartbeat. */
  setState(state: Line['state'], fields: Omit<Line, 'lock' | 'state'> = {}): void {
    this.#state = state;
    if (state === 'held' || state === 'leased') this.#writer.markHoldingLock();
    this.#writer.push(this.#line(fields));
    this.#scheduleHeartbeat();
  }

  stop(): void {
    this.#timer?.cancel();
  }

  #scheduleHeartbeat(): void {
    this.#timer?.cancel();
    this.#timer = this.#clock.after(HEARTBEAT_INTERVAL_MS, () => {
      this.#writer.pushIfDrained(this.#line({}));
      this.#scheduleHeartbeat();
    });
  }

  #line(fields: object): string {
    return `${jsonText({ lock: this.#lock, state: this.#state, ...fields })}\n`;
  }
}

/** A stream of the status lines that `hold` writes. If `hold` throws, a last line reports the error. */
export function lockStream(
  lock: string,
  clock: Clock,
  hold: (lines: LockStatusWriter, writer: StreamWriter) => Promise<void>,
): Stream {
  return {
    headers: { 'content-type': LINES.type },
    async stream(writer) {
      const lines = new LockStatusWriter(lock, writer, clock);
      try {
        await hold(lines, writer);
      } catch (error) {
        const state = lines.state === 'held' ? 'lost' : 'refused';
        if (!(error instanceof ClientDisconnected)) lines.setState(state, { problem: problemOf(error).body });
      } finally {
        lines.stop();
      }
    },
  };
}

/** Waits briefly for one of the promises to settle. A longer delay would make the client consider the gateway dead. */
export async function waitBeforeHeaders(
  clock: Clock,
  ...promises: readonly Promise<unknown>[]
): Promise<void> {
  const timeout = Promise.withResolvers<void>();
  const timer = clock.after(HEADERS_DELAY_MS_MAX, timeout.resolve);
  await Promise.race([...promises, timeout.promise]).finally(() => timer.cancel());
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
