/**
 * The keys under a prefix as they were at one revision, for a listing of several pages. The view copies only the key
 * names. It reads entries from the live store, and retains an old entry when that is overwritten or deleted before the
 * listing has passed it. Views are local to a server and no part of the replicated state.
 */

import { utf8Bytes } from '../base/bytes.ts';
import { PAGE_BYTES_MAX } from '../base/limits.ts';
import type { KvEntryImage } from './image.ts';
import type { SortedNames } from './sorted-names.ts';

export interface KvPage {
  readonly entries: KvEntryImage[];
  readonly more: boolean;
}

/** The cluster time at which a key expires, or null if the key is permanent. */
export type Lifetime = number | 'ephemeral' | null;
export type LifetimeOf = (key: string) => Lifetime;

export interface ViewSource {
  readonly revision: number;
  /** A copy that the store does not change. */
  readonly keys: SortedNames;
  readonly entries: ReadonlyMap<string, KvEntryImage>;
  readonly lifetimeOf: LifetimeOf;
  /** The open views, which the store notifies of changes. */
  readonly views: Set<KvView>;
}

export class KvView {
  readonly revision: number;
  readonly prefix: string;
  readonly #source: ViewSource;
  readonly #retained = new Map<string, { readonly entry: KvEntryImage; readonly lifetime: Lifetime }>();
  #retainedBytes = 0;
  /** The listing's cursor: the last key that the client has received. */
  #after = '';

  constructor(prefix: string, source: ViewSource) {
    this.revision = source.revision;
    this.prefix = prefix;
    this.#source = source;
    source.views.add(this);
  }

  /** The size of the old entries that only views keep in memory. */
  get retainedBytes(): number {
    return this.#retainedBytes;
  }

  /** Called by the store before it replaces or deletes an entry. */
  retain(entry: KvEntryImage): void {
    if (entry.revision > this.revision || entry.key <= this.#after || !entry.key.startsWith(this.prefix))
      return;
    this.#retained.set(entry.key, { entry, lifetime: this.#source.lifetimeOf(entry.key) });
    this.#retainedBytes += encodedBytesMax(entry.key, entry.value);
  }

  /**
   * The page after the key `after`, as `Kv.list` would have returned it. Null if a later page was already requested.
   */
  list(after: string, limit: number): KvPage | null {
    if (after < this.#after) return null;
    this.#after = after;
    for (const [key, { entry }] of this.#retained) {
      if (key > after) continue;
      this.#retained.delete(key);
      this.#retainedBytes -= encodedBytesMax(key, entry.value);
    }
    const { keys, entries } = this.#source;
    const getEntry = (key: string) => (this.#retained.get(key)?.entry ?? entries.get(key)) as KvEntryImage;
    return listPage(keys, getEntry, { prefix: this.prefix, after, limit });
  }

  /** The lifetime that a key of the last page had at the view's revision. */
  lifetimeOf(key: string): Lifetime {
    const retained = this.#retained.get(key);
    return retained === undefined ? this.#source.lifetimeOf(key) : retained.lifetime;
  }

  close(): void {
    this.#source.views.delete(this);
  }
}

/**
 * Returns entries whose keys begin with `prefix` and come after the key `after`, in the order of their code units.
 * Returns at most `limit`, and no more than fit a response, but at least one if there is one.
 */
export function listPage(
  keys: SortedNames,
  getEntry: (key: string) => KvEntryImage,
  { prefix, after, limit }: { readonly prefix: string; readonly after: string; readonly limit: number },
): KvPage {
  const entries: KvEntryImage[] = [];
  let sizeBytes = 0;
  for (const key of after >= prefix ? keys.after(after) : keys.from(prefix)) {
    if (!key.startsWith(prefix)) break;
    const entry = getEntry(key);
    sizeBytes += encodedBytesMax(entry.key, entry.value);
    if (entries.length > 0 && (entries.length >= limit || sizeBytes > PAGE_BYTES_MAX)) {
      return { entries, more: true };
    }
    entries.push(entry);
  }
  return { entries, more: false };
}

/** A page counts the exact bytes of values from this length on, and estimates those of shorter ones. */
const COUNTED_CHARACTERS_MIN = 1_024;

/** An upper bound for an entry's encoded size: at most three bytes of UTF-8 per code unit, plus its numeric fields. */
export function encodedBytesMax(key: string, value: string): number {
  const isLong = value.length >= COUNTED_CHARACTERS_MIN;
  return 3 * key.length + (isLong ? utf8Bytes(value) : 3 * value.length) + 16;
}
