/**
 * Contains an exception to the request that caused it. If the process ended, the client would take its request to the
 * next leader, and so end the majority.
 *
 * The client gets `internal-error` and does not retry. An error from a `critical` section still ends the process.
 */

import { CriticalError } from '../../base/assert.ts';
import { CODES } from '../../base/codes.ts';
import type { Clock, Logger } from '../../base/ports.ts';
import type { Remote } from '../../transport/interface.ts';
import { encodeResponse } from '../../wire/client-codec.ts';
import type { Counters } from '../counters.ts';
import type { Caller } from './client-service.ts';

/** A client that sends the request in a loop must not fill the journal. The counter has all errors. */
const LOG_EVERY_MS = 1_000;

export interface RequestGuardOptions {
  readonly send: (to: Remote, message: Uint8Array) => void;
  readonly counters: Counters;
  readonly logger: Logger;
  readonly clock: Clock;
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
    const { send, counters, logger, clock } = this.#options;
    counters.add('internal-errors');
    if (clock.now() - this.#loggedAt >= LOG_EVERY_MS) {
      this.#loggedAt = clock.now();
      const stack = error instanceof Error ? error.stack : String(error);
      logger.log('error', 'internal error while handling a request', { client: remote.address, stack });
    }
    const body = {
      type: 'refused',
      code: CODES.internalError,
      reason: 'internal-error',
      leader: '',
    } as const;
    send(remote, encodeResponse({ request, attempt, body }));
  }
}
