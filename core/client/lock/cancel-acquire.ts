/**
 * Cancels an acquire whose wait has ended or that got no response.
 *
 * The acquire and its cancellation can reach the servers in either order. In both cases no waiter stays in the queue.
 * If the lock was granted first, the client learns of the grant and can release it.
 */

import { CODES } from '../../base/codes.ts';
import type { Answer, Operation } from '../../state-machine/commands.ts';
import { adaptivePace } from '../request/backoff.ts';
import type { BeginOptions, Session, StartedRequest } from '../session/session.ts';

export type Acquire = Extract<Operation, { type: 'acquire' }>;

export interface Cancellation {
  /** Sends the cancellation as soon as that is safe. Call it again whenever a server acknowledges the acquire. */
  ask(): void;
  /** Waits without a deadline for the result of the acquire; null if the session has ended. */
  answer(): Promise<Answer | null>;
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
  #asked: StartedRequest | null = null;

  constructor(session: Session, acquire: StartedRequest, operation: Acquire) {
    this.#session = session;
    this.#acquire = acquire;
    this.#operation = operation;
  }

  ask(): void {
    if (this.#asked !== null || this.#session.ended) return;
    const { lock, owner } = this.#operation;
    const { sequence, slot = 0 } = this.#acquire;
    const pace = adaptivePace(this.#session.entropy);
    const takeBack = { type: 'take-back', lock, owner, slot, sequence } as const;
    this.#asked = this.#session.begin(takeBack, { pace, timeoutMs: Number.POSITIVE_INFINITY });
  }

  async answer(): Promise<Answer | null> {
    this.ask();
    const outcome = await this.#asked?.exchange.outcome;
    return outcome?.type === 'response' && outcome.body.type === 'answer' ? outcome.body.answer : null;
  }
}

/**
 * For a session with a window. There a cancel names only the owner, so an acquire that arrived after it would wait
 * forever. The client therefore retransmits the acquire until a server has it, and only then cancels it.
 */
class WindowCancellation implements Cancellation {
  readonly #session: Session;
  readonly #acquire: StartedRequest;
  readonly #operation: Acquire;
  /** True while a cancel is in flight. */
  #isCancelled = false;

  constructor(session: Session, acquire: StartedRequest, operation: Acquire) {
    this.#session = session;
    this.#acquire = acquire;
    this.#operation = operation;
  }

  get #endless(): BeginOptions {
    return { pace: adaptivePace(this.#session.entropy), timeoutMs: Number.POSITIVE_INFINITY };
  }

  ask(): void {
    if (this.#acquire.exchange.acknowledged) this.#cancel();
  }

  /** Sends one cancel at a time. The window cannot advance meanwhile, so further cancels would exhaust it. */
  #cancel(): void {
    // An unexpected release may have used the number reserved for the cancel. In that case cancel after a later ACK.
    if (this.#isCancelled || !this.#session.hasCapacity('ending')) return;
    this.#isCancelled = true;
    const { lock, owner } = this.#operation;
    const { exchange } = this.#session.begin({ type: 'cancel', lock, owner }, this.#endless);
    void exchange.outcome.then((outcome) => {
      if (outcome.type !== 'response' || outcome.body.type !== 'answer') return;
      const { code, value } = outcome.body.answer;
      // The cancel found no acquire. n1 may have acknowledged the acquire, but n2 is now the leader and does not have
      // it. Cancel again once n2 has the acquire.
      if (code === CODES.notFound && value === 0) this.#isCancelled = false;
    });
  }

  async answer(): Promise<Answer | null> {
    const options = { ...this.#endless, onAck: () => this.#cancel() };
    const outcome = await this.#session.again(this.#acquire, this.#operation, options).outcome;
    return outcome.type === 'response' && outcome.body.type === 'answer' ? outcome.body.answer : null;
  }
}
