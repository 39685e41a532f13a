/**
 * Cancels an acquire whose wait has ended or that got no response.
 *
 * The acquire and its cancellation can reach the servers in either order. In both cases no waiter stays in the queue.
 * If the lock was granted first, the client learns of the grant and can release it.
 */

import type { Operation, OperationResult } from '../../state-machine/commands.ts';
import { NO_DEADLINE, type Session, type StartedRequest } from '../session/session.ts';

export type Acquire = Extract<Operation, { type: 'acquire' }>;

/** A cancellation identifies the exact acquire, so it also works if it arrives first. */
export class Cancellation {
  readonly #session: Session;
  readonly #acquire: StartedRequest;
  readonly #operation: Acquire;
  #request: StartedRequest | null = null;

  constructor(session: Session, acquire: StartedRequest, operation: Acquire) {
    this.#session = session;
    this.#acquire = acquire;
    this.#operation = operation;
  }

  /** Sends the cancellation, unless it has been sent. */
  send(): void {
    if (this.#request !== null || this.#session.ended) return;
    const { lock, owner } = this.#operation;
    const { sequence, slot } = this.#acquire;
    const cancel = { type: 'cancel-acquire', lock, owner, slot, sequence } as const;
    this.#request = this.#session.begin(cancel, NO_DEADLINE);
  }

  /** Waits without a deadline for the result of the acquire; null if the session has ended. */
  async result(): Promise<OperationResult | null> {
    this.send();
    const outcome = await this.#request?.exchange.outcome;
    return outcome?.type === 'response' && outcome.body.type === 'answer' ? outcome.body.answer : null;
  }
}
