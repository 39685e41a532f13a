/**
 * Long-polling iterators that the caller can close at any time. An async generator's own return() waits for the pending
 * next(), which never completes if nobody writes.
 */

import { whenAborted } from '../callbacks.ts';

type Iterator<T> = AsyncGenerator<T, void, undefined>;

/**
 * Iterates over what `run` yields. The signal passed to `run` is aborted when `callerSignal` is aborted or the caller
 * closes the iterator. After a close, a pending next() ends the iteration without an error.
 */
export function cancellableIterator<T>(
  given: AbortSignal | undefined,
  run: (signal: AbortSignal) => Iterator<T>,
): Iterator<T> {
  const over = new AbortController();
  let isLeft = false;
  const leave = (): void => {
    isLeft = true;
    over.abort();
  };
  const inner = run(over.signal);
  const unlessLeft = async (step: Promise<IteratorResult<T, void>>): Promise<IteratorResult<T, void>> => {
    try {
      return await step;
    } catch (error) {
      if (isLeft) return { done: true, value: undefined };
      throw error;
    }
  };
  // Listen to the caller's signal only during next(), so that an abandoned iterator leaks no listener.
  const next = async (): Promise<IteratorResult<T, void>> => {
    if (!(given instanceof AbortSignal)) return unlessLeft(inner.next());
    const stop = (): void => over.abort(given.reason);
    if (given.aborted) stop();
    const stopListening = whenAborted(given, stop);
    try {
      return await unlessLeft(inner.next());
    } finally {
      stopListening();
    }
  };
  return {
    next,
    return(value) {
      leave();
      return unlessLeft(inner.return(value));
    },
    // A stream that wraps this iterator may close it with throw() when its consumer disconnects.
    throw(error) {
      leave();
      return inner.throw(error);
    },
    [Symbol.asyncIterator]() {
      return this;
    },
    async [Symbol.asyncDispose]() {
      await this.return();
    },
  };
}
