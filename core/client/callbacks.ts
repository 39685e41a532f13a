/** Helpers for callers' callbacks and abort signals. */

import { UsageError } from '../base/errors.ts';
import type { Clock, Logger } from '../base/ports.ts';

/** How long a call waits for a callback that only reports something. The callback may itself be waiting for the call. */
const NOTIFICATION_WAIT_MS = 5_000;

/**
 * Runs a caller's callback. An exception becomes an unhandled rejection and does not interrupt the client, which keeps
 * renewing its locks.
 */
export async function runCallback(callback: () => void): Promise<void> {
  callback();
}

const isThenable = (value: unknown): value is PromiseLike<unknown> =>
  typeof (value as PromiseLike<unknown> | null | undefined)?.then === 'function';

/**
 * Takes what a callback such as `onOutage` has returned. If that is a promise, its rejection fails the call as an
 * exception would. After NOTIFICATION_WAIT_MS the call continues, and a later rejection is unhandled.
 */
export function awaitNotification(result: unknown, clock: Clock): Promise<void> | undefined {
  if (!isThenable(result)) return undefined;
  return new Promise((resolve, reject) => {
    let isLate = false;
    const timer = clock.after(NOTIFICATION_WAIT_MS, () => {
      isLate = true;
      resolve();
    });
    void Promise.resolve(result)
      .finally(() => timer.cancel())
      .then(
        () => resolve(),
        (error: unknown) => (isLate ? Promise.reject(error) : reject(error)),
      );
  });
}

/**
 * Takes what a callback has returned whose work must be complete before the call continues. Calling a generator function
 * executes none of its body, so a generator is an error.
 */
export function rejectGenerator<T>(result: T, label: string, action: string): T {
  if (!/^\[object (?:Async)?Generator\]$/.test(Object.prototype.toString.call(result))) return result;
  throw new UsageError(
    `${action}: ${label} returned a generator, so its work has not run; use a plain or async function`,
  );
}

/** Waits for an `onGap` callback, unless the call is aborted first. The callback may be waiting for that abort. */
export async function awaitGapCallback(result: unknown, action: string, signal: AbortSignal): Promise<void> {
  if (!isThenable(rejectGenerator(result, 'onGap', action))) return;
  let stopListening = (): void => {};
  const aborted = new Promise<never>((_resolve, reject) => {
    const stop = (): void => reject(signal.reason);
    if (signal.aborted) stop();
    else stopListening = whenAborted(signal, stop);
  });
  await Promise.race([result, aborted]).finally(stopListening);
}

/** Isolates the client from a logger's exceptions: the caller must learn of a lost lock even if logging it fails. */
export function guardLogger(logger: Logger): Logger {
  return { log: (...entry) => void runCallback(() => logger.log(...entry)) };
}

/** An AbortController that calls `onThrown` when its signal's throwIfAborted() throws the reason to the caller. */
export function observedAbortController(onThrown: () => void): AbortController {
  const controller = new AbortController();
  const { signal } = controller;
  const throwIfAborted = (): void => {
    if (!signal.aborted) return;
    onThrown();
    throw signal.reason;
  };
  Object.defineProperty(signal, 'throwIfAborted', { value: throwIfAborted });
  return controller;
}

/** For each signal, its callbacks and the one listener that calls them. */
const subscriptions = new WeakMap<
  AbortSignal,
  { readonly callbacks: Set<() => void>; readonly listener: () => void }
>();

/**
 * Calls `callback` when the signal is aborted. Returns a function that unsubscribes.
 *
 * Many calls may share one signal, such as a shutdown signal. They also share one listener, because adding one takes
 * longer the more the signal has. The listener is removed with the last callback, because Node retains a signal from
 * `AbortSignal.any` for as long as it has a listener.
 */
export function whenAborted(signal: AbortSignal, callback: () => void): () => void {
  let subscription = subscriptions.get(signal);
  if (subscription === undefined) {
    const callbacks = new Set<() => void>();
    const listener = (): void => {
      for (const each of callbacks) each();
    };
    subscription = { callbacks, listener };
    subscriptions.set(signal, subscription);
  }
  const { callbacks, listener } = subscription;
  if (callbacks.size === 0) signal.addEventListener('abort', listener);
  callbacks.add(callback);
  return () => {
    callbacks.delete(callback);
    if (callbacks.size === 0) signal.removeEventListener('abort', listener);
  };
}
