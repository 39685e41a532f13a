/** The key-value API: a method for each verb that writes a key, and the reads and watches. */

import { UsageError } from '../../base/errors.ts';
import { KEY_BYTES_MAX } from '../../base/limits.ts';
import type { KvEntry } from '../../wire/client-messages.ts';
import { checkFunction, checkKey, checkNonNegativeInteger, checkSignal } from '../options/arguments.ts';
import { CHECK_OPTIONS, CHECK_VERB_OPTIONS } from '../options/schemas.ts';
import type {
  PutOptions,
  ReplaceOptions,
  RevisionOptions,
  SnapshotOptions,
  WatchOptions,
  WriteOptions,
} from '../options/types.ts';
import { checkNoOptions } from '../options/validate-names.ts';
import { type KeyVerb, VERBS, type WriteFields } from '../options/verbs.ts';
import type { Reader } from '../request/reader.ts';
import { outlastOutage, type Startup } from '../request/retry.ts';
import type { Sessions } from '../session/sessions.ts';
import { cancellableIterator } from './cancellable-iterator.ts';
import { checkWriteOptions, performFenced } from './fence.ts';
import { type KvHistory, readHistory } from './kv-history.ts';
import { KeyWatch, type WatchedChange } from './kv-watch.ts';
import {
  type KvPage,
  type KvSnapshot,
  readPage,
  readSnapshot,
  readTtl,
  type ScannedKey,
  scanPages,
} from './listing.ts';
import { SharedPolls } from './shared-polls.ts';
import { expandWrite, performTransaction } from './transaction.ts';

function checkPrefix(prefix: string, action: string): void {
  if (prefix !== '') checkKey(prefix, action);
}

function checkListing(prefix: string, options: SnapshotOptions): void {
  const action = `Cannot list "${prefix}"`;
  checkPrefix(prefix, action);
  CHECK_OPTIONS.snapshot(options, action);
  checkSignal(options.signal, action);
  checkFunction(options.onProgress, 'onProgress', action);
}

/** The key-value store, available as `client.kv`. */
export class KeyValues {
  readonly #sessions: Sessions;
  readonly #reader: Reader;
  readonly #polls: SharedPolls;
  readonly #startup: Startup;

  constructor(sessions: Sessions, reader: Reader, startup: Startup) {
    this.#sessions = sessions;
    this.#reader = reader;
    this.#polls = new SharedPolls(reader);
    this.#startup = startup;
  }

