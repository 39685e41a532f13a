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
  callerSignal: AbortSignal | undefined,
  run: (signal: AbortSignal) => Iterator<T>,
): Iterator<T> {
  const controller = new AbortController();
  let isClosed = false;
  const close = (): void => {
    isClosed = true;
    controller.abort();
  };
  const inner = run(controller.signal);
  const unlessClosed = async (step: Promise<IteratorResult<T, void>>): Promise<IteratorResult<T, void>> => {
    try {
      return await step;
    } catch (error) {
      if (isClosed) return { done: true, value: undefined };
      throw error;
    }
  };
  // Listen to the caller's signal only during next(), so that an abandoned iterator leaks no listener.
  const next = async (): Promise<IteratorResult<T, void>> => {
    if (!(callerSignal instanceof AbortSignal)) return unlessClosed(inner.next());
    const stop = (): void => controller.abort(callerSignal.reason);
    if (callerSignal.aborted) stop();
    const stopListening = whenAborted(callerSignal, stop);
    try {
      return await unlessClosed(inner.next());
    } finally {
      stopListening();
    }
  };
  return {
    next,
    return(value) {
      close();
      return unlessClosed(inner.return(value));
    },
    // A stream that wraps this iterator may close it with throw() when its consumer disconnects.
    throw(error) {
      close();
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
