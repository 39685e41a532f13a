/**
 * The records of a saved folder. This is a stored format, which docs/internals/recipes.md describes.
 *
 * A chain is a start record, a save of the whole folder, and then saves of its changes. Each save is a batch of
 * records, of which the last is marked as the commit, and is appended in one transaction with the head.
 *
 *     record  = "BFL1", kind (1 byte), token (8 bytes), batch (4 bytes), index (4 bytes), deflate(payload)
 *     payload = length of the JSON (4 bytes), the operations as a JSON array, the data of its writes
 *
 * Invariant: anyone with the client key can write these records, so decoding trusts nothing.
 */

import { hash } from 'node:crypto';
import { deflateRawSync, inflateRawSync } from 'node:zlib';
import { NAME_BYTES_MAX, NAME_PATTERN } from '../../core/base/limits.ts';

export const FOLDER_BYTES_MAX = 128 * 1_048_576;
/** Files, folders and symbolic links together. */
export const FOLDER_ENTRIES_MAX = 20_000;
/** Leaves room below PATH_MAX for the folder's own path, and for that of a copy which is set aside. */
export const PATH_BYTES_MAX = 3_000;
export const BLOCK_BYTES = 4_096;
/** The unit of reading, and the payload at which a record is sent. It is small, so that renewals are not held up. */
export const CHUNK_BYTES = 262_144;
/** Files of at most one chunk are read and written in batches of this size. */
export const BATCH_BYTES = 4 * 1_048_576;
export const HASH_BYTES = 16;

const MAGIC = 'BFL1';
const HEADER_BYTES = 21;
const PAYLOAD_BYTES_MAX = 4 * CHUNK_BYTES;
const KINDS = ['start', 'part', 'commit'] as const;

/** The path of the folder itself. Other paths are relative, with one character for each byte, so any name survives. */
export const ROOT = '';
export const NOT_ASCII = /[\x80-\xff]/;

interface Attributes {
  readonly mode: number;
  readonly mtimeUs: number;
  readonly uid: number;
  readonly gid: number;
  /** The names take precedence, because a package's user has a different number on each node. */
  readonly user: string | null;
  readonly group: string | null;
}

export type Entry = Attributes &
  (
    | { readonly type: 'file'; readonly size: number }
    | { readonly type: 'folder' }
    | { readonly type: 'link'; readonly target: string }
  );

/** What a save records about itself. */
export interface SaveNote {
  /** Milliseconds since 1970 on the holder's clock. */
  readonly savedAt: number;
  /** Whether `folder restore` has made it. */
  readonly isRestore?: boolean;
}

/** A `put` keeps the content of a file, cut or extended to the new size. A `write` covers whole blocks. */
export type Operation =
  | { readonly type: 'put'; readonly path: string; readonly entry: Entry }
  | { readonly type: 'write'; readonly path: string; readonly at: number; readonly length: number }
  | ({ readonly type: 'remove'; readonly path: string } & Partial<SaveNote>);

export interface Header {
  readonly kind: (typeof KINDS)[number];
  readonly token: number;
  readonly batch: number;
  readonly index: number;
}

/** The saved folder cannot be restored, however often that is tried. */
export class DamageError extends Error {
  override readonly name = 'DamageError';
}

/** A lock's name may be too long for the suffix, or contain characters that a log's may not. */
export function logName(lock: string, side: number): string {
  const suffix = `.folder-${side}`;
  if (NAME_PATTERN.test(lock + suffix)) return lock + suffix;
  const unique = `-${hash('sha256', lock).slice(0, 12)}${suffix}`;
  return lock.replace(/[:/]/g, '_').slice(0, NAME_BYTES_MAX - unique.length) + unique;
}

export const blockCount = (size: number): number => Math.ceil(size / BLOCK_BYTES);

export function hashBlocks(data: Uint8Array): Buffer {
  const hashes = Buffer.alloc(blockCount(data.length) * HASH_BYTES);
  for (let block = 0; block * BLOCK_BYTES < data.length; block++) {
    const bytes = data.subarray(block * BLOCK_BYTES, (block + 1) * BLOCK_BYTES);
    hashes.write(hash('sha256', bytes, 'hex'), block * HASH_BYTES, HASH_BYTES, 'hex');
  }
  return hashes;
}

/** Continues a chain's digest with one more record. */
export const extendDigest = (digest: string, record: Uint8Array): string =>
  hash('sha256', digest + hash('sha256', record));

