/**
 * Lets a long-running call wait for the cluster at its start. After a power cut, a client may boot before the servers.
 */

import { UnknownOutcomeError, UnreachableError } from '../../base/errors.ts';
import type { Clock, Logger } from '../../base/ports.ts';

const RETRY_DELAY_MS = 250;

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
export async function outlastOutage<T, Failure extends Error>(
  clock: Clock,
  attempt: Attempt<T>,
  { waitMs, signal, onOutage }: OutageWait<Failure>,
): Promise<T> {
  const startedAt = clock.now();
  for (let remainingMs = waitMs, isFirst = true; ; isFirst = false) {
    try {
      return await attempt(remainingMs);
    } catch (error) {
      if (!(error instanceof UnreachableError || error instanceof UnknownOutcomeError)) throw error;
      signal?.throwIfAborted();
      if (waitMs !== undefined) remainingMs = waitMs - (clock.now() - startedAt) - RETRY_DELAY_MS;
      if (remainingMs !== undefined && remainingMs < 1) throw error;
      if (isFirst) onOutage?.(error as Error as Failure);
    }
    await new Promise<void>((resolve) => void clock.after(RETRY_DELAY_MS, resolve));
  }
}

export class Startup {
  readonly clock: Clock;
  readonly #logger: Logger;
  readonly #hasExplicitTimeout: boolean;

  constructor(clock: Clock, logger: Logger, hasExplicitTimeout: boolean) {
    this.clock = clock;
    this.#logger = logger;
    this.#hasExplicitTimeout = hasExplicitTimeout;
  }

  /** Runs the first step of a call. It outlasts an outage, unless the caller has chosen the client's timeout. */
  run<T, Failure extends Error>(
    attempt: Attempt<T>,
    { waitMs, signal, onOutage }: OutageWait<Failure>,
  ): Promise<T> {
    if (this.#hasExplicitTimeout) return attempt(waitMs);
    const warn = ({ message }: Error): void =>
      this.#logger.log('warn', `Waiting for the cluster: ${message}`);
    return outlastOutage(this.clock, attempt, { waitMs, signal, onOutage: onOutage ?? warn });
  }
}
