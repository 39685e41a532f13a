/** Repeats the bulk writer's requests through outages and overload. */

import { UnavailableError, UnknownOutcomeError } from '../../base/errors.ts';
import { type Clock, sleep } from '../../base/ports.ts';
import { awaitNotification } from '../callbacks.ts';
import { RETRY_DELAY_MS, retry } from '../request/retry.ts';

/** Resolves to the first result of `attempt`, which must be safe to repeat after an unknown outcome. */
export type Outlast = <T>(attempt: () => Promise<T>) => Promise<T>;

/** A full disk is no outage, because it lasts until an operator acts. */
const isTemporary = (error: unknown): error is Error =>
  error instanceof UnknownOutcomeError || (error instanceof UnavailableError && error.reason !== 'disk-full');

export function outlasting(clock: Clock, signal: AbortSignal, onOutage: (error: Error) => void): Outlast {
  return (attempt) =>
    retry(
      async () => {
        signal.throwIfAborted();
        return attempt();
      },
      async (error, failures) => {
        if (signal.aborted || !isTemporary(error)) throw error;
        if (failures === 1) await awaitNotification(onOutage(error), clock);
        await sleep(clock, RETRY_DELAY_MS);
      },
    );
}
