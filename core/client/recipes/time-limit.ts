/** Ends the wait for a job or a record handler that hangs, so that its lock can pass to another node. */

import { BrambleError, UsageError } from '../../base/errors.ts';
import type { Clock, Timer } from '../../base/ports.ts';
import { formatValue } from '../options/arguments.ts';
import type { LockHandle } from '../options/lock-handle.ts';
import { linkedController } from './steps.ts';

/** A job or a record handler exceeded its `timeLimitMs`, so its work does not count as done. */
export class TimeLimitError extends BrambleError {
  override readonly name = 'TimeLimitError';
  /** The exit code that a job's run is recorded with, as of the command `timeout`. */
  readonly exitCode = 124;
  constructor(message: string) {
    super(message, { code: null, definite: false });
  }
}

export function checkTimeLimit(timeLimitMs: number | undefined, action: string): void {
  if (timeLimitMs === undefined || (Number.isFinite(timeLimitMs) && timeLimitMs > 0)) return;
  throw new UsageError(`${action}: timeLimitMs is ${formatValue(timeLimitMs)}, not a positive number`);
}

interface Limits {
  readonly clock: Clock;
  readonly lock: LockHandle;
  readonly action: string;
  readonly timeLimitMs: number | undefined;
  readonly stop?: AbortSignal | undefined;
  /** Whether the result of `work` counts after `stop`. */
  readonly finishesWork?: boolean | undefined;
}

/**
 * Calls `work` with a signal that is aborted by the loss of the lock, by `stop` and at the time limit. After the last
 * two, the call rejects with the signal's reason, since `work` may have returned early. After the limit it waits for
 * `work` for half the lock's TTL.
 */
export async function runWithLimit<T>(
  { clock, lock, action, timeLimitMs, stop, finishesWork = false }: Limits,
  work: (signal: AbortSignal) => T | Promise<T>,
): Promise<T> {
  if (timeLimitMs === undefined && stop === undefined) return work(lock.signal);
  const { controller, unlink } = linkedController(lock.signal, stop);
  let timer: Timer | undefined;
  let isOverLimit = false;
  const abandoned = new Promise<never>((_resolve, reject) => {
    if (timeLimitMs === undefined) return;
    timer = clock.after(timeLimitMs, () => {
      isOverLimit = true;
      timer = clock.after(lock.ttlMs / 2, reject);
      controller.abort(new TimeLimitError(`${action}: it exceeded its time limit of ${timeLimitMs} ms`));
    });
  });
  try {
    controller.signal.throwIfAborted();
    return await Promise.race([work(controller.signal), abandoned]);
  } finally {
    timer?.cancel();
    unlink();
    if (!finishesWork || isOverLimit) controller.signal.throwIfAborted();
  }
}
