/** Signing in by an OpenID Connect provider: the authorization code flow with PKCE. */

import {
  allowInsecureRequests,
  authorizationCodeGrant,
  buildAuthorizationUrl,
  type Configuration,
  calculatePKCECodeChallenge,
  discovery,
  randomNonce,
  randomPKCECodeVerifier,
  randomState,
} from 'openid-client';
import { Refusal } from '../services/api.ts';

/** What the browser keeps, signed, until it comes back: perhaps to another web server. */
export interface Way {
  readonly verifier: string;
  readonly state: string;
  readonly nonce: string;
}

export interface ProviderOptions {
  /** The provider's address, such as `https://accounts.example.org`. */
  readonly issuer: string;
  readonly clientId: string;
  readonly clientSecret: string;
  /** The address under which browsers find this site. */
  readonly site: string;
}

export class Provider {
  readonly name: string;
  readonly #options: ProviderOptions;
  readonly #back: URL;

  constructor(options: ProviderOptions) {
    this.#options = options;
    this.name = new URL(options.issuer).host;
    this.#back = new URL('/sign-in/back', options.site);
  }

  /** Asks each time, so that a provider that was away once is found again. */
  #discover(): Promise<Configuration> {
    const { issuer, clientId, clientSecret } = this.#options;
    const isLocal = new URL(issuer).protocol === 'http:';
    const execute = isLocal ? [allowInsecureRequests] : [];
    return discovery(new URL(issuer), clientId, clientSecret, undefined, { execute });
  }

  async leave(): Promise<{ readonly to: string; readonly way: Way }> {
    const way = { verifier: randomPKCECodeVerifier(), state: randomState(), nonce: randomNonce() };
    const url = buildAuthorizationUrl(await this.#reached(this.#discover()), {
      redirect_uri: this.#back.href,
      scope: 'openid profile',
      code_challenge: await calculatePKCECodeChallenge(way.verifier),
      code_challenge_method: 'S256',
      state: way.state,
      nonce: way.nonce,
    });
    return { to: url.href, way };
  }

  /** Returns the identity of the person who came back, and the name that the provider suggests. */
  async return(
    query: URLSearchParams,
    way: Way,
  ): Promise<{ readonly identity: string; readonly name: string }> {
    const url = new URL(`?${query}`, this.#back);
    const checks = { pkceCodeVerifier: way.verifier, expectedState: way.state, expectedNonce: way.nonce };
    const config = await this.#reached(this.#discover());
    const claims = (await this.#reached(authorizationCodeGrant(config, url, checks))).claims();
    if (claims === undefined) throw new Refusal('UNAUTHENTICATED', `${this.name} did not say who you are.`);
    const { iss, sub, preferred_username: name = '' } = claims;
    return { identity: `${iss} ${sub}`, name: String(name) };
  }

  async #reached<Result>(asked: Promise<Result>): Promise<Result> {
    try {
      return await asked;
    } catch (error) {
      process.stderr.write(`${this.name}: ${error}\n`);
      throw new Refusal('UNAUTHENTICATED', `The sign-in by ${this.name} did not work. Please try again.`);
    }
  }
}
