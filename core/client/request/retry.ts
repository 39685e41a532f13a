/** Repeats a whole call after it has failed. retry-policy.ts governs the retransmissions within one request. */

import { UnknownOutcomeError, UnreachableError } from '../../base/errors.ts';
import { type Clock, type Logger, sleep } from '../../base/ports.ts';
import { awaitNotification } from '../callbacks.ts';

export const RETRY_DELAY_MS = 250;

/** Repeats `attempt` until it succeeds. `onFailure` throws to give up, and may delay the next attempt. */
export async function retry<T>(
  attempt: () => Promise<T>,
  onFailure: (error: unknown, failures: number) => unknown,
): Promise<T> {
  for (let failures = 1; ; failures++) {
    try {
      return await attempt();
    } catch (error) {
      await onFailure(error, failures);
    }
  }
}

/** True if the cluster did not respond. */
export const isOutage = (error: unknown): error is UnreachableError | UnknownOutcomeError =>
  error instanceof UnreachableError || error instanceof UnknownOutcomeError;

/** `Failure` is UnreachableError for a read, which never has an unknown outcome. */
export interface OutageWait<Failure extends Error = Error> {
  /** No attempt starts after this time; unlimited by default. */
  readonly waitMs?: number | undefined;
  readonly signal?: AbortSignal | undefined;
  /** Called once, before the first retry. */
  readonly onOutage?: ((error: Failure) => void) | undefined;
}

/** Receives what is left of `waitMs`. It must be safe to repeat after an unknown outcome. */
type Attempt<T> = (remainingMs: number | undefined) => Promise<T>;

/** Repeats `attempt` until the cluster responds. A refusal is a response. */
export function outlastOutage<T, Failure extends Error>(
  clock: Clock,
  attempt: Attempt<T>,
  { waitMs, signal, onOutage }: OutageWait<Failure>,
): Promise<T> {
  const startedAt = clock.now();
  let remainingMs = waitMs;
  const next = () => attempt(remainingMs);
  return retry(next, (error, failures) => {
    if (!isOutage(error)) throw error;
    signal?.throwIfAborted();
    if (waitMs !== undefined) remainingMs = waitMs - (clock.now() - startedAt) - RETRY_DELAY_MS;
    if (remainingMs !== undefined && remainingMs < 1) throw error;
    const notified =
      failures === 1 ? awaitNotification(onOutage?.(error as Error as Failure), clock) : undefined;
    const pause = (): Promise<void> => sleep(clock, RETRY_DELAY_MS);
    return notified?.then(pause) ?? pause();
  });
}

/** Lets a long-running call wait for the cluster at its start. After a power cut, a client may boot before the servers. */
export class Startup {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly #hasExplicitTimeout: boolean;

  constructor(clock: Clock, logger: Logger, hasExplicitTimeout: boolean) {
    this.clock = clock;
    this.logger = logger;
    this.#hasExplicitTimeout = hasExplicitTimeout;
  }

  /** Runs the first step of a call. It outlasts an outage, unless the caller has chosen the client's timeout. */
  run<T, Failure extends Error>(
    attempt: Attempt<T>,
    { waitMs, signal, onOutage }: OutageWait<Failure>,
  ): Promise<T> {
    if (this.#hasExplicitTimeout) return attempt(waitMs);
    const warn = ({ message }: Error): void => this.logger.log('warn', `Waiting for the cluster: ${message}`);
    return outlastOutage(this.clock, attempt, { waitMs, signal, onOutage: onOutage ?? warn });
  }
}
