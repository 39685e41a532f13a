/**
 * The fast path for refusing requests while this server is not serving. The response names the leader or says when to
 * retry. It is cheap because the server may be short of CPU, which it needs for the election.
 *
 * A few clients retry after their own backoff. If there are many, each gets its own retry-after time, and
 * the spacing grows with event loop lag.
 */

import { CODES } from '../../../base/codes.ts';
import { NO_LEADER_PAUSE_MS, RESEND_CEILING_MS } from '../../../base/limits.ts';
import type { Remote } from '../../../transport/interface.ts';
import { encodeResponse, peekLeaderRequest } from '../../../wire/client-codec.ts';
import type { Counters } from '../../counters.ts';
import type { RealTime } from '../../pause-aware-clock.ts';
import type { ReplicatedState } from '../../replica/interface.ts';
import type { ResponseSender } from '../responses/response-sender.ts';
import { type ServingSource, servesRequest } from '../responses/serving-state.ts';

/** The spacing of retries: a constant well above the cost of a refusal, plus this fraction of the event loop lag. */
const RETRY_SPACING_MS = 1;
const SPACING_LAG_FRACTION = 1 / 10;

export interface NotServingResponderOptions {
  readonly serving: ServingSource;
  readonly replica: Pick<ReplicatedState, 'lagMs'>;
  readonly sender: Pick<ResponseSender, 'reply'>;
  readonly clock: RealTime;
  readonly counters: Counters;
}

export class NotServingResponder {
  readonly #options: NotServingResponderOptions;
  /** The retry time given to the most recently refused client. */
  #nextRetryAt = Number.NEGATIVE_INFINITY;

  constructor(options: NotServingResponderOptions) {
    this.#options = options;
  }

  /** Refuses a request that this server cannot serve now. Returns false if the request needs normal handling. */
  refuses(remote: Remote, message: Uint8Array): boolean {
    const { sender, counters } = this.#options;
    const { leadership } = this.#options.serving;
    const { serving, leader, reason } = leadership;
    // Observers may not send these requests at all; ClientService refuses them with that reason.
    if (serving || remote.keyClass === 'observer') return false;
    const head = peekLeaderRequest(message);
    if (head === null || servesRequest(leadership, head.type)) return false;
    const { request, attempt, type } = head;
    counters.addKind('request', type);
    counters.addKind('refused', reason);
    const retryAfterMs = reason === 'no-leader' ? this.#retryAfterMs() : 0;
    const body = { type: 'refused', code: CODES.unavailable, reason, leader, retryAfterMs } as const;
    sender.reply(remote, encodeResponse({ request, attempt, body }));
    return true;
  }

  #retryAfterMs(): number {
    const { clock, replica } = this.#options;
    const now = clock.now();
    const nextRetryAt = Math.max(
      now,
      this.#nextRetryAt + RETRY_SPACING_MS + SPACING_LAG_FRACTION * replica.lagMs,
    );
    // Cap the schedule, so that a past burst of clients does not delay later ones.
    this.#nextRetryAt = Math.min(nextRetryAt, now + RESEND_CEILING_MS);
    const waitMs = this.#nextRetryAt - now;
    return waitMs > NO_LEADER_PAUSE_MS ? waitMs : 0;
  }
}
