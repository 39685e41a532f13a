/**
 * Reads a chain from its log, and computes the folder as of the head's save.
 *
 * Invariants:
 * - Only committed batches count, and the result counts only if their digest is the head's.
 * - In the result, the parent of every path is a folder. No path therefore leads through a symbolic link.
 * - Whatever the log contains, memory and disk use stay within twice the limits of a folder.
 */

import { CODES } from '../../core/base/codes.ts';
import { RefusedError } from '../../core/base/errors.ts';
import { isRefusal } from '../../core/client/request/outcome.ts';
import type { Client } from '../../core/index.ts';
import { type Head, headKey, parseHead } from '../records/folders.ts';
import { tagsAfterResize, tagWrite } from './chunk-tags.ts';
import {
  BLOCK_BYTES,
  blockCount,
  DamageError,
  decodeHeader,
  decodePayload,
  type Entry,
  extendDigest,
  FOLDER_BYTES_MAX,
  FOLDER_ENTRIES_MAX,
  HASH_BYTES,
  type Header,
  hashBlocks,
  logName,
  type Operation,
  ROOT,
  type Saved,
} from './format.ts';
import { parentOf, showPath } from './local-folder.ts';

/** While a save is applied, the files that grow may come before those that shrink. */
const SLACK = 2;

/** By path. */
export type Entries = ReadonlyMap<string, Saved>;

/** A client, or a backup. */
export interface Logs {
  tail(
    log: string,
    options: { from: number; signal: AbortSignal },
  ): AsyncIterable<{ offset: number; data: Uint8Array }>;
}

/** Where a save is: its chain begins at the offset `from` of the log `side`, and has this digest at its commit. */
export type SavePosition = Pick<Head, 'side' | 'from' | 'digest'>;

/** What a chain counts for in the history's budget. */
export interface Extent {
  /** The cost of its compressed records; see `costOf`. */
  readonly storedBytes: number;
  /** The folder's size at its largest save. */
  readonly largestBytes: number;
}

export interface Chain extends Extent {
  readonly side: number;
  /** The offset of the start record, and the offset after the last commit. */
  readonly from: number;
  readonly end: number;
  readonly start: Buffer;
  readonly digest: string;
  /** The cost of the first save, and that of all later ones; see `costOf`. */
  readonly baseBytes: number;
  readonly addedBytes: number;
  readonly entries: Entries;
}

/** Receives the content of the files. */
export interface Sink {
  resize(path: string, size: number): Promise<void>;
  write(path: string, at: number, data: Buffer): Promise<void>;
  remove(path: string): Promise<void>;
}

/** A record takes time to restore, however small it is. */
export const costOf = (payloadBytes: number): number => Math.max(payloadBytes, BLOCK_BYTES);

export const isLogGone = (error: unknown): boolean =>
  error instanceof RefusedError && (error.reason === 'no-such-log' || error.code === CODES.trimmed);

/** `revision` is 0 if nothing is saved. Throws if the key exists but is not understood, so that it is not replaced. */
export async function readHead(
  client: Client,
  name: string,
): Promise<{ head: Head | null; revision: number }> {
  const entry = await client.kv.get(headKey(name));
  if (entry === null) return { head: null, revision: 0 };
  const head = parseHead(entry);
  if (head === null)
    throw new DamageError(`the key ${entry.key} has a value that this release does not write`);
  return { head, revision: entry.revision };
}

/** The record at `from`, or else the oldest, with the offset after the log's last; null if there is none. */
export async function readRecord(
  client: Client,
  log: string,
  from?: number,
): Promise<{ data: Buffer; offset: number; logEnd: number } | null> {
  try {
    const { records, count } = await client.read(log, { from, limit: 1 });
    const [record] = records;
    return record === undefined
      ? null
      : { data: Buffer.from(record.data), offset: record.offset, logEnd: count };
  } catch (error) {
    if (isLogGone(error) || isRefusal(error, 'bad-range')) return null;
    throw error;
  }
}

