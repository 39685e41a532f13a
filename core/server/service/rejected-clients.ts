/**
 * Answers clients that ask a server which serves no clients now. The answer names the leader, or says when to come
 * back. It costs next to nothing: the server may have little processor time, and needs it to elect a leader.
 *
 * While few clients ask, none is told to wait longer than it would by itself. When many ask, each gets its own time to
 * come back. The more the server's loop lags, the further apart these times are.
 */

import { CODES } from '../../base/codes.ts';
import { NO_LEADER_PAUSE_MS, RESEND_CEILING_MS } from '../../base/limits.ts';
import type { Clock } from '../../base/ports.ts';
import type { Remote } from '../../transport/interface.ts';
import { encodeResponse } from '../../wire/client-codec.ts';
import { headForLeader } from '../../wire/request-head.ts';
import type { Counters } from '../counters.ts';
import type { Leadership } from './serving.ts';

/** The time between two clients that come back: many times what a refusal takes, and this part of the loop's delay. */
const APART_MS = 1;
const APART_OF_LAG = 1 / 10;

export interface TurnedAwayOptions {
  readonly leadership: () => Leadership;
  /** The loop's delay. */
  readonly lagMs: () => number;
  readonly send: (to: Remote, message: Uint8Array) => void;
  readonly clock: Clock;
  readonly counters: Counters;
}

export class TurnedAway {
  readonly #options: TurnedAwayOptions;
  /** When the client that was turned away last is to come back. */
  #nextAt = Number.NEGATIVE_INFINITY;

  constructor(options: TurnedAwayOptions) {
    this.#options = options;
  }

  /**
   * Answers a request that this server cannot serve now. Returns false if the request must be handled in the usual way.
   */
  refuses(remote: Remote, message: Uint8Array): boolean {
    const { leadership, send, counters } = this.#options;
    const { serving, leader, reason } = leadership();
    // An observer may send none of these requests; ClientService tells it so.
    if (serving || remote.keyClass === 'observer') return false;
    const head = headForLeader(message);
    if (head === null) return false;
    const { request, attempt, type } = head;
    counters.addKind('request', type);
    counters.addKind('refused', reason);
    const comeBackMs = reason === 'no-leader' ? this.#comeBackMs() : 0;
    const body = { type: 'refused', code: CODES.unavailable, reason, leader, comeBackMs } as const;
    send(remote, encodeResponse({ request, attempt, body }));
    return true;
  }

  #comeBackMs(): number {
    const { clock, lagMs } = this.#options;
    const now = clock.now();
    const nextAt = Math.max(now, this.#nextAt + APART_MS + APART_OF_LAG * lagMs());
    // None is told to wait longer, so a crowd that has gone must not delay those who ask after it.
    this.#nextAt = Math.min(nextAt, now + RESEND_CEILING_MS);
    const waitMs = this.#nextAt - now;
    return waitMs > NO_LEADER_PAUSE_MS ? waitMs : 0;
  }
}
