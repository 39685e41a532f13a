/**
 * Takes back an acquire that its caller no longer wants, because the wait is over or no answer came.
 *
 * The acquire and its take-back can reach the servers in either order. In both cases no waiter stays in the queue. If
 * the lock was granted first, the client learns of the grant and can release it.
 */

import type { Answer, Operation } from '../../state-machine/commands.ts';
import { adaptivePace } from '../request/backoff.ts';
import type { Begun, Session } from '../session/session.ts';

export type Acquire = Extract<Operation, { type: 'acquire' }>;

export interface TakingBack {
  /**
   * Sends the request to take the acquire back, as soon as that is safe. Call it again whenever a server says that it
   * has the acquire.
   */
  ask(): void;
  /** The answer to the acquire, however long it takes until a server gives it; null if the session has ended. */
  answer(): Promise<Answer | null>;
}

/**
 * For a session with a table. The request names the very acquire that it ends, so it also works if it arrives first.
 */
export class TableTakingBack implements TakingBack {
  readonly #session: Session;
  readonly #acquire: Begun;
  readonly #operation: Acquire;
  #asked: Begun | null = null;

  constructor(session: Session, acquire: Begun, operation: Acquire) {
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
