/** Helpers for callers' callbacks and abort signals. */

import type { Logger } from '../base/ports.ts';

/**
 * Runs a caller's callback. An exception becomes an unhandled rejection and does not interrupt the client, which keeps
 * renewing its locks.
 */
export async function runCallback(callback: () => void): Promise<void> {
  callback();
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
 * Many calls may share one signal, such as a shutdown signal. They also share one listener, because Node 20 warns of a
 * leak at the eleventh. The listener is removed with the last callback, because Node retains a signal from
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
