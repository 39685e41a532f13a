/**
 * Where the recipes store their state. Clients in other languages use the same lock names, keys and JSON values, so
 * these are a stored format (docs/internals/recipes.md).
 */

import { UsageError } from '../../base/errors.ts';
import { NAME_BYTES_MAX } from '../../base/limits.ts';
import type { KvEntry } from '../../wire/client-messages.ts';
import { checkLockName } from '../options/arguments.ts';

export const INTERNAL_PREFIX = '_bramble/';
export const ELECTIONS_PREFIX = '_bramble/elections/';
export const SERVICES_PREFIX = '_bramble/services/';
export const CONSUMERS_PREFIX = '_bramble/consumers/';
export const JOBS_PREFIX = '_bramble/jobs/';

/** Validates the name of a recipe, and returns the name of its lock. */
export function lockName(name: string, action: string, { prefix = '', suffix = '' } = {}): string {
  checkLockName(name, action);
  const lock = prefix + name + suffix;
  if (lock.length <= NAME_BYTES_MAX) return lock;
  throw new UsageError(
    `${action}: the name is too long; its lock "${lock}" would have more than ${NAME_BYTES_MAX} characters`,
    'bad-name',
  );
}

/** For each required field, its allowed types. */
export type Shape = Readonly<Record<string, 'string' | 'number' | 'boolean' | 'object' | 'number|null'>>;

export function hasShape(value: unknown, shape: Shape): boolean {
  if (typeof value !== 'object' || value === null) return false;
  return Object.entries(shape).every(([field, types]) => {
    const actual = (value as Record<string, unknown>)[field];
    return types.split('|').includes(actual === null ? 'null' : typeof actual);
  });
}

/** Parses a key's JSON value. Returns null if it does not match `shape`, since any client may write to any key. */
export function parseValue<T>({ value }: Pick<KvEntry, 'value'>, shape: Shape): T | null {
  try {
    const parsed: unknown = JSON.parse(value);
    return hasShape(parsed, shape) ? (parsed as T) : null;
  } catch {
    return null;
  }
}

export function unexpectedValueError({ key }: KvEntry, action: string): UsageError {
  return new UsageError(`${action}: key "${key}" has a value that no recipe wrote; delete it`, 'bad-value');
}
