/**
 * Handles the changes of a watch one at a time, and retries a failed one until it succeeds or its key changes again.
 *
 * Invariants:
 * - No change is handled after a later change of its key.
 * - A change that has arrived goes before every retry, so it waits for at most the one retry that is running.
 */

import { KEYS_MAX } from '../../core/base/limits.ts';
import type { Clock } from '../../core/base/ports.ts';
import type { WatchedChange } from '../../core/index.ts';
import { CommandError, EXIT } from '../../host/process/exit.ts';

const RETRY_MS_FIRST = 1_000;
const RETRY_MS_MAX = 60_000;

/** Resolves to false if the change failed. Its next attempt is then due after `retryMs`. */
export type ChangeHandler = (change: WatchedChange, retryMs: number) => Promise<boolean>;

interface Attempt {
  readonly change: WatchedChange;
  readonly retryMs: number;
}

interface Retry extends Attempt {
  readonly dueAt: number;
}

/** Runs until the watch ends or fails, or `handle` throws. */
export async function handleWithRetries(
  changes: AsyncIterator<WatchedChange>,
  clock: Clock,
  handle: ChangeHandler,
): Promise<void> {
  const retries = new Map<string, Retry>();
  const attempt = async ({ change, retryMs }: Attempt): Promise<void> => {
    retries.delete(change.key);
    if (await handle(change, retryMs)) return;
    // Deleted keys count too, so the cluster's own limit does not bound this table.
    if (retries.size >= KEYS_MAX) throw new CommandError(`CMD keeps failing for ${KEYS_MAX} keys`, EXIT.no);
    const dueAt = clock.now() + retryMs;
    retries.set(change.key, { change, dueAt, retryMs: Math.min(2 * retryMs, RETRY_MS_MAX) });
  };
  for (;;) {
    const next = changes.next();
    let hasArrived = false;
    let wake = (): void => {};
    const onArrival = (): void => {
      hasArrived = true;
      wake();
    };
    next.then(onArrival, onArrival);
    for (let retry = earliest(retries); retry !== undefined && !hasArrived; retry = earliest(retries)) {
      const timer = clock.after(Math.max(0, retry.dueAt - clock.now()), () => wake());
      await new Promise<void>((resolve) => (wake = resolve));
      timer.cancel();
      if (!hasArrived) await attempt(retry);
    }
    const result = await next;
    if (result.done === true) return;
    await attempt({ change: result.value, retryMs: RETRY_MS_FIRST });
  }
}

function earliest(retries: ReadonlyMap<string, Retry>): Retry | undefined {
  let first: Retry | undefined;
  for (const retry of retries.values()) if (first === undefined || retry.dueAt < first.dueAt) first = retry;
  return first;
}
