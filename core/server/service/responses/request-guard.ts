/**
 * Confines an exception to the request that caused it. If the process crashed instead, the client would retry on each
 * new leader and take down the majority.
 *
 * The client gets `internal-error` and does not retry. An error from a `critical` section still crashes the process.
 */

import { CriticalError } from '../../../base/assert.ts';
import { CODES } from '../../../base/codes.ts';
import type { Logger } from '../../../base/ports.ts';
import { encodeResponse } from '../../../wire/client-codec.ts';
import type { Counters } from '../../counters.ts';
import type { RealTime } from '../../pause-aware-clock.ts';
import { type Caller, type ResponseSender, refusal } from './response-sender.ts';

/** Rate limit for logging, so that a looping client cannot flood the journal. The counter includes every error. */
const LOG_EVERY_MS = 1_000;

export interface RequestGuardOptions {
  readonly sender: Pick<ResponseSender, 'reply'>;
  readonly counters: Counters;
  readonly logger: Logger;
  readonly clock: RealTime;
}

export class RequestGuard {
  readonly #options: RequestGuardOptions;
  #loggedAt = Number.NEGATIVE_INFINITY;

  constructor(options: RequestGuardOptions) {
    this.#options = options;
  }

  /** Runs one step of a request. A step that runs later, such as after a confirmation, needs its own call. */
  run(caller: Caller, step: () => void): void {
    try {
      step();
    } catch (error) {
      this.failed(caller, error);
    }
  }

  failed({ remote, request, attempt }: Caller, error: unknown): void {
    if (error instanceof CriticalError) throw error;
    const { sender, counters, logger, clock } = this.#options;
    counters.add('internal-errors');
    if (clock.now() - this.#loggedAt >= LOG_EVERY_MS) {
      this.#loggedAt = clock.now();
      const stack = error instanceof Error ? error.stack : String(error);
      logger.log('error', 'internal error while handling a request', { client: remote.address, stack });
    }
    const body = refusal(CODES.internalError, 'internal-error');
    sender.reply(remote, encodeResponse({ request, attempt, body }));
  }
}
