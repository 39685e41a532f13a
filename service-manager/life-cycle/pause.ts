/** Waits that an abort signal ends, on the client's clock, so that the simulator can run them. */

import type { Clock } from '../../core/base/ports.ts';
import { whenAborted } from '../../core/client/callbacks.ts';

/** Settles like `work`, or resolves to undefined as soon as `signal` is aborted. */
export function unlessAborted<T>(work: Promise<T>, signal: AbortSignal): Promise<T | undefined> {
  return new Promise((resolve, reject) => {
    if (signal.aborted) resolve(undefined);
    const stopListening = whenAborted(signal, () => resolve(undefined));
    work.then(resolve, reject).finally(stopListening);
  });
}

export async function pause(clock: Clock, delayMs: number, signal: AbortSignal): Promise<void> {
  const { promise, resolve } = Promise.withResolvers<void>();
  const timer = clock.after(delayMs, resolve);
  await unlessAborted(promise, signal);
  timer.cancel();
}

/** Calls `step` periodically until `signal` is aborted. After an error, the next step is the retry. */
export async function poll(
  clock: Clock,
  intervalMs: number,
  signal: AbortSignal,
  step: () => Promise<void>,
): Promise<void> {
  for (; !signal.aborted; await pause(clock, intervalMs, signal)) await step().catch(() => {});
}

/** Calls `work` with a signal that is aborted with `outer`, by `cancel`, and when `work` has settled. */
export async function scoped<T>(
  outer: AbortSignal,
  work: (signal: AbortSignal, cancel: () => void) => Promise<T>,
): Promise<T> {
  const scope = new AbortController();
  const cancel = (): void => scope.abort();
  if (outer.aborted) cancel();
  const stopListening = whenAborted(outer, cancel);
  try {
    return await work(scope.signal, cancel);
  } finally {
    stopListening();
    cancel();
  }
}

/** Calls `listener` once `signal` is aborted, also if it already is, unless `until` is aborted first. */
export function onAbort(signal: AbortSignal, until: AbortSignal, listener: () => void): void {
  if (until.aborted) return;
  if (signal.aborted) listener();
  else whenAborted(until, whenAborted(signal, listener));
}

/** It outlasts a leader election. */
const BRIEF_MS = 2_000;

/** Waits for requests on which nothing depends, unless an outage holds them up. It ignores their errors. */
export function briefly(clock: Clock, requests: Promise<unknown>): Promise<void> {
  const { promise, resolve } = Promise.withResolvers<void>();
  const timer = clock.after(BRIEF_MS, resolve);
  void requests.catch(() => {}).then(() => resolve());
  return promise.finally(() => timer.cancel());
}
