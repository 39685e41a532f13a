/**
 * Decides who may send a request, before anything of it is done.
 *
 * Invariants:
 * - A web page of another origin is refused, with and without a token. Browsers say where a request comes from.
 * - Where no token is needed, the gateway answers only to names that are its own. Otherwise a page could make its own
 *   name lead here (DNS rebinding), and would be of the same origin.
 */

import { type OwnReason, problem } from './problem.ts';
import type { Request } from './server.ts';
import { ANYBODY, type Holder, type Right, type Tokens } from './tokens.ts';

export interface AccessOptions {
  /** Null: no token is needed. */
  readonly tokens: Pick<Tokens, 'find'> | null;
  /** Whether a `Host` header means this gateway. */
  readonly isOwnName: (host: string) => boolean;
}

type Head = Pick<Request, 'headers' | 'host'>;

export class Access {
  readonly #options: AccessOptions;

  constructor(options: AccessOptions) {
    this.#options = options;
  }

  /** Returns who sends the request, or throws a Problem. `right`: null for what any client may see. */
  admit(head: Head, right: Right | null): Holder {
    refuseForeignPages(head);
    const { tokens, isOwnName } = this.#options;
    if (tokens === null) {
      if (head.host !== null && !isOwnName(head.host)) throw otherHost(head.host);
      return ANYBODY;
    }
    if (right === null) return ANYBODY;
    const holder = this.#holderOf(head, tokens);
    checkRight(holder, right);
    return holder;
  }

  #holderOf({ headers }: Head, tokens: Pick<Tokens, 'find'>): Holder {
    const given = headers.authorization ?? '';
    const token = /^Bearer +(\S+) *$/i.exec(given)?.[1] ?? passwordOf(given);
    if (token === null) throw unauthorized('token-missing', 'Send the header "Authorization: Bearer TOKEN"');
    const holder = tokens.find(token);
    if (holder === null) throw unauthorized('token-unknown', 'This gateway does not know the token');
    return holder;
  }
}

/** Programs that know only names and passwords send the token as the password. */
function passwordOf(authorization: string): string | null {
  const basic = /^Basic +(\S+) *$/i.exec(authorization)?.[1];
  if (basic === undefined) return null;
  const text = Buffer.from(basic, 'base64').toString('utf8');
  return text.slice(text.indexOf(':') + 1);
}

const unauthorized = (reason: OwnReason, detail: string) =>
  problem(reason, detail, { 'www-authenticate': 'Bearer' });

function refuseForeignPages({ headers, host }: Head): void {
  const { origin } = headers;
  const site = headers['sec-fetch-site'];
  const isForeign =
    origin === undefined
      ? site !== undefined && site !== 'same-origin' && site !== 'none'
      : hostOfOrigin(origin) !== host?.toLowerCase();
  if (isForeign) {
    const from = origin === undefined ? 'another site' : JSON.stringify(origin.slice(0, 200));
    throw problem('foreign-origin', `A web page of ${from} may neither read nor write here`);
  }
}

/** The host and port of an origin, as a `Host` header has them; null for `null` and the like. */
function hostOfOrigin(origin: string): string | null {
  return /^https?:\/\/([^/]+)$/i.exec(origin)?.[1]?.toLowerCase() ?? null;
}

function otherHost(host: string): ReturnType<typeof problem> {
  const name = JSON.stringify(host.slice(0, 200));
  const words = `This gateway does not answer to the name ${name}; use its address, or start it with --host-names`;
  return problem('other-host', words);
}

/** Throws unless the holder has a right. `why` ends the message where the route alone does not explain it. */
export function checkRight({ name, may }: Holder, right: Right, why = ''): void {
  if (may.includes(right)) return;
  throw problem('not-allowed', `The token "${name}" may ${may.join(' and ')}, not ${right}${why}`);
}

/** Throws unless the holder reaches a name, or every name that begins with it. */
export function checkReach({ name: who, prefixes }: Holder, name: string): void {
  if (reaches({ prefixes }, name)) return;
  const under = (prefixes ?? []).map((prefix) => JSON.stringify(prefix)).join(' and ');
  throw problem(
    'not-allowed',
    `The token "${who}" reaches names under ${under}, not ${JSON.stringify(name)}`,
  );
}

export function reaches({ prefixes }: Pick<Holder, 'prefixes'>, name: string): boolean {
  return prefixes === null || prefixes.some((prefix) => name.startsWith(prefix));
}
