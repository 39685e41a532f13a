/**
 * Single-use nonces that are valid for one minute. Unauthenticated clients can request any number of them, so the agent
 * does not store the nonces it issues. It recognizes them by their MAC, and stores only the used ones.
 */

import { createHmac, randomBytes, timingSafeEqual } from 'node:crypto';
import type { Clock } from 'bramble';

const NONCE_TTL_MS = 60_000;
/** The limit on stored nonces. Only clients with the token can use nonces, at most 20 per second from each address. */
const USED_MAX = 20_000;

export class Nonces {
  readonly #clock: Clock;
  readonly #key = randomBytes(32);
  /** Maps each used nonce to its expiry time, in order of use. */
  readonly #used = new Map<string, number>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  issue(): string {
    const text = `${Math.round(this.#clock.now() + NONCE_TTL_MS)}.${randomBytes(12).toString('hex')}`;
    return `${text}.${this.#mac(text)}`;
  }

  /** Whether a nonce was issued by this agent, has not expired and has not been used. */
  isValid(nonce: string): boolean {
    const text = nonce.slice(0, nonce.lastIndexOf('.'));
    const expected = Buffer.from(`${text}.${this.#mac(text)}`);
    const actual = Buffer.from(nonce);
    const isOwn = actual.length === expected.length && timingSafeEqual(actual, expected);
    return isOwn && Number.parseInt(text, 10) > this.#clock.now() && !this.#used.has(nonce);
  }

  /** Marks a nonce as used. Returns false, which rejects it, if too many were used within the last minute. */
  use(nonce: string): boolean {
    const now = this.#clock.now();
    for (const [used, endsAt] of this.#used) {
      if (endsAt > now) break;
      this.#used.delete(used);
    }
    if (this.#used.size >= USED_MAX) return false;
    this.#used.set(nonce, now + NONCE_TTL_MS);
    return true;
  }

  #mac(text: string): string {
    return createHmac('sha256', this.#key).update(text).digest('hex').slice(0, 32);
  }
}
