/**
 * The key-value store. All keys share one revision counter, and a history of recent changes serves watches.
 *
 * Invariants:
 * - The revision increases by one with every change, and only then.
 * - An entry's revision is that of its last change.
 * - The history holds the newest changes, without gaps, up to the revision: at most KV_CHANGES_KEPT of them, with at
 *   most KV_CHANGES_BYTES_MAX of values.
 * - All values total at most VALUES_BYTES_MAX.
 * - Every ephemeral key exists, and its grant is current.
 */

import { assert, unreachable } from '../base/assert.ts';
import { utf8Bytes } from '../base/bytes.ts';
import { ChurnMap } from '../base/churn.ts';
import { CODES } from '../base/codes.ts';
import {
  COUNTER_MAX,
  KEYS_MAX,
  KV_CHANGES_BYTES_MAX,
  KV_CHANGES_KEPT,
  PAGE_BYTES_MAX,
  VALUES_BYTES_MAX,
} from '../base/limits.ts';
import type { KeyOperation, KvChange, OperationResult } from './commands.ts';
import { done, type EffectsDraft, refused } from './effects.ts';
import type { EphemeralKeyImage, KvEntryImage } from './image.ts';
import { encodedBytesMax, type KvPage, KvView, type LifetimeOf, listPage } from './kv-view.ts';
import { SortedNames } from './sorted-names.ts';

export class Kv {
  #revision = 0;
  readonly #entries = new Map<string, KvEntryImage>();
  readonly #keys = new SortedNames();
  /** The change of revision r is at position r modulo KV_CHANGES_KEPT. */
  readonly #changes: (KvChange | undefined)[] = [];
  /** The revision of the oldest change in the history. */
  #oldestRevision = 1;
  #changesBytes = 0;
  #bytes = 0;
  /** Ephemeral keys by the fencing token of their grant, and the reverse index. */
  readonly #ephemeralKeysByToken = new ChurnMap<number, Set<string>>();
  readonly #tokenByKey = new ChurnMap<string, number>();
  readonly #views = new Set<KvView>();

  get revision(): number {
    return this.#revision;
  }

  get size(): number {
    return this.#entries.size;
  }

  /** The total size of all values. */
  get bytes(): number {
    return this.#bytes;
  }

  /** The total size of the values in the change history. */
  get changesBytes(): number {
    return this.#changesBytes;
  }

  /** The fencing tokens of the grants that own ephemeral keys. */
  ephemeralKeyTokens(): IterableIterator<number> {
    return this.#ephemeralKeysByToken.keys();
  }

  /** The fencing token of the grant that owns this key, or 0 if the key is not ephemeral. */
  ownerToken(key: string): number {
    return this.#tokenByKey.get(key) ?? 0;
  }

  /** Whether this grant owns an ephemeral key. */
  hasEphemeralKeys(token: number): boolean {
    return this.#ephemeralKeysByToken.has(token);
  }

  get(key: string): KvEntryImage | null {
    return this.#entries.get(key) ?? null;
  }