/** `operations` has each operation in JSON. */
export function encodeRecord(header: Header, operations: readonly string[], data: readonly Buffer[]): Buffer {
  const json = Buffer.from(`[${operations.join(',')}]`);
  const length = Buffer.alloc(4);
  length.writeUInt32BE(json.length);
  const start = Buffer.alloc(HEADER_BYTES, MAGIC);
  start.writeUInt8(KINDS.indexOf(header.kind), 4);
  start.writeBigUInt64BE(BigInt(header.token), 5);
  start.writeUInt32BE(header.batch, 13);
  start.writeUInt32BE(header.index, 17);
  return Buffer.concat([start, deflateRawSync(Buffer.concat([length, json, ...data]), { level: 1 })]);
}

/** Null if this is no record of a saved folder. */
export function decodeHeader(record: Buffer): Header | null {
  const kind = KINDS[record[4] ?? -1];
  if (record.length < HEADER_BYTES || record.toString('latin1', 0, 4) !== MAGIC || kind === undefined)
    return null;
  const token = Number(record.readBigUInt64BE(5));
  return { kind, token, batch: record.readUInt32BE(13), index: record.readUInt32BE(17) };
}

/** Throws a DamageError unless every operation is well formed. `bytes` is the payload's size. */
export function decodePayload(record: Buffer): { operations: Operation[]; data: Buffer; bytes: number } {
  // One buffer for the whole payload saves a copy, and many calls to the allocator.
  const chunkSize = Math.min(2 * CHUNK_BYTES, 16 * record.length);
  let payload: Buffer;
  let operations: unknown;
  try {
    payload = inflateRawSync(record.subarray(HEADER_BYTES), {
      maxOutputLength: PAYLOAD_BYTES_MAX,
      chunkSize,
    });
    operations = JSON.parse(payload.toString('utf8', 4, 4 + payload.readUInt32BE(0)));
  } catch {
    throw new DamageError('a record cannot be decoded');
  }
  if (!Array.isArray(operations) || !operations.every(isOperation))
    throw new DamageError('a record has an invalid path or attribute');
  return { operations, data: payload.subarray(4 + payload.readUInt32BE(0)), bytes: payload.length };
}

const isWithin = (value: unknown, max: number): boolean =>
  Number.isInteger(value) && (value as number) >= 0 && (value as number) <= max;

/** A higher character would be cut to its low byte, which may be a dot or a slash. */
const isBytes = (value: unknown, lengthMax: number): value is string =>
  typeof value === 'string' && value.length <= lengthMax && /^[^\0\u0100-\uffff]+$/.test(value);

const isPath = (path: unknown): boolean =>
  path === ROOT ||
  (isBytes(path, PATH_BYTES_MAX) &&
    path.split('/').every((name) => !['', '.', '..'].includes(name) && name.length <= 255));

function isOperation(operation: Operation | null): operation is Operation {
  if (!isPath(operation?.path)) return false;
  if (operation?.type === 'put') return isEntry(operation.entry);
  if (operation?.type !== 'write') return operation?.type === 'remove';
  const { at, length } = operation;
  return isWithin(at, FOLDER_BYTES_MAX) && at % BLOCK_BYTES === 0 && isWithin(length, CHUNK_BYTES);
}

function isEntry(entry: Entry | null | undefined): boolean {
  if (typeof entry !== 'object' || entry === null) return false;
  const { mode, mtimeUs, uid, gid, user, group } = entry;
  const hasAttributes =
    isWithin(mode, 0o7777) &&
    Number.isSafeInteger(mtimeUs) &&
    [uid, gid].every((id) => isWithin(id, 2 ** 32 - 2)) &&
    [user, group].every((name) => name === null || isBytes(name, 256));
  if (entry.type === 'file') return hasAttributes && isWithin(entry.size, FOLDER_BYTES_MAX);
  return hasAttributes && (entry.type === 'link' ? isBytes(entry.target, 4_095) : entry.type === 'folder');
}

/** An entry as a chain has it. */
export interface Saved {
  readonly entry: Entry;
  /** Of each block of a file. */
  readonly hashes: Buffer;
  /** Of each chunk of a large file, as far as this process knows them; see chunk-tags.ts. */
  readonly tags?: (string | undefined)[] | undefined;
  /** The stamp of the local entry that was last compared with it; empty if none was. */
  readonly stamp: string;
  /** Whether an equal stamp proves that the content is equal too. */
  readonly isSettled: boolean;
}
