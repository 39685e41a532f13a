/**
 * Iterators that wait for news and that the caller can leave at any time. The return() of an async generator waits for
 * the next() that is under way; if no client writes to the log, that never ends.
 */

import { whenAborted } from '../callbacks.ts';

type Iterator<T> = AsyncGenerator<T, void, undefined>;

/**
 * Iterates over what `run` yields. The signal passed to `run` is aborted when `given` is aborted or when the caller
 * leaves. If the caller leaves, a next() that waits ends the iteration without an error.
 */
export function leavable<T>(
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
  // Listens to the caller's signal only during next(). So an iterator that the caller drops leaves no listener behind.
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
    // A stream made of this iterator may leave it by throw() when the stream's reader has gone.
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
