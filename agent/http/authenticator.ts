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

const ATTEMPTS_PER_SECOND = 20;
const ATTEMPTS_BURST = 60;
/** The number of addresses with a rate limit bucket. Beyond it, the oldest bucket is evicted. */
const ADDRESSES_MAX = 1_000;

const digest = (text: string): Buffer => createHash('sha256').update(text).digest();

export class Authenticator {
  readonly #token: string | null;
  readonly #retiringToken: () => string | null;
  readonly #nonces: Nonces;
  /** Attempts are limited per address, so that a client guessing tokens cannot stop others from clearing a fault. */
  readonly #buckets = new Map<string, { readonly attemptsLeft: number; readonly at: number }>();
  readonly #clock: Clock;

  /** If `token` is null, all mutating requests are refused. `retiringToken` gives one that is valid too. */
  constructor(token: string | null, clock: Clock, retiringToken = (): string | null => null) {
    this.#retiringToken = retiringToken;
    this.#clock = clock;
    this.#token = token;
    this.#nonces = new Nonces(clock);
  }

  /** Throws unless the client knows the token. Failed attempts count towards the rate limit too. */
  async authenticate(request: Request): Promise<void> {
    const { headers, remoteAddress } = request;
    const token = this.#token;
    if (token === null) {
      throw unauthorized('no-token', 'This agent was started without --token-file: nothing can be changed');
    }
    const authorization = headers.authorization ?? '';
    const bearer = /^Bearer +(\S+)$/i.exec(authorization)?.[1];
    const proof = /^Bramble +nonce="([^"]*)", *proof="([0-9a-f]*)"$/i.exec(authorization);
    if (bearer === undefined && proof === null) {
      const message =
        'Changes need the header "authorization: Bearer TOKEN", or a proof of the token as the bramble program sends it';
      throw unauthorized('token-required', message, this.#nonces.issue());
    }
    if (!this.#takeAttempt(remoteAddress))
      throw tooMany(`More than ${ATTEMPTS_PER_SECOND} changes per second; retry later`);
    const tokens = [token, this.#retiringToken() ?? token];
    const isValid =
      proof === null
        ? tokens.some((each) => timingSafeEqual(digest(bearer ?? ''), digest(each)))
        : await this.#verifyProof(request, { tokens, nonce: proof[1] ?? '', proof: proof[2] ?? '' });
    if (isValid) return;
    throw unauthorized(
      'wrong-token',
      'The token is not the one in this agent’s --token-file',
      this.#nonces.issue(),
    );
  }

  async #verifyProof(
    { method, target, bytes }: Request,
    {
      tokens,
      nonce,
      proof,
    }: { readonly tokens: readonly string[]; readonly nonce: string; readonly proof: string },
  ): Promise<boolean> {
    const body = await bytes();
    if (!this.#nonces.isValid(nonce)) {
      const message = 'This proof was used before, or is more than a minute old; retry with a new nonce';
      throw unauthorized('stale-proof', message, this.#nonces.issue());
    }
    const proves = (token: string): boolean => {
      const hmac = createHmac('sha256', token)
        .update(signedHead(nonce, method, target))
        .update(body);
      return timingSafeEqual(digest(proof.toLowerCase()), digest(hmac.digest('hex')));
    };
    if (!tokens.some(proves)) return false;
    if (!this.#nonces.use(nonce)) throw tooMany('Too many changes within a minute; retry later');
    return true;
  }

  #takeAttempt(remoteAddress: string): boolean {
    const now = this.#clock.now();
    const bucket = this.#buckets.get(remoteAddress) ?? { attemptsLeft: ATTEMPTS_BURST, at: now };
    const attemptsLeft = Math.min(
      ATTEMPTS_BURST,
      bucket.attemptsLeft + ((now - bucket.at) / 1_000) * ATTEMPTS_PER_SECOND,
    );
    this.#buckets.set(remoteAddress, {
      attemptsLeft: attemptsLeft < 1 ? attemptsLeft : attemptsLeft - 1,
      at: now,
    });
    const [oldestAddress] = this.#buckets.keys();
    if (this.#buckets.size > ADDRESSES_MAX && oldestAddress !== undefined)
      this.#buckets.delete(oldestAddress);
    return attemptsLeft >= 1;
  }
}

function tooMany(message: string): ApiProblem {
  return new ApiProblem(429, 'too-many-requests', message, { 'retry-after': '1' });
}
