/**
 * Authenticates and authorizes a request before it is processed.
 *
 * Invariants:
 * - Requests from a disallowed origin are refused, with or without an API token (origins.ts).
 * - If no API token is required, the gateway accepts only its own host names. Otherwise a page could point its own name
 *   at the gateway (DNS rebinding) and pass as same-origin.
 */

import type { Actor } from '../../core/base/audit.ts';
import { FORWARDED_BY_AGENT } from '../../http/forwarded.ts';
import type { Request } from '../http/messages.ts';
import { type GatewayReason, type Problem, problem } from '../http/problem.ts';
import { Origins } from './origins.ts';
import { ANONYMOUS, type Principal, type Right, type Tokens } from './tokens.ts';

export interface AccessOptions {
  /** Null if no token file is configured, in which case every client is admitted. */
  readonly tokens: Pick<Tokens, 'find'> | null;
  /** Whether clients without a known API token are admitted although there are `tokens`. */
  readonly isOpen?: boolean;
  /** Whether a `Host` header refers to this gateway. */
  readonly isOwnName: (host: string) => boolean;
  readonly allowedOrigins?: readonly string[];
}

type RequestHead = Pick<Request, 'headers' | 'host'>;

export class Access {
  readonly #options: AccessOptions;
  readonly origins: Origins;

  constructor(options: AccessOptions) {
    const { tokens, isOpen, isOwnName, allowedOrigins = [] } = options;
    this.#options = options;
    this.origins = new Origins(allowedOrigins, tokens === null || isOpen ? isOwnName : () => true);
  }

  /** Returns the request's principal, or throws a Problem. `right` is null for public routes. */
  admit(head: RequestHead, right: Right | null): Principal {
    this.origins.check(head);
    const { tokens, isOpen = tokens === null, isOwnName } = this.#options;
    if (isOpen && head.host !== null && !isOwnName(head.host)) throw unknownHostProblem(head.host);
    if (tokens === null || right === null) return ANONYMOUS;
    const authorization = head.headers.authorization ?? '';
    const principal =
      isOpen && head.headers.forwarded !== FORWARDED_BY_AGENT
        ? (tokens.find(bearerOf(authorization) ?? passwordOf(authorization) ?? '') ?? ANONYMOUS)
        : authenticate(authorization, tokens);
    checkRight(principal, right);
    return principal;
  }

  /** Who sent a request, for audit lines. `client` is null unless the request has a known API token. */
  actorOf({ headers, peer }: Pick<Request, 'headers' | 'peer'>): Actor {
    const { authorization = '' } = headers;
    const principal = this.#options.tokens?.find(bearerOf(authorization) ?? passwordOf(authorization) ?? '');
    return {
      client: principal?.name ?? null,
      address: peer,
      forwardedFor: headers['x-forwarded-for']?.toString(),
    };
  }
}

const bearerOf = (authorization: string): string | undefined => /^Bearer +(\S+) *$/i.exec(authorization)?.[1];

function authenticate(authorization: string, tokens: Pick<Tokens, 'find'>): Principal {
  const bearer = bearerOf(authorization);
  const token = bearer ?? passwordOf(authorization);
  if (token === null) {
    const detail = 'Send the header "Authorization: Bearer TOKEN", or the API token as the password';
    throw unauthorized('token-missing', detail, CHALLENGES);
  }
  const principal = tokens.find(token);
  if (principal !== null) return principal;
  // A browser would respond to the Basic challenge with a login dialog, over the page that sent a bearer token.
  const challenges = bearer === undefined ? CHALLENGES : [`${BEARER}, error="invalid_token"`];
  throw unauthorized('token-unknown', 'This gateway does not know the API token', challenges);
}

/** Clients that support only Basic authentication send the API token as the password. */
function passwordOf(authorization: string): string | null {
  const basic = /^Basic +(\S+) *$/i.exec(authorization)?.[1];
  if (basic === undefined) return null;
  const text = Buffer.from(basic, 'base64').toString('utf8');
  return text.slice(text.indexOf(':') + 1);
}

const BEARER = 'Bearer realm="bramble"';
/**
 * One WWW-Authenticate header each, and Basic first: some clients read only one challenge of a header, or only the
 * first header.
 */
const CHALLENGES = ['Basic realm="bramble", charset="UTF-8"', BEARER];

const unauthorized = (reason: GatewayReason, detail: string, challenges: string[]): Problem =>
  problem(reason, detail, { 'www-authenticate': challenges });

function unknownHostProblem(host: string): Problem {
  const name = JSON.stringify(host.slice(0, 200));
  const detail = `This gateway does not accept the host name ${name}; use its address, or start it with --host-names`;
  return problem('other-host', detail);
}

/** Throws unless the principal has the right. `why` is appended to the error message, to say what needs the right. */
export function checkRight({ name, may }: Principal, right: Right, why = ''): void {
  if (may.includes(right)) return;
  throw problem(
    'not-allowed',
    `The token "${name}" may ${may.join(' and ') || 'do nothing'}, not ${right}${why}`,
  );
}

/** The folders below `_bramble/` in which a token may write the keys of its own recipes. */
export const RECIPE_KINDS = ['elections', 'services', 'consumers', 'jobs', 'queues', 'imports'];

/**
 * Matches a key that a recipe stores. The group captures the name that decides the key's scope: the recipe's name, or the
 * log of a consumer, a queue or an import (docs/internals/recipes.md).
 */
const RECIPE_KEY = new RegExp(`^_bramble/(?:${RECIPE_KINDS.join('|')})/([^@]+)`);

/** What a scope check is about: a log or lock (`name`), or a key. */
export type NameKind = 'name' | 'key';

/**
 * Throws unless a name, or every name with that prefix, is in the principal's scope. A principal that may use a
 * recipe's name may also use the recipe's keys under `_bramble/`, but not a lock with the name of such a key.
 */
export function checkScope(
  { name: tokenName, prefixes }: Principal,
  name: string,
  kind: NameKind = 'name',
): void {
  const recipe = kind === 'key' ? RECIPE_KEY.exec(name)?.[1] : undefined;
  if (isInScope({ prefixes }, name) || (recipe !== undefined && isInScope({ prefixes }, recipe))) return;
  const allowed = (prefixes ?? []).map((prefix) => JSON.stringify(prefix)).join(' and ');
  throw problem(
    'not-allowed',
    `The token "${tokenName}" is limited to the prefixes ${allowed}, which exclude ${JSON.stringify(name)}`,
  );
}

export function isInScope({ prefixes }: Pick<Principal, 'prefixes'>, name: string): boolean {
  return prefixes === null || prefixes.some((prefix) => name.startsWith(prefix));
}
