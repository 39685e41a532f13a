/** Sign-in through an OpenID Connect provider, using the authorization code flow with PKCE. */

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
import { ServiceFailure } from '../services/api.ts';

/**
 * The state of a sign-in. The browser stores it in a signed cookie, because the callback may reach another web server.
 */
export interface SignInState {
  readonly verifier: string;
  readonly state: string;
  readonly nonce: string;
}

export interface ProviderOptions {
  /** The provider's address, such as `https://accounts.example.org`. */
  readonly issuer: string;
  readonly clientId: string;
  readonly clientSecret: string;
  /** The public URL of this site. */
  readonly site: string;
}

export class Provider {
  readonly name: string;
  readonly #options: ProviderOptions;
  readonly #callbackUrl: URL;

  constructor(options: ProviderOptions) {
    this.#options = options;
    this.name = new URL(options.issuer).host;
    this.#callbackUrl = new URL('/sign-in/back', options.site);
  }

  /** Runs discovery every time, so that sign-in recovers after a provider outage. */
  #discover(): Promise<Configuration> {
    const { issuer, clientId, clientSecret } = this.#options;
    const isLocal = new URL(issuer).protocol === 'http:';
    const execute = isLocal ? [allowInsecureRequests] : [];
    return discovery(new URL(issuer), clientId, clientSecret, undefined, { execute });
  }

  async beginSignIn(): Promise<{ readonly redirectTo: string; readonly signInState: SignInState }> {
    const signInState = { verifier: randomPKCECodeVerifier(), state: randomState(), nonce: randomNonce() };
    const url = buildAuthorizationUrl(await this.#mapErrors(this.#discover()), {
      redirect_uri: this.#callbackUrl.href,
      scope: 'openid profile',
      code_challenge: await calculatePKCECodeChallenge(signInState.verifier),
      code_challenge_method: 'S256',
      state: signInState.state,
      nonce: signInState.nonce,
    });
    return { redirectTo: url.href, signInState };
  }

  /** Handles the callback. Returns the user's identity and the name that the provider suggests. */
  async completeSignIn(
    query: URLSearchParams,
    signInState: SignInState,
  ): Promise<{ readonly identity: string; readonly name: string }> {
    const url = new URL(`?${query}`, this.#callbackUrl);
    const checks = {
      pkceCodeVerifier: signInState.verifier,
      expectedState: signInState.state,
      expectedNonce: signInState.nonce,
    };
    const config = await this.#mapErrors(this.#discover());
    const claims = (await this.#mapErrors(authorizationCodeGrant(config, url, checks))).claims();
    if (claims === undefined)
      throw new ServiceFailure('UNAUTHENTICATED', `${this.name} did not return an ID token.`);
    const { iss, sub, preferred_username: name = '' } = claims;
    return { identity: `${iss} ${sub}`, name: String(name) };
  }

  async #mapErrors<Result>(pending: Promise<Result>): Promise<Result> {
    try {
      return await pending;
    } catch (error) {
      process.stderr.write(`${this.name}: ${error}\n`);
      throw new ServiceFailure('UNAUTHENTICATED', `Signing in with ${this.name} failed. Please try again.`);
    }
  }
}
