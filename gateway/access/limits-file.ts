/**
 * The file with the limits of API tokens. It lies beside the token file.
 *
 *   { "sensor": { "keys": 1000, "logs": 5, "leases": 10, "ttl": "1m", "requestsPerSecond": 50 } }
 */

import { quoteExcerpt } from '../../core/base/excerpt.ts';
import { TTL_DEFAULT_MS } from '../../core/base/limits.ts';
import { readUserBytes, readUserJson, type Warn } from '../../core/node/user-file.ts';
import { parseDuration } from '../../host/parsing/durations.ts';
import { badConfiguration } from '../../host/process/exit.ts';

export const TABLES = ['keys', 'logs', 'leases'] as const;
export type Table = (typeof TABLES)[number];

/** An absent field means no limit. `ttl` is a duration with its unit. */
export type Limits = { readonly [field in Table | 'requestsPerSecond']?: number } & { readonly ttl?: string };

export const limitsPathOf = (tokensPath: string): string =>
  `${tokensPath.replace(/\.json$/, '')}.limits.json`;

const isObject = (json: unknown): json is object =>
  typeof json === 'object' && json !== null && !Array.isArray(json);

/** Returns what the value of a limit must be, or null if it is valid. */
export function requirementOf(field: string, value: unknown): string | null {
  if (field === 'ttl') {
    // A request without a TTL gets the default, and must not be refused.
    const isValid = typeof value === 'string' && (parseDuration(value) ?? 0) >= TTL_DEFAULT_MS;
    return isValid ? null : `a time of at least ${TTL_DEFAULT_MS / 1_000}s, such as "1m"`;
  }
  const least = field === 'requestsPerSecond' ? 1 : 0;
  return Number.isSafeInteger(value) && (value as number) >= least ? null : `an integer of at least ${least}`;
}

function problemWith(limits: unknown): string | null {
  if (!isObject(limits)) return 'must be an object, such as {"keys": 1000}';
  const known = [...TABLES, 'ttl', 'requestsPerSecond'];
  for (const [field, value] of Object.entries(limits)) {
    if (!known.includes(field))
      return `have an unknown field ${quoteExcerpt(field)}; known are ${known.join(', ')}`;
    const requirement = requirementOf(field, value);
    if (requirement !== null) return `have "${field}": ${quoteExcerpt(value)}, which must be ${requirement}`;
  }
  return null;
}

/** Returns the limits by the token's name; none if the file does not exist. Pass `bytes` if it has been read. */
export function readLimits(path: string, bytes?: Buffer): ReadonlyMap<string, Limits> {
  let json: unknown;
  try {
    json = readUserJson(path, undefined, bytes ?? readUserBytes(path));
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return new Map();
    throw badConfiguration(`Cannot read the limits in ${path}: ${(error as Error).message}`);
  }
  if (!isObject(json)) throw badConfiguration(`The limits in ${path} must be one JSON object, by token name`);
  for (const [name, limits] of Object.entries(json)) {
    const problem = problemWith(limits);
    if (problem !== null) throw badConfiguration(`The limits of ${quoteExcerpt(name)} in ${path} ${problem}`);
  }
  return new Map(Object.entries(json));
}

/** A misspelt name would leave its token without limits. */
export function warnOfUnknownNames(
  path: string,
  limits: ReadonlyMap<string, Limits>,
  tokens: readonly { readonly name: string }[],
  warn: Warn,
): void {
  const names = new Set(tokens.map(({ name }) => name));
  for (const name of limits.keys())
    if (!names.has(name)) warn(`${path} has limits for ${quoteExcerpt(name)}, but no token has that name`);
}