/** Follows a replay through each committed save. */
export interface Observer {
  /** Replaces the function with which the entries' hashes are computed. */
  hashBlocks(data: Buffer): Buffer;
  /** `old` is the entry of its path before the operation. */
  onOperation(operation: Operation, old: Entry | undefined): void;
  onSave(digest: string, state: FolderState): void;
}

/** `entries` changes as the replay continues. */
interface FolderState {
  readonly entries: Entries;
  readonly files: number;
  readonly bytes: number;
}

interface ReplayOptions {
  readonly sink: Sink | null;
  readonly signal: AbortSignal;
  readonly observer?: Observer;
}

export function replay(
  logs: Logs,
  name: string,
  head: SavePosition,
  { sink, signal, observer }: ReplayOptions,
): Promise<Chain> {
  return new Replay(logs, name, sink, observer).advance(head, signal);
}

/** A replay that can continue to a later save of its chain, unless it has failed. */
export class Replay {
  readonly #logs: Logs;
  readonly #name: string;
  readonly #observer: Observer | undefined;
  readonly #tree: Tree;
  readonly #batches = new Batches();
  #chain: Chain | null = null;

  constructor(logs: Logs, name: string, sink: Sink | null, observer?: Observer) {
    this.#logs = logs;
    this.#name = name;
    this.#observer = observer;
    this.#tree = new Tree(sink, observer);
  }

  /** This also changes the entries of the previous result. */
  async advance(head: SavePosition, signal: AbortSignal): Promise<Chain> {
    const tree = this.#tree;
    const before = this.#chain;
    const { side, from } = head;
    if (before !== null && (before.side !== side || before.from !== from))
      throw new Error('the holder has begun a new chain');
    if (before?.digest === head.digest) return before;
    const log = logName(this.#name, side);
    let { start, baseBytes, digest = '', storedBytes = 0, largestBytes = 0 }: Partial<Chain> = before ?? {};
    let bytes = before === null ? 0 : before.baseBytes + before.addedBytes;
    try {
      for await (const { offset, data } of this.#logs.tail(log, { from: before?.end ?? from, signal })) {
        const record = Buffer.from(data);
        start ??= record;
        for (const accepted of this.#batches.add(record)) {
          digest = extendDigest(digest, accepted);
          bytes += costOf(await tree.apply(accepted));
          storedBytes += costOf(accepted.length);
          if (decodeHeader(accepted)?.kind !== 'commit') continue;
          largestBytes = Math.max(largestBytes, tree.state.bytes);
          this.#observer?.onSave(digest, tree.state);
        }
        if (decodeHeader(record)?.kind !== 'commit') continue;
        baseBytes ??= bytes;
        if (digest !== head.digest) continue;
        const sizes = { baseBytes, addedBytes: bytes - baseBytes, storedBytes, largestBytes };
        this.#chain = { side, from, end: offset + 1, start, digest, ...sizes, entries: tree.finish() };
        return this.#chain;
      }
    } catch (error) {
      throw isLogGone(error) ? new DamageError(`the log ${log} was deleted or trimmed`) : error;
    }
    throw new DamageError(`the log ${log} does not contain the last save`);
  }
}

/**
 * Selects the records of committed batches. A holder appends one record at a time, and repeats one whose outcome is
 * unknown, so the log may have duplicates, even among the records of later batches.
 */
class Batches {
  #current: Header | null = null;
  #next = 0;
  #pending: Buffer[] = [];
  #pendingBytes = 0;
  /** The first batch has the whole folder. It needs no buffer, because no head would name its chain without its commit. */
  #isFirst = true;