  /** One page of the current entries. */
  list(prefix: string, after: string, limit: number): KvPage {
    return listPage(this.#keys, (key) => this.#entries.get(key) as KvEntryImage, { prefix, after, limit });
  }

  /** Opens a view of the current entries that later changes do not affect. The caller must close it. */
  view(prefix: string, lifetimeOf: LifetimeOf = () => null): KvView {
    const source = { revision: this.#revision, entries: this.#entries, views: this.#views };
    return new KvView(prefix, { ...source, keys: this.#keys.copy(), lifetimeOf });
  }

  /**
   * Returns the changes after `revision` to keys with this prefix, as many as fit a response, and the revision from
   * which the client resumes. Returns 'trimmed' if some of these changes were compacted.
   */
  changesSince(revision: number, prefix: string): { changes: KvChange[]; revision: number } | 'trimmed' {
    if (revision + 1 < this.#oldestRevision) return 'trimmed';
    const changes: KvChange[] = [];
    let sizeBytes = 0;
    for (let cursor = revision + 1; cursor <= this.#revision; cursor++) {
      const change = this.#changes[cursor % KV_CHANGES_KEPT] as KvChange;
      if (!change.key.startsWith(prefix)) continue;
      sizeBytes += encodedBytesMax(change.key, change.value ?? '');
      if (changes.length > 0 && sizeBytes > PAGE_BYTES_MAX) return { changes, revision: cursor - 1 };
      changes.push(change);
    }
    return { changes, revision: this.#revision };
  }

  change(operation: KeyOperation, draft: EffectsDraft): OperationResult {
    switch (operation.type) {
      case 'kv-put':
        return this.put(operation.key, operation.value, draft);
      case 'kv-delete':
        return this.delete(operation.key, draft);
      case 'kv-cas':
        return this.compareAndSet(operation.key, operation.expect, operation.value, draft);
      default:
        return unreachable(operation);
    }
  }

  put(key: string, value: string, draft: EffectsDraft): OperationResult {
    const previous = this.#entries.get(key);
    if (previous === undefined && this.#entries.size >= KEYS_MAX)
      return refused(CODES.badRequest, 'too-many-keys');
    const bytes = this.#bytes + utf8Bytes(value) - utf8Bytes(previous?.value ?? '');
    if (bytes > VALUES_BYTES_MAX) return refused(CODES.badRequest, 'values-full');
    this.#bytes = bytes;
    if (previous === undefined) this.#keys.add(key);
    else for (const view of this.#views) view.retain(previous);
    this.#change(key, value, draft);
    this.#entries.set(key, { key, value, revision: this.#revision });
    return done(this.#revision);
  }

  delete(key: string, draft: EffectsDraft): OperationResult {
    const previous = this.#entries.get(key);
    if (previous === undefined) return refused(CODES.notFound, 'no-such-key');
    this.#bytes -= utf8Bytes(previous.value);
    for (const view of this.#views) view.retain(previous);
    this.#entries.delete(key);
    this.#keys.remove(key);
    this.#change(key, null, draft);
    return done(this.#revision);
  }

  /** Puts `value` if the key now has the value `expect`. With null, puts it if the key does not exist. */
  compareAndSet(key: string, expect: string | null, value: string, draft: EffectsDraft): OperationResult {
    const current = this.#entries.get(key)?.value ?? null;
    if (current !== expect) {
      return refused(CODES.comparisonFailed, expect === null ? 'key-exists' : 'value-differs');
    }
    return this.put(key, value, draft);
  }

  /** Makes a key ephemeral: it is deleted when the grant ends. A later change of the key removes the binding. */
  bind(key: string, token: number): void {
    assert(this.#entries.has(key), () => `ephemeral key ${key} does not exist`);
    this.#unbind(key);
    this.#tokenByKey.set(key, token);
    const keys = this.#ephemeralKeysByToken.get(token);
    if (keys === undefined) this.#ephemeralKeysByToken.set(token, new Set([key]));
    else keys.add(key);
  }

  #unbind(key: string): void {
    const token = this.#tokenByKey.get(key);
    if (token === undefined) return;
    this.#tokenByKey.delete(key);
    const keys = this.#ephemeralKeysByToken.get(token) as Set<string>;
    keys.delete(key);
    if (keys.size === 0) this.#ephemeralKeysByToken.delete(token);
  }

  /** Deletes the ephemeral keys of a grant that has ended, in key order. */
  deleteEphemeralKeys(token: number, draft: EffectsDraft): void {
    for (const key of [...(this.#ephemeralKeysByToken.get(token) ?? [])].sort()) this.delete(key, draft);
  }

  image(): { entries: KvEntryImage[]; changes: KvChange[]; ephemeralKeys: EphemeralKeyImage[] } {
    // This blocks the event loop, so it copies the key list in one call, which is faster than iterating.
    const entries = this.#keys.list().map((key) => this.#entries.get(key) as KvEntryImage);
    const changes: KvChange[] = [];
    for (let cursor = this.#oldestRevision; cursor <= this.#revision; cursor++) {
      changes.push(this.#changes[cursor % KV_CHANGES_KEPT] as KvChange);
    }
    const ephemeralKeys = Array.from(this.#tokenByKey, ([key, token]) => ({ key, token }));
    ephemeralKeys.sort((a, b) => (a.key < b.key ? -1 : 1));
    return { entries, changes, ephemeralKeys };
  }

  load({
    revision,
    entries,
    changes,
    ephemeralKeys,
  }: {
    readonly revision: number;
    readonly entries: readonly KvEntryImage[];
    readonly changes: readonly KvChange[];
    readonly ephemeralKeys: readonly EphemeralKeyImage[];
  }): void {
    this.#revision = revision;
    this.#oldestRevision = revision - changes.length + 1;
    for (const entry of entries) {
      this.#entries.set(entry.key, entry);
      this.#keys.add(entry.key);
      this.#bytes += utf8Bytes(entry.value);
    }
    for (const change of changes) {
      this.#changes[change.revision % KV_CHANGES_KEPT] = change;
      this.#changesBytes += utf8Bytes(change.value ?? '');
    }
    for (const { key, token } of ephemeralKeys) this.bind(key, token);
  }

  #change(key: string, value: string | null, draft: EffectsDraft): void {
    assert(this.#revision < COUNTER_MAX, 'revision counter exhausted');
    this.#unbind(key);
    const change = { key, value, revision: ++this.#revision };
    if (change.revision - this.#oldestRevision >= KV_CHANGES_KEPT) this.#dropOldestChange();
    this.#changes[change.revision % KV_CHANGES_KEPT] = change;
    this.#changesBytes += utf8Bytes(value ?? '');
    while (this.#changesBytes > KV_CHANGES_BYTES_MAX) this.#dropOldestChange();
    draft.kvChanges.push(change);
  }

  /** Discards the history up to the last change that holds a value. Returns whether anything was discarded. */
  compact(): boolean {
    const hadValues = this.#changesBytes > 0;
    while (this.#changesBytes > 0) this.#dropOldestChange();
    return hadValues;
  }

  #dropOldestChange(): void {
    const cursor = this.#oldestRevision % KV_CHANGES_KEPT;
    this.#changesBytes -= utf8Bytes(this.#changes[cursor]?.value ?? '');
    this.#changes[cursor] = undefined;
    this.#oldestRevision += 1;
  }
}
