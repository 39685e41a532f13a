/**
 * Decides when the client sends a request again. There are two paces: the adaptive one follows the measured round trip,
 * and the coursework's has fixed times. Both only compute; exchange.ts holds the timers.
 */

import {
  COURSEWORK_ACK_PAUSE_MS,
  COURSEWORK_RESEND_MS,
  COURSEWORK_TRIES,
  NO_LEADER_PAUSE_MAX_MS,
  NO_LEADER_PAUSE_MS,
  NO_LEADER_PAUSES_SAME,
  RESEND_CEILING_MS,
} from '../../base/limits.ts';
import type { Entropy } from '../../base/ports.ts';

/** The pauses of one request, in milliseconds. */
export interface Pace {
  /**
   * After so many transmissions in a row without any response, or so many refusals in a row, the client gives up. Null:
   * it tries until its time is over.
   */
  readonly triesMax: number | null;
  /**
   * The pause after the `silent`th transmission in a row (from 1) that one server has not answered. `silent` is higher
   * after each tour of all servers in vain. `timeoutMs` comes from the measured round trip.
   */
  afterSilence(silent: number, timeoutMs: number): number;
  /** The pause after an acknowledgement (code 3): a server has the request and works on it. */
  afterAck(timeoutMs: number): number;
  /** The pause after the `refusals`th refusal in a row (from 1) by servers that could not begin. */
  afterRefusal(refusals: number): number;
}

/**
 * The adaptive pace, after RFC 6298, section 5: the pause doubles with every silence, up to a ceiling. It does not
 * double after the first silence, since a single lost datagram says little.
 *
 * A jitter of up to a tenth keeps the clients of a lost leader from all coming back at the same moment. `ackPauseMs`:
 * the pause after an acknowledgement, in milliseconds; null for four timeouts.
 */
export function adaptivePace(entropy: Entropy, ackPauseMs: number | null = null): Pace {
  return new AdaptivePace(entropy, ackPauseMs);
}

class AdaptivePace implements Pace {
  readonly triesMax = null;
  readonly #entropy: Entropy;
  readonly #ackPauseMs: number | null;

  constructor(entropy: Entropy, ackPauseMs: number | null) {
    this.#entropy = entropy;
    this.#ackPauseMs = ackPauseMs;
  }

  #jitter(ms: number): number {
    return ms * (1 + this.#entropy.fraction() / 10);
  }

  afterSilence(silent: number, timeoutMs: number): number {
    return Math.min(RESEND_CEILING_MS, this.#jitter(timeoutMs * 2 ** Math.min(Math.max(0, silent - 2), 16)));
  }

  /**
   * A given pause gets no jitter, so that it is never longer: the servers count a waiter's silence in these intervals.
   */
  afterAck(timeoutMs: number): number {
    return this.#ackPauseMs ?? this.#jitter(Math.min(RESEND_CEILING_MS, 4 * timeoutMs));
  }

  afterRefusal(refusals: number): number {
    const doublings = Math.min(Math.max(0, refusals - NO_LEADER_PAUSES_SAME), 16);
    return this.#jitter(Math.min(NO_LEADER_PAUSE_MAX_MS, NO_LEADER_PAUSE_MS * 2 ** doublings));
  }
}

/**
 * The coursework's pace: the client sends again every 2 s, fails after 5 tries without any answer, and waits 1 s after
 * an ACK.
 */
export const COURSEWORK_PACE: Pace = {
  triesMax: COURSEWORK_TRIES,
  afterSilence: () => COURSEWORK_RESEND_MS,
  afterAck: () => COURSEWORK_ACK_PAUSE_MS,
  afterRefusal: () => COURSEWORK_RESEND_MS,
};
