/**
 * The API token file, which defines each token's rights and name prefixes.
 *
 *   { "thermostat": { "token": "…", "may": ["read", "write"], "prefixes": ["home/", "home-"] } }
 *
 * Prefixes apply to the names of keys, logs and locks. Without `prefixes`, a token covers all names. `may` defaults to
 * read and write.
 *
 * During a rotation, FILE.retiring has the former tokens in the same format. Each works as the present token of its name, so
 * it keeps its limits and idempotency keys, and ends when that name is revoked.
 */

import { hash } from 'node:crypto';
import { existsSync, statSync } from 'node:fs';
import type { Logger } from 'bramble';
import { openToOthers } from '../../core/node/keys-file.ts';
import { readUserBytes, readUserJson, type Warn } from '../../core/node/user-file.ts';
import { retiringPathOf } from '../../host/installation/paths.ts';
import { badConfiguration } from '../../host/process/exit.ts';
import { ReloadedFile } from './reloaded-file.ts';

export const RIGHTS = ['read', 'write', 'administer'] as const;
export type Right = (typeof RIGHTS)[number];

export const DEFAULT_RIGHTS: readonly Right[] = ['read', 'write'];

export interface Principal {
  readonly name: string;
  /** Whether the client presented a known API token. False for the anonymous principal. */
  readonly isAuthenticated: boolean;
  /** The principal's rights. */
  readonly may: readonly Right[];
  /** The name prefixes that the principal is limited to, or null for all names. */
  readonly prefixes: readonly string[] | null;
}

/** The principal of a request that needs no API token. */
export const ANONYMOUS: Principal = { name: 'anybody', isAuthenticated: false, may: RIGHTS, prefixes: null };

/** A client could guess a shorter token. */
const TOKEN_CHARACTERS_MIN = 16;

export interface TokenEntry {
  readonly token: string;
  readonly may?: readonly Right[];
  readonly prefixes?: readonly string[];
}

/** Tokens are looked up by digest, which prevents timing attacks. */
const digest = (token: string): string => hash('sha256', token);

function problemWith(entry: Partial<TokenEntry> | null): string | null {
  if (typeof entry !== 'object' || entry === null) return 'must be an object with "token"';
  const { token, may, prefixes, ...others } = entry;
  const [unknownField] = Object.keys(others);
  if (unknownField !== undefined)
    return `has an unknown field "${unknownField}"; known are token, may and prefixes`;
  if (typeof token !== 'string' || token.length < TOKEN_CHARACTERS_MIN || /[^\x21-\x7e]/.test(token)) {
    return `needs a "token" of at least ${TOKEN_CHARACTERS_MIN} visible ASCII characters`;
  }
  if (may !== undefined && !(Array.isArray(may) && may.every((right) => RIGHTS.includes(right)))) {
    return `has "may", which must be a list of ${RIGHTS.join(', ')}`;
  }
  const arePrefixesValid =
    Array.isArray(prefixes) && prefixes.length > 0 && prefixes.every((item) => typeof item === 'string');
  if (prefixes !== undefined && !arePrefixesValid) return 'has "prefixes", which must be a list of strings';
  return null;
}

export function readTokensFile(path: string, subject = 'tokens'): Buffer {
  try {
    return readUserBytes(path);
  } catch (error) {
    throw badConfiguration(`Cannot read the ${subject} in ${path}: ${(error as Error).message}`);
  }
}

/** Returns the entries by name. Throws if `bytes` is not a valid token file. */
export function parseEntries(bytes: Buffer, path: string, warn: Warn): Map<string, TokenEntry> {
  let json: unknown;
  try {
    json = readUserJson(path, warn, bytes);
  } catch (error) {
    throw badConfiguration(`Cannot read the tokens in ${path}: ${(error as Error).message}`);
  }
  if (typeof json !== 'object' || json === null || Array.isArray(json)) {
    throw badConfiguration(`The tokens in ${path} must be one JSON object, by name`);
  }
  for (const [name, value] of Object.entries(json)) {
    const entryProblem = problemWith(value);
    if (entryProblem !== null) throw badConfiguration(`The token "${name}" in ${path} ${entryProblem}`);
  }
  return new Map(Object.entries(json));
}

/** Returns the principals by token digest. The file may be empty after its last token was revoked. */
export function parseTokens(
  bytes: Buffer,
  path: string,
  warn: Warn = () => {},
): ReadonlyMap<string, Principal> {
  const principals = new Map<string, Principal>();
  for (const [name, entry] of parseEntries(bytes, path, warn)) {
    const { token, may = DEFAULT_RIGHTS, prefixes = null } = entry;
    const id = digest(token);
    const duplicate = principals.get(id);
    if (duplicate !== undefined) {
      throw badConfiguration(`The tokens "${duplicate.name}" and "${name}" in ${path} are the same`);
    }
    principals.set(id, { name, isAuthenticated: true, may, prefixes });
  }
  return principals;
}

function withRetiring(
  principals: ReadonlyMap<string, Principal>,
  path: string,
): ReadonlyMap<string, Principal> {
  if (!existsSync(path)) return principals;
  const byName = new Map(principals.values().map((principal) => [principal.name, principal]));
  const retiring = [...parseTokens(readTokensFile(path), path)].flatMap(([id, { name }]) => {
    const principal = byName.get(name);
    return principal === undefined ? [] : [[id, principal] as const];
  });
  return new Map([...retiring, ...principals]);
}

export class Tokens extends ReloadedFile<ReadonlyMap<string, Principal>> {
  /** Throws a CommandError if the file cannot be used. */
  constructor(path: string, logger: Logger) {
    const warn: Warn = (warning) => logger.log('warn', warning);
    const retiringPath = retiringPathOf(path);
    const read = () => {
      const principals = parseTokens(readTokensFile(path), path, warn);
      if (principals.size === 0) warn(`${path} has no tokens, so every client is refused`);
      return withRetiring(principals, retiringPath);
    };
    super(path, 'tokens', logger, read, [retiringPath]);
    const warning = openToOthers('file of tokens', path, statSync(path).mode);
    if (warning !== null) warn(warning);
  }

  /** Returns the token's principal, or null if the token is unknown. */
  find(token: string): Principal | null {
    return this.content.get(digest(token)) ?? null;
  }
}