  /** Returns a key's entry, or null if the key is absent. With `stale`, any server may respond from its local state. */
  async get(key: string, options: { readonly stale?: boolean | undefined } = {}): Promise<KvEntry | null> {
    const action = `Cannot get "${key}"`;
    checkKey(key, action);
    CHECK_OPTIONS.get(options, action);
    const body = { type: 'kv-get', key, stale: options.stale ?? false } as const;
    return (await this.#reader.read({ action, key }, body)).entry;
  }

  /**
   * Returns the milliseconds until a key expires, or null if it has no TTL. The method can be passed to `map`.
   *
   * @throws RefusedError code 1 if the key is absent
   */
  async ttl(key: string): Promise<number | null> {
    const action = `Cannot read the TTL of "${key}"`;
    checkKey(key, action);
    checkNoOptions(arguments[1], action);
    return readTtl(this.#reader, { action, key });
  }

  /** Returns the key's changes among the last 4,096 changes to all keys, which the servers keep, and its current value. */
  async history(key: string): Promise<KvHistory> {
    const action = `Cannot read the history of "${key}"`;
    checkKey(key, action);
    checkNoOptions(arguments[1], action);
    return readHistory(this.#reader, key, action);
  }

  /**
   * Sets a key to a value. A key has 1 to 128 characters, none of them a control character, [ or ]. A value is a string
   * of at most 65,536 bytes of UTF-8.
   *
   * @throws RefusedError code 2 if the given lock or token is not that of the current exclusive holder, or code 6 if
   *   the key does not have the revision `ifRevision`; also thrown by `delete`, `cas` and `add`
   */
  async put(
    key: string,
    value: string,
    options: WriteOptions & ReplaceOptions = {},
  ): Promise<{ readonly revision: number }> {
    return { revision: (await this.#write('put', key, { value }, options)).result };
  }

  /**
   * Atomically adds `by` to the key's integer value, and resolves to the sum. An absent key counts as 0. The key keeps
   * its time of expiry and the lock to which it is bound, unless `ttlMs` or `bound` replaces one.
   *
   * @throws RefusedError code 6 if the value is not an integer
   */
  async add(
    key: string,
    by = 1,
    options: WriteOptions & PutOptions = {},
  ): Promise<{ readonly value: number; readonly revision: number }> {
    const { result, revision } = await this.#write('add', key, { by }, options);
    return { value: result, revision };
  }

  /**
   * Deletes a key.
   *
   * @throws RefusedError code 1 if the key is absent
   */
  async delete(
    key: string,
    options: WriteOptions & RevisionOptions = {},
  ): Promise<{ readonly revision: number }> {
    return { revision: (await this.#write('delete', key, {}, options)).result };
  }

  /**
   * Compare-and-swap: puts `value` if the key's current value is `expect`. If `expect` is null, puts `value` if the key
   * is absent.
   *
   * @throws RefusedError code 6 if the key is not as expected
   */
  async cas(
    key: string,
    expect: string | null,
    value: string,
    options: WriteOptions & ReplaceOptions = {},
  ): Promise<{ readonly revision: number }> {
    return { revision: (await this.#write('cas', key, { expect, value }, options)).result };
  }

  /**
   * Makes a key expire `ttlMs` from now, whether or not it had a TTL. Its value and revision stay, so watches see no
   * change. Resolves to that revision.
   *
   * @throws RefusedError code 1 if the key is absent
   */
  async touch(
    key: string,
    ttlMs: number,
    options: WriteOptions & RevisionOptions = {},
  ): Promise<{ readonly revision: number }> {
    return { revision: (await this.#write('touch', key, { ttlMs }, options)).result };
  }

  /** Resolves to the verb's result, and the store's revision after the write. */
  async #write(
    verb: KeyVerb,
    key: string,
    fields: Partial<WriteFields>,
    options: WriteOptions & ReplaceOptions,
  ): Promise<{ readonly result: number; readonly revision: number }> {
    const action = `Cannot ${VERBS[verb].action} "${key}"`;
    const errorContext = { action, key };
    checkWriteOptions(options, CHECK_VERB_OPTIONS[verb], action);
    const { ifRevision, bound, ttlMs, keepLifetime } = options;
    const { steps, main } = expandWrite(
      verb,
      key,
      { ifRevision, bound, ttlMs, keepLifetime, ...fields },
      { fenceOptions: options, action },
    );
    const step = steps.length === 1 && keepLifetime !== true ? steps[0] : undefined;
    // A simple change is sent as a single operation, which is smaller than a transaction.
    const { value, results } = await (step?.type === 'kv-put' ||
    step?.type === 'kv-delete' ||
    step?.type === 'kv-cas'
      ? performFenced(this.#sessions, errorContext, options, (fence) =>
          fence === null ? step : { type: 'fenced', fence, operation: step },
        )
      : performTransaction(this.#sessions, errorContext, steps, options));
    return { result: results?.[main] ?? value, revision: value };
  }

  /**
   * Reads the entries whose keys begin with `prefix`, all as of one revision.
   *
   * @throws UnavailableError with reason history-trimmed if, in every attempt, the server loses the revision that it
   * pinned and compacts it before the last page arrives
   */
  async snapshot(prefix = '', options: SnapshotOptions = {}): Promise<KvSnapshot> {
    checkListing(prefix, options);
    return readSnapshot(this.#reader, prefix, options);
  }

  /**
   * Reads at most `limit` entries whose keys begin with `prefix` and sort after `after`. Large values make a page
   * shorter. Unlike a `snapshot`, each page has its own revision.
   */
  async page(prefix = '', after = '', limit = 100): Promise<KvPage> {
    const action = `Cannot list "${prefix}"`;
    checkPrefix(prefix, action);
    checkNonNegativeInteger(limit, 'limit', action);
    checkNoOptions(arguments[3], action);
    if (typeof after !== 'string' || new TextEncoder().encode(after).length > KEY_BYTES_MAX)
      throw new UsageError(`${action}: after must be a string of at most ${KEY_BYTES_MAX} bytes`);
    return readPage(this.#reader, prefix, after, limit);
  }

  /** Iterates over the entries of a `snapshot`, sorted by key. The first `next()` reads all of them. */
  async *list(prefix = '', options: SnapshotOptions = {}): AsyncGenerator<KvEntry, void, undefined> {
    yield* (await this.snapshot(prefix, options)).entries;
  }

  /**
   * Streams the keys that begin with `prefix` in pages, in constant memory. Applied in order, the pages yield a
   * `snapshot`. They are sorted by key, unless the server loses the revision that it pinned, as in a leader change.
   * Corrections of earlier entries may then follow, in which a deletion has the value null. An entry also reports the
   * key's remaining TTL, or that it is ephemeral.
   *
   * @throws RefusedError with reason history-trimmed if the servers have compacted those corrections
   */
  async *scan(
    prefix = '',
    options: SnapshotOptions = {},
  ): AsyncGenerator<readonly ScannedKey[], void, undefined> {
    checkListing(prefix, options);
    yield* scanPages(this.#reader, prefix, options);
  }

  /**
   * Watches the keys that begin with `prefix`, starting at the first `next()`. A deletion has the value null.
   *
   * To resume later without missing a change, pass the `cursor` of the last change as `since`, with `keys` or `onGap`.
   *
   * @throws RefusedError code 8 with reason history-trimmed if a watch with `since` may have missed deletions, and has
   * neither `keys` nor `onGap`
   */
  watch(prefix = '', options: WatchOptions = {}): AsyncGenerator<WatchedChange, void, undefined> {
    return cancellableIterator(options?.signal, (signal) => this.#watch(prefix, options, signal));
  }

  async *#watch(
    prefix: string,
    options: WatchOptions,
    signal: AbortSignal,
  ): AsyncGenerator<WatchedChange, void, undefined> {
    const action = `Cannot watch "${prefix}"`;
    checkPrefix(prefix, action);
    CHECK_OPTIONS.watch(options, action);
    checkSignal(options.signal, action);
    checkFunction(options.onOutage, 'onOutage', action);
    checkFunction(options.onGap, 'onGap', action);
    const { keys, onOutage } = options;
    if (keys !== undefined && typeof keys?.[Symbol.iterator] !== 'function')
      throw new UsageError(`${action}: keys is not iterable`);
    const watch = new KeyWatch(this.#reader, this.#polls, prefix, { ...options, signal });
    const changes = watch.changes(options, this.#startup);
    const readCurrent = async (key: string): Promise<KvEntry | null> => {
      const read = () => this.#reader.read({ action, key }, { type: 'kv-get', key, stale: false }, signal);
      return (await (onOutage ? outlastOutage(this.#startup.clock, read, { signal, onOutage }) : read()))
        .entry;
    };
    yield* options.latest ? watch.latest(changes, readCurrent) : changes;
  }
}
