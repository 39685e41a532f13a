/** Waits that an abort signal ends, on the client's clock, so that the simulator can run them. */

import type { Clock } from '../../core/base/ports.ts';
import { whenAborted } from '../../core/client/callbacks.ts';
import { tolerate } from './errors.ts';
import type { Site } from './resource.ts';
import { BRIEF_MS } from './timeouts.ts';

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
  site: Site,
  intervalMs: number,
  signal: AbortSignal,
  step: () => Promise<void>,
): Promise<void> {
  for (; !signal.aborted; await pause(site.client.clock, intervalMs, signal))
    await step().catch(tolerate(site));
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

/** Settles like `work`, but resolves after `waitMs` at the latest. */
export function unlessSlow(clock: Clock, work: Promise<unknown>, waitMs = BRIEF_MS): Promise<void> {
  const { promise, resolve, reject } = Promise.withResolvers<void>();
  const timer = clock.after(waitMs, resolve);
  work.then(() => resolve(), reject);
  return promise.finally(() => timer.cancel());
}

/** Waits for requests on which nothing depends, unless an outage holds them up. It never rejects. */
export const briefly = (site: Site, requests: Promise<unknown>): Promise<void> =>
  unlessSlow(site.client.clock, requests.catch(tolerate(site)));