  add(record: Buffer): Buffer[] {
    const header = decodeHeader(record);
    if (header === null) return [];
    const current = this.#current ?? header;
    const order = header.token - current.token || header.batch - current.batch;
    if (order < 0) return [];
    if (order > 0) {
      this.#next = 0;
      this.#pending = [];
      this.#pendingBytes = 0;
    }
    this.#current = header;
    if (header.index !== this.#next) return [];
    this.#next++;
    this.#pending.push(record);
    this.#pendingBytes += record.length;
    if (this.#pendingBytes > SLACK * FOLDER_BYTES_MAX) throw new DamageError('a save exceeds the size limit');
    if (!this.#isFirst && header.kind !== 'commit') return [];
    this.#isFirst &&= header.kind !== 'commit';
    this.#pendingBytes = 0;
    return this.#pending.splice(0);
  }
}

class Tree {
  readonly #sink: Sink | null;
  readonly #entries = new Map<string, Saved>();
  readonly #observer: Observer | undefined;
  #bytes = 0;
  #files = 0;

  constructor(sink: Sink | null, observer: Observer | undefined) {
    this.#sink = sink;
    this.#observer = observer;
  }

  get state(): FolderState {
    return { entries: this.#entries, files: this.#files, bytes: this.#bytes };
  }

  /** Resolves to the size of the record's payload. */
  async apply(record: Buffer): Promise<number> {
    const { operations, data, bytes } = decodePayload(record);
    let at = 0;
    for (const operation of operations) {
      this.#observer?.onOperation(operation, this.#entries.get(operation.path)?.entry);
      if (operation.type === 'put') await this.#put(operation.path, operation.entry);
      else if (operation.type === 'remove') await this.#remove(operation.path);
      else {
        await this.#write(operation, data.subarray(at, at + operation.length));
        at += operation.length;
      }
    }
    return bytes;
  }

  finish(): ReadonlyMap<string, Saved> {
    for (const path of [ROOT, ...this.#entries.keys()]) {
      if (this.#entries.get(parentOf(path))?.entry.type !== 'folder')
        throw new DamageError(`the parent of ${showPath(path)} is not a folder`);
    }
    return this.#entries;
  }

  async #remove(path: string): Promise<void> {
    const { entry } = this.#entries.get(path) ?? {};
    this.#entries.delete(path);
    if (entry !== undefined && entry.type !== 'folder') this.#files--;
    if (entry?.type !== 'file') return;
    this.#bytes -= entry.size;
    await this.#sink?.remove(path);
  }

  async #put(path: string, entry: Entry): Promise<void> {
    if (entry.type !== 'file') await this.#remove(path);
    const old = this.#entries.get(path);
    if (entry.type !== 'folder' && (old?.entry.type ?? 'folder') === 'folder') this.#files++;
    const oldSize = old?.entry.type === 'file' ? old.entry.size : null;
    const size = entry.type === 'file' ? entry.size : 0;
    this.#bytes += size - (oldSize ?? 0);
    if (this.#bytes > SLACK * FOLDER_BYTES_MAX || this.#entries.size > SLACK * FOLDER_ENTRIES_MAX)
      throw new DamageError('the save exceeds the limits of a folder');
    const length = blockCount(size) * HASH_BYTES;
    const hashes =
      old?.hashes.length === length ? old.hashes : Buffer.concat([old?.hashes ?? Buffer.alloc(0)], length);
    const tags = this.#sink === null ? undefined : tagsAfterResize(old, size);
    this.#entries.set(path, { entry, hashes, tags, stamp: '', isSettled: false });
    if (entry.type === 'file' && size !== oldSize) await this.#sink?.resize(path, size);
  }

  async #write({ path, at, length }: Extract<Operation, { type: 'write' }>, data: Buffer): Promise<void> {
    const saved = this.#entries.get(path);
    const size = saved?.entry.type === 'file' ? saved.entry.size : -1;
    const hasWholeBlocks = at + length === size || (at + length < size && length % BLOCK_BYTES === 0);
    if (saved === undefined || !hasWholeBlocks || data.length !== length)
      throw new DamageError(`a block lies outside ${showPath(path)}`);
    const hashes = this.#observer?.hashBlocks(data) ?? hashBlocks(data);
    hashes.copy(saved.hashes, (at / BLOCK_BYTES) * HASH_BYTES);
    tagWrite(saved, size, at, data);
    await this.#sink?.write(path, at, data);
  }
}
