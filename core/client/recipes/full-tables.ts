/**
 * Lets a recipe that has run before continue when other programs have filled the table of keys or of values. It then
 * needs no new key and no additional byte: it omits its ephemeral key, and keeps its stored state at the same size.
 */

import { utf8Bytes } from '../../base/bytes.ts';
import type { RefusedError } from '../../base/errors.ts';
import { FULL_TABLE_CODE, type Logger, sleep } from '../../base/ports.ts';
import type { LockHandle } from '../options/lock-handle.ts';
import type { Write } from '../options/types.ts';
import { isRefusal } from '../request/outcome.ts';
import { type Primitives, type WriteContext, writeWithRetry } from './steps.ts';

type Put = Extract<Write, { put: string }>;

/** Each refused attempt costs an entry in the Raft log. */
const PUBLISH_RETRY_MS = 2_000;

export const isTableFull = (error: unknown): error is RefusedError =>
  isRefusal(error, 'too-many-keys', 'values-full');

/** Returns a function that warns at its first call. `consequence` is a clause such as `job "a" runs without …`. */
export function fullTableWarning(logger: Logger, consequence: string): (error: RefusedError) => void {
  let hasWarned = false;
  return ({ reason }) => {
    const table = reason === 'values-full' ? 'values' : 'keys';
    const message = `The table of ${table} is full, so ${consequence}; bramble doctor names the prefix that fills it`;
    if (!hasWarned) logger.log('warn', message, { code: FULL_TABLE_CODE });
    hasWarned = true;
  };
}

export interface Fallback {
  /** Further writes of the transaction, which are omitted if a table is full. */
  readonly optional?: readonly Write[];
  /** Returns a form of the first write's JSON value that has at most `bytes`, if there is one. */
  readonly shorten: (bytes: number) => string | undefined;
  readonly warn: (error: RefusedError) => void;
}

/** Like `writeWithRetry`, for a transaction whose first write replaces a recipe's stored state. */
export async function writeState(
  client: Primitives,
  [put, ...rest]: readonly [Put, ...Write[]],
  context: WriteContext,
  { optional = [], shorten, warn }: Fallback,
): Promise<number> {
  try {
    return await writeWithRetry(client, [put, ...rest, ...optional], context);
  } catch (error) {
    if (!isTableFull(error)) throw error;
    const write = (value: string) => writeWithRetry(client, [{ ...put, value }, ...rest], context);
    const writeShortened = async (refusal: unknown): Promise<number> => {
      const stored = isTableFull(refusal) ? await client.kv.get(put.put) : null;
      const bytes = utf8Bytes(stored?.value ?? '');
      const short = shorten(bytes);
      if (short === undefined) throw refusal;
      // The padding keeps the bytes that a shorter value would free, since another program would take them.
      return write(short + ' '.repeat(bytes - utf8Bytes(short)));
    };
    const revision = await (optional.length > 0
      ? write(put.value).catch(writeShortened)
      : writeShortened(error));
    warn(error);
    return revision;
  }
}

/** The first of `forms` that has at most `bytes`. */
export const firstWithin = (bytes: number, forms: readonly string[]): string | undefined =>
  forms.find((form) => utf8Bytes(form) <= bytes);

/** Creates an ephemeral key once the table has room. Resolves to false if the lock or `isWanted` ends first. */
export async function publishLater(
  client: Primitives,
  put: Put,
  lock: LockHandle,
  isWanted = (): boolean => true,
): Promise<boolean> {
  // With the handle, a refusal would count as a loss that the program has already been told of.
  const token = { lock: lock.name, token: lock.token };
  for (;;) {
    await sleep(client.clock, PUBLISH_RETRY_MS);
    if (!lock.held || !isWanted()) return false;
    try {
      // The condition keeps a delayed attempt from replacing a newer value.
      await client.write([{ ...put, ifRevision: 0 }], { token });
      return true;
    } catch (error) {
      if (isRefusal(error, 'revision-differs', 'key-exists')) return true;
    }
  }
}
