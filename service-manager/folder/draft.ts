/**
 * A save that has not committed yet: it compares files with a chain, and appends the differences as one batch.
 *
 * A file is read if its stamp has changed, and once more in the next round. A stamp misses a write within the same tick
 * of the kernel's clock, and one to a mapped page that is already dirty. The sync after the first read cleans such pages.
 */

import { setImmediate as nextTurn } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import { type Chunks, hashesOfChunk, needsTags, tagOf } from './chunk-tags.ts';
import { STATE_FOLDER } from './exclusions.ts';
import {
  BLOCK_BYTES,
  blockCount,
  CHUNK_BYTES,
  type Entry,
  encodeRecord,
  extendDigest,
  HASH_BYTES,
  type Header,
  hashBlocks,
  type Operation,
  type Saved,
  type SaveNote,
} from './format.ts';
import type { Item } from './local-folder.ts';
import { type Chain, costOf, type Entries } from './replay.ts';
import { Totals } from './walk.ts';

type Content = Pick<Saved, 'hashes' | 'tags'>;

const NO_CONTENT: Content = { hashes: Buffer.alloc(0) };

/** A file's content in chunks of CHUNK_BYTES; null if the draft has that content. */
export type Contents = (path: string, item: Item) => Chunks | null;

export interface DraftOptions extends Pick<Header, 'token' | 'batch'> {
  /** The chain that the save continues; null if it begins one. */
  readonly base: Chain | null;
  readonly side: number;
  /** Resolves to the record's offset. */
  append(record: Buffer): Promise<number>;
}

/** The items whose stamps do not prove that they are as `entries` has them. */
export function findUnsettled(listing: ReadonlyMap<string, Item>, entries: Entries): [string, Item][] {
  const unsettled: [string, Item][] = [];
  listing.forEach((item, path) => {
    const saved = entries.get(path);
    if (saved?.stamp !== item.stamp || !saved.isSettled) unsettled.push([path, item]);
  });
  return unsettled;
}

export class Draft {
  readonly entries: Map<string, Saved>;
  /** The local files and folders that have changed. They must be durable before the save commits. */
  readonly changed = new Set<string>();
  readonly options: DraftOptions;
  #start: { readonly record: Buffer; readonly offset: number } | null = null;
  #digest: string;
  #index = 0;
  #cost = 0;
  #storedBytes = 0;
  #operations: string[] = [];
  #data: Buffer[] = [];
  #bytes = 0;
  /** The offset after the last record that is known to be appended. */
  end = 0;

  constructor(options: DraftOptions) {
    this.options = options;
    this.entries = new Map(options.base?.entries);
    this.#digest = options.base?.digest ?? '';
  }

  get isEmpty(): boolean {
    return this.#index === 0 && this.#operations.length === 0;
  }

  /** Makes the draft equal to `listing`. With `isQuiet`, no program is writing, so the stamps can be trusted at once. */
  async update(listing: ReadonlyMap<string, Item>, contents: Contents, isQuiet: boolean): Promise<void> {
    for (const path of this.entries.keys()) {
      if (listing.has(path)) continue;
      this.entries.delete(path);
      await this.#add({ type: 'remove', path });
    }
    for (const [path, item] of listing) {
      const { entry, stamp } = item;
      const saved = this.entries.get(path);
      const chunks = entry.type === 'file' ? contents(path, item) : null;
      if (chunks === null && saved?.stamp === stamp) continue;
      if (!isDeepStrictEqual(saved?.entry, entry)) await this.#add({ type: 'put', path, entry });
      const old = saved ?? NO_CONTENT;
      const { hashes, tags } =
        entry.type !== 'file'
          ? NO_CONTENT
          : chunks === null
            ? old
            : await this.#addBlocks(path, entry, chunks, old);
      const isSame = saved?.stamp === stamp && hashes.equals(old.hashes);
      if (!isSame && entry.type !== 'link') this.changed.add(path);
      this.entries.set(path, {
        entry,
        hashes,
        tags,
        stamp,
        isSettled: isQuiet || isSame || entry.type !== 'file',
      });
    }
  }

