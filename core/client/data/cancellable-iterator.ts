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

/**
 * Like `cancellableIterator`, over the items of the batches that `run` yields, none of which may be empty. A step of a
 * generator costs more than a small record, so only a new batch takes one.
 */
export function cancellableItems<T>(
  callerSignal: AbortSignal | undefined,
  run: (signal: AbortSignal) => Iterator<readonly T[]>,
): Iterator<T> {
  const batches = cancellableIterator(callerSignal, run);
  let batch: readonly T[] = [];
  let at = 0;
  let isEnded = false;
  let pending: Promise<unknown> | null = null;
  const end = async (step: Promise<unknown>): Promise<IteratorResult<T, void>> => {
    isEnded = true;
    await step;
    return { done: true, value: undefined };
  };
  const next = (): Promise<IteratorResult<T, void>> => {
    // Calls that overlap get their items in order, as from a generator.
    if (pending !== null) return pending.then(next, next);
    if (at < batch.length && !isEnded)
      return callerSignal?.aborted
        ? end(batches.throw(callerSignal.reason))
        : Promise.resolve({ done: false, value: batch[at++] as T });
    const step = batches
      .next()
      .then((result): IteratorResult<T, void> => {
        if (result.done) return result;
        [batch, at] = [result.value, 1];
        return { done: false, value: batch[0] as T };
      })
      .finally(() => {
        pending = null;
      });
    pending = step;
    return step;
  };
  return {
    next,
    return: (value) => end(batches.return(value)),
    throw: (error) => end(batches.throw(error)),
    [Symbol.asyncIterator]() {
      return this;
    },
    async [Symbol.asyncDispose]() {
      await this.return();
    },
  };
}
