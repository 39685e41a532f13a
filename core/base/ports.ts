/**
 * The interfaces (ports) through which the code gets time and randomness and writes log messages. core/node implements
 * them for production. Tests and the simulator use deterministic, seeded implementations.
 */

/** A scheduled callback. */
export interface Timer {
  /** Prevents the callback, unless it has already run. */
  cancel(): void;
}

/** A monotonic clock with timers. */
export interface Clock {
  /** Monotonic milliseconds, with a fraction. The origin has no meaning, but all processes of one machine share it. */
  now(): number;
  /** Calls back once, and never before `delayMs` have passed. */
  after(delayMs: number, callback: () => void): Timer;
  /** Calls back in the next iteration of the event loop, after the pending callbacks. */
  soon(callback: () => void): void;
  /**
   * A counter that grows by the milliseconds for which the machine is suspended, during which `now` stops. Absent on a
   * clock that is never suspended.
   */
  sleptMs?(): number;
}

/** Like `clock.now`, but it also advances while the machine is suspended. */
export const monotonicNow = (clock: Clock): number => clock.now() + (clock.sleptMs?.() ?? 0);

export function sleep(clock: Clock, delayMs: number): Promise<void> {
  return new Promise((resolve) => void clock.after(delayMs, resolve));
}

export interface Entropy {
  /** `size` unpredictable bytes. */
  bytes(size: number): Uint8Array;
  /** A number in [0, 1), for jitter and random timeouts. */
  fraction(): number;
}

/** The severity of a log message. */
export type LogLevel = 'debug' | 'info' | 'warn' | 'error';
/** The structured fields of a log message. */
export type LogFields = Readonly<Record<string, string | number | boolean | null | undefined>>;

/** A sink for log messages. */
export interface Logger {
  /** Records one message. */
  log(level: LogLevel, message: string, fields?: LogFields): void;
}

// The `code` fields of the warnings that reach the user even if nothing else is logged.
export const FULL_TABLE_CODE = 'BRAMBLE_FULL_TABLE';
export const UNTIMED_CODE = 'BRAMBLE_UNTIMED';
export const WORKER_CODE = 'BRAMBLE_WORKER';

export const SILENT_LOGGER: Logger = { log: () => {} };
