/**
 * Authenticates and rate-limits mutating requests. A client presents the agent token or an HMAC proof of it, and each
 * address has a token bucket of attempts.
 */

import { createHash, createHmac, timingSafeEqual } from 'node:crypto';
import type { Clock } from 'bramble';
import { Nonces } from './nonces.ts';
import { ApiProblem, unauthorized } from './problem.ts';
import { signedHead } from './proof.ts';
import type { Request } from './server.ts';

const TRIES_PER_SECOND = 20;
const TRIES_AT_ONCE = 60;
/** The number of addresses with a rate limit bucket. Beyond it, the oldest bucket is evicted. */
const ADDRESSES_MAX = 1_000;

const digest = (text: string): Buffer => createHash('sha256').update(text).digest();

export class Gate {
  readonly #token: string | null;
  readonly #nonces: Nonces;
  /** Attempts are limited per address, so that a client guessing tokens cannot stop others from clearing a fault. */
  readonly #tries = new Map<string, { readonly left: number; readonly at: number }>();
  readonly #clock: Clock;

  /** If `token` is null, all mutating requests are refused. */
  constructor(token: string | null, clock: Clock) {
    this.#clock = clock;
    this.#token = token;
    this.#nonces = new Nonces(clock);
  }

  /** Throws unless the client knows the token. Failed attempts count towards the rate limit too. */
  async pass(request: Request): Promise<void> {
    const { headers, from } = request;
    const token = this.#token;
    if (token === null) {
      throw unauthorized('no-token', 'This agent was started without --token-file: nothing can be changed');
    }
    const given = headers.authorization ?? '';
    const bearer = /^Bearer +(\S+)$/i.exec(given)?.[1];
    const proof = /^Bramble +nonce="([^"]*)", *proof="([0-9a-f]*)"$/i.exec(given);
    if (bearer === undefined && proof === null) {
      const words =
        'Changes need the header "authorization: Bearer TOKEN", or a proof of the token as the bramble program sends it';
      throw unauthorized('token-required', words, this.#nonces.make());
    }
    if (!this.#mayTry(from)) throw tooMany(`More than ${TRIES_PER_SECOND} changes per second; retry later`);
    const isRight =
      proof === null
        ? timingSafeEqual(digest(bearer ?? ''), digest(token))
        : await this.#proves(request, { token, nonce: proof[1] ?? '', proof: proof[2] ?? '' });
    if (isRight) return;
    throw unauthorized(
      'wrong-token',
      'The token is not the one in this agent’s --token-file',
      this.#nonces.make(),
    );
  }

  /** Whether a request carries the correct bearer token, even if its route needs none. */
  async knowsToken(request: Request): Promise<boolean> {
    if (!/^Bearer /i.test(request.headers.authorization ?? '')) return false;
    return this.pass(request).then(
      () => true,
      () => false,
    );
  }

  async #proves(
    { method, target, bytes }: Request,
    { token, nonce, proof }: { readonly token: string; readonly nonce: string; readonly proof: string },
  ): Promise<boolean> {
    const body = await bytes();
    if (!this.#nonces.isGood(nonce)) {
      const words = 'This proof was used before, or is more than a minute old; retry with a new nonce';
      throw unauthorized('stale-proof', words, this.#nonces.make());
    }
    const hmac = createHmac('sha256', token)
      .update(signedHead(nonce, method, target))
      .update(body);
    if (!timingSafeEqual(digest(proof.toLowerCase()), digest(hmac.digest('hex')))) return false;
    if (!this.#nonces.use(nonce)) throw tooMany('Too many changes within a minute; retry later');
    return true;
  }

  #mayTry(from: string): boolean {
    const now = this.#clock.now();
    const known = this.#tries.get(from) ?? { left: TRIES_AT_ONCE, at: now };
    const left = Math.min(TRIES_AT_ONCE, known.left + ((now - known.at) / 1_000) * TRIES_PER_SECOND);
    this.#tries.set(from, { left: left < 1 ? left : left - 1, at: now });
    const [first] = this.#tries.keys();
    if (this.#tries.size > ADDRESSES_MAX && first !== undefined) this.#tries.delete(first);
    return left >= 1;
  }
}

function tooMany(words: string): ApiProblem {
  return new ApiProblem(429, 'too-many-requests', words, { 'retry-after': '1' });
}
