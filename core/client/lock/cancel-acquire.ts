/**
 * Cancels an acquire whose wait has ended or that got no response.
 *
 * The acquire and its cancellation can reach the servers in either order. In both cases no waiter stays in the queue.
 * If the lock was granted first, the client learns of the grant and can release it.
 */

import { CODES } from '../../base/codes.ts';
import type { Operation, OperationResult } from '../../state-machine/commands.ts';
import { NO_DEADLINE, type Session, type StartedRequest } from '../session/session.ts';

export type Acquire = Extract<Operation, { type: 'acquire' }>;

export interface Cancellation {
  /** Sends the cancellation as soon as that is safe. Call it again whenever a server acknowledges the acquire. */
  send(): void;
  /** Waits without a deadline for the result of the acquire; null if the session has ended. */
  result(): Promise<OperationResult | null>;
}

export function cancellationFor(session: Session, acquire: StartedRequest, operation: Acquire): Cancellation {
  return session.hasTable
    ? new TableCancellation(session, acquire, operation)
    : new WindowCancellation(session, acquire, operation);
}

/**
 * For a session with a slot table. The cancellation identifies the exact acquire, so it also works if it arrives first.
 */
class TableCancellation implements Cancellation {
  readonly #session: Session;
  readonly #acquire: StartedRequest;
  readonly #operation: Acquire;
  #request: StartedRequest | null = null;

  constructor(session: Session, acquire: StartedRequest, operation: Acquire) {
    this.#session = session;
    this.#acquire = acquire;
    this.#operation = operation;
  }

  send(): void {
    if (this.#request !== null || this.#session.ended) return;
    const { lock, owner } = this.#operation;
    const { sequence, slot = 0 } = this.#acquire;
    const cancel = { type: 'cancel-acquire', lock, owner, slot, sequence } as const;
    this.#request = this.#session.begin(cancel, NO_DEADLINE);
  }

  async result(): Promise<OperationResult | null> {
    this.send();
    const outcome = await this.#request?.exchange.outcome;
    return outcome?.type === 'response' && outcome.body.type === 'answer' ? outcome.body.answer : null;
  }
}

/**
 * For a session with a sliding window. Its cancel request names only the lock owner, so an acquire that arrived after
 * the cancel would wait forever. The client therefore retransmits the acquire until a server has it, and only then
 * cancels it.
 */
class WindowCancellation implements Cancellation {
  readonly #session: Session;
  readonly #acquire: StartedRequest;
  readonly #operation: Acquire;
  /** True while a cancel is in flight. */
  #isCancelInFlight = false;

  constructor(session: Session, acquire: StartedRequest, operation: Acquire) {
    this.#session = session;
    this.#acquire = acquire;
    this.#operation = operation;
  }

  send(): void {
    if (this.#acquire.exchange.acknowledged) this.#cancel();
  }

  /**
   * Sends at most one cancel at a time. The open acquire blocks the window, so more would use up its sequence numbers.
   */
  #cancel(): void {
    // An unexpected release may have used the sequence number reserved for the cancel. If so, cancel after a later ACK.
    if (this.#isCancelInFlight || !this.#session.hasCapacity('ending')) return;
    this.#isCancelInFlight = true;
    const { lock, owner } = this.#operation;
    const { exchange } = this.#session.begin({ type: 'cancel', lock, owner }, NO_DEADLINE);
    void exchange.outcome.then((outcome) => {
      if (outcome.type !== 'response' || outcome.body.type !== 'answer') return;
      const { code, value } = outcome.body.answer;
      // The cancel found no acquire. n1 may have acknowledged the acquire, but n2 is now the leader and does not have
      // it. Cancel again once n2 has the acquire.
      if (code === CODES.notFound && value === 0) this.#isCancelInFlight = false;
    });
  }

  async result(): Promise<OperationResult | null> {
    const options = { ...NO_DEADLINE, onAck: () => this.#cancel() };
    const outcome = await this.#session.resend(this.#acquire, this.#operation, options).outcome;
    return outcome.type === 'response' && outcome.body.type === 'answer' ? outcome.body.answer : null;
  }
}
