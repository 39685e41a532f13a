/**
 * Computes retry delays for retry-policy.ts. The adaptive backoff follows the measured round-trip time. The backoff of
 * the 'coursework' profile (rpc.ts) has fixed delays.
 */

import {
  BUSY_CONSTANT_RETRIES,
  COURSEWORK_ACK_PAUSE_MS,
  COURSEWORK_RESEND_MS,
  COURSEWORK_TRIES,
  NO_LEADER_PAUSE_MAX_MS,
  NO_LEADER_PAUSE_MS,
  RESEND_CEILING_MS,
} from '../../base/limits.ts';
import type { Entropy } from '../../base/ports.ts';

/** The retry delays of one request, in milliseconds. */
export interface Backoff {
  /** The client gives up after this many consecutive timeouts or refusals. With null it retries until the deadline. */
  readonly triesMax: number | null;
  /**
   * The timeout of the `step`th consecutive unanswered attempt, starting at 1. `timeoutMs` is the server's
   * retransmission timeout.
   */
  afterTimeout(step: number, timeoutMs: number): number;
  /** The delay after an ACK (code 3), which means that a server is processing the request. */
  afterAck(timeoutMs: number): number;
  /** The delay after the `refusals`th consecutive retriable refusal, starting at 1. It grows after `constantRetries`. */
  afterRefusal(refusals: number, constantRetries?: number): number;
}

/**
 * Exponential backoff with a ceiling (RFC 6298, section 5). The delay does not double after the first timeout, which
 * may be a single lost datagram. Up to 10% of jitter prevents a thundering herd after a leader fails.
 *
 * `ackDelayMs` is the delay after an ACK; null means four retransmission timeouts.
 */
export function adaptiveBackoff(entropy: Entropy, ackDelayMs: number | null = null): Backoff {
  return new AdaptiveBackoff(entropy, ackDelayMs);
}

class AdaptiveBackoff implements Backoff {
  readonly triesMax = null;
  readonly #entropy: Entropy;
  readonly #ackDelayMs: number | null;

  constructor(entropy: Entropy, ackDelayMs: number | null) {
    this.#entropy = entropy;
    this.#ackDelayMs = ackDelayMs;
  }

  #jitter(ms: number): number {
    return ms * (1 + this.#entropy.fraction() / 10);
  }

  afterTimeout(step: number, timeoutMs: number): number {
    return Math.min(RESEND_CEILING_MS, this.#jitter(timeoutMs * 2 ** Math.min(Math.max(0, step - 2), 16)));
  }

  /**
   * An explicit delay gets no jitter, because the servers detect an unresponsive waiter by counting these intervals.
   */
  afterAck(timeoutMs: number): number {
    return this.#ackDelayMs ?? this.#jitter(Math.min(RESEND_CEILING_MS, 4 * timeoutMs));
  }

  afterRefusal(refusals: number, constantRetries = BUSY_CONSTANT_RETRIES): number {
    const doublings = Math.min(Math.max(0, refusals - constantRetries), 16);
    return this.#jitter(Math.min(NO_LEADER_PAUSE_MAX_MS, NO_LEADER_PAUSE_MS * 2 ** doublings));
  }
}

/** The coursework backoff: retransmit every 2 s, fail after 5 unanswered attempts, and wait 1 s after an ACK. */
export const COURSEWORK_BACKOFF: Backoff = {
  triesMax: COURSEWORK_TRIES,
  afterTimeout: () => COURSEWORK_RESEND_MS,
  afterAck: () => COURSEWORK_ACK_PAUSE_MS,
  afterRefusal: () => COURSEWORK_RESEND_MS,
};
