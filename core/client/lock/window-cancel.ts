/**
 * Takes an acquire back in a session with a window. A cancel names only the owner there. If it arrived before the
 * acquire, the acquire would then wait for ever. So the client repeats the acquire until a server has it, and cancels
 * it then.
 */

import { CODES } from '../../base/codes.ts';
import type { Answer } from '../../state-machine/commands.ts';
import { adaptivePace } from '../request/backoff.ts';
import type { BeginOptions, Begun, Session } from '../session/session.ts';
import type { Acquire, TakingBack } from './cancel-acquire.ts';

export class WindowTakingBack implements TakingBack {
  readonly #session: Session;
  readonly #acquire: Begun;
  readonly #operation: Acquire;
  /** True while a cancel is under way. The client repeats it until a server answers. */
  #isCancelled = false;

  constructor(session: Session, acquire: Begun, operation: Acquire) {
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

  /**
   * Sends one cancel at a time. The window does not move on in the meantime, so each further cancel would use up its
   * room.
   */
  #cancel(): void {
    // An unforeseen release may have taken the room kept for the cancel. The client then cancels after a later ACK.
    if (this.#isCancelled || !this.#session.hasRoom('ending')) return;
    this.#isCancelled = true;
    const { lock, owner } = this.#operation;
    const { exchange } = this.#session.begin({ type: 'cancel', lock, owner }, this.#endless);
    void exchange.outcome.then((outcome) => {
      if (outcome.type !== 'response' || outcome.body.type !== 'answer') return;
      const { code, value } = outcome.body.answer;
      // The cancel found no acquire. n1 may have had the acquire in its log and acknowledged it, but n2 leads now and
      // does not have it. So the client must cancel again when n2 has the acquire.
      if (code === CODES.notFound && value === 0) this.#isCancelled = false;
    });
  }

  async answer(): Promise<Answer | null> {
    const options = { ...this.#endless, onAck: () => this.#cancel() };
    const outcome = await this.#session.again(this.#acquire, this.#operation, options).outcome;
    return outcome.type === 'response' && outcome.body.type === 'answer' ? outcome.body.answer : null;
  }
}
