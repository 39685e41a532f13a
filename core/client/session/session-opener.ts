/**
 * Opens sessions, one at a time. An abandoned attempt may still have opened a session, so the next attempt reuses the
 * nonce and gets that session.
 */

import { hex } from '../../base/bytes.ts';
import type { SessionProfile } from '../../state-machine/commands.ts';
import type { Backoff } from '../request/backoff.ts';
import type { Channel } from '../request/channel.ts';
import type { Exchange, Outcome } from '../request/exchange.ts';
import { Session, type SessionOptions } from './session.ts';

export interface SessionOpenerOptions {
  readonly timeoutMs: number;
  readonly profile: SessionProfile;
  readonly backoff?: Backoff | undefined;
}

type Opened = { readonly session: Session } | { readonly failed: Exclude<Outcome, { type: 'response' }> };
type Callbacks = Pick<SessionOptions, 'onCapacity' | 'onEnd'>;

export class SessionOpener {
  readonly #channel: Channel;
  readonly #options: SessionOpenerOptions;
  readonly #callbacks: (session: () => Session) => Callbacks;
  #exchange: Exchange | null = null;
  #nonce: string | null = null;

  constructor(
    channel: Channel,
    options: SessionOpenerOptions,
    callbacks: (session: () => Session) => Callbacks,
  ) {
    this.#channel = channel;
    this.#options = options;
    this.#callbacks = callbacks;
  }

  /** The exchange that is opening a session, or null. */
  get exchange(): Exchange | null {
    return this.#exchange;
  }

  async open(): Promise<Opened> {
    const { timeoutMs, profile, backoff } = this.#options;
    this.#nonce ??= hex(this.#channel.entropy.bytes(16));
    const body = { type: 'open-session', nonce: this.#nonce, profile } as const;
    this.#exchange = this.#channel.start({ body, hints: () => ({ wantsTable: true }), backoff, timeoutMs });
    const outcome = await this.#exchange.outcome;
    this.#exchange = null;
    if (outcome.type !== 'response') return { failed: outcome };
    if (outcome.body.type !== 'opened') throw new Error(`unreachable: ${outcome.body.type}`);
    this.#nonce = null;
    const callbacks = this.#callbacks(() => session);
    const isSequential = profile === 'coursework';
    const session: Session = new Session(outcome.body.session, this.#channel, {
      timeoutMs,
      isSequential,
      ...callbacks,
    });
    return { session };
  }
}