  /** Returns the record that commits the save, and the chain as it is after that, except for its end. */
  async finish(note: SaveNote): Promise<{ record: Buffer; chain: Omit<Chain, 'end'> }> {
    await this.#begin();
    // The format has no operation for the note, so it is added to one that has no effect.
    this.#operations.push(
      JSON.stringify({ type: 'remove', path: STATE_FOLDER, ...note } satisfies Operation),
    );
    const record = this.#encode('commit');
    const { base, side } = this.options;
    const common = {
      side,
      digest: this.#digest,
      entries: this.entries,
      storedBytes: (base?.storedBytes ?? 0) + this.#storedBytes,
      largestBytes: Math.max(base?.largestBytes ?? 0, new Totals(this.entries.values()).bytes),
    };
    if (base !== null)
      return { record, chain: { ...base, ...common, addedBytes: base.addedBytes + this.#cost } };
    const { offset: from, record: start } = this.#start as { record: Buffer; offset: number };
    return { record, chain: { ...common, from, start, baseBytes: this.#cost, addedBytes: 0 } };
  }

  /** Adds the blocks whose hashes differ from the old ones. */
  async #addBlocks(
    path: string,
    entry: Extract<Entry, { type: 'file' }>,
    chunks: Chunks,
    { hashes: old, tags: oldTags }: Content,
  ): Promise<Content> {
    const hashes = Buffer.alloc(blockCount(entry.size) * HASH_BYTES);
    const tags: (string | undefined)[] | undefined = needsTags({ entry }) ? [] : undefined;
    let count = 0;
    for await (const chunk of chunks) {
      const index = count++;
      const at = index * CHUNK_BYTES;
      const first = at / BLOCK_BYTES;
      (chunk === null ? hashesOfChunk(old, index) : hashBlocks(chunk)).copy(hashes, first * HASH_BYTES);
      tags?.push(chunk === null ? oldTags?.[index] : tagOf(chunk));
      if (chunk === null) continue;
      const differs = (block: number): boolean => {
        const range = [(first + block) * HASH_BYTES, (first + block + 1) * HASH_BYTES] as const;
        return block < blockCount(chunk.length) && !hashes.subarray(...range).equals(old.subarray(...range));
      };
      for (let block = 0; block < blockCount(chunk.length); block++) {
        const from = block * BLOCK_BYTES;
        while (differs(block)) block++;
        const data = chunk.subarray(from, block * BLOCK_BYTES);
        if (data.length > 0)
          await this.#add({ type: 'write', path, at: at + from, length: data.length }, data);
      }
      // Hashing a large file must not delay a renewal.
      await nextTurn();
    }
    return { hashes, tags };
  }

  async #add(operation: Operation, data?: Buffer): Promise<void> {
    await this.#begin();
    const json = JSON.stringify(operation);
    this.#operations.push(json);
    if (data !== undefined) this.#data.push(data);
    this.#bytes += Buffer.byteLength(json) + (data?.length ?? 0);
    if (this.#bytes >= CHUNK_BYTES) await this.#append(this.#encode('part'));
  }

  /** The head must know where a chain begins before it commits, so a chain begins with a record of its own. */
  async #begin(): Promise<void> {
    if (this.options.base !== null || this.#start !== null) return;
    const record = this.#encode('start');
    this.#start = { record, offset: await this.#append(record) };
  }

  async #append(record: Buffer): Promise<number> {
    const offset = await this.options.append(record);
    this.end = offset + 1;
    return offset;
  }

  #encode(kind: Header['kind']): Buffer {
    const { token, batch } = this.options;
    const record = encodeRecord({ kind, token, batch, index: this.#index++ }, this.#operations, this.#data);
    this.#digest = extendDigest(this.#digest, record);
    this.#cost += costOf(this.#bytes);
    this.#storedBytes += costOf(record.length);
    this.#operations = [];
    this.#data = [];
    this.#bytes = 0;
    return record;
  }
}
