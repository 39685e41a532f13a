/**
 * Writes and reads encodings that are too large to keep in memory alongside the data they describe. The writer
 * remembers how to produce each range of bytes, and the reader decodes bytes as they arrive.
 */

import { concatBytes, DecodeError, Reader, Writer } from './bytes.ts';
import type { Listing, Steps } from './steps.ts';

/** Bytes that are read range by range. A Uint8Array is one. */
export interface ByteSource {
  readonly length: number;
  /** Returns the bytes in [start, end), or fewer at the source's end. */
  subarray(start: number, end: number): Uint8Array;
}

/** One step (steps.ts) encodes or decodes at most STEP_ITEMS items, and little more than STEP_BYTES bytes. */
const STEP_ITEMS = 512;
const STEP_BYTES = 65_536;

type Write<T> = (writer: Writer, item: T) => void;

interface Piece {
  readonly length: number;
  readonly write: (writer: Writer) => void;
}

function encodedPiece(bytes: Uint8Array): Piece {
  return { length: bytes.length, write: (writer) => writer.raw(bytes) };
}

/** Splits the items into pieces, and encodes each piece once to learn its size. Keeps none of the bytes. */
function* measure<T>(items: readonly T[], write: Write<T>): Steps<Piece[]> {
  const pieces: Piece[] = [];
  const scratch = new Writer();
  for (let next = 0; next < items.length;) {
    const from = next;
    while (next < items.length && next - from < STEP_ITEMS && scratch.size < STEP_BYTES)
      write(scratch, items[next++] as T);
    const to = next;
    const writeRun = (writer: Writer): void => {
      for (let at = from; at < to; at++) write(writer, items[at] as T);
    };
    scratch.clear(({ length }) => pieces.push({ length, write: writeRun }));
    if (next < items.length) yield;
  }
  return pieces;
}

class Pieces implements ByteSource {
  readonly length: number;
  readonly #pieces: readonly Piece[];
  readonly #scratch = new Writer();

  constructor(pieces: readonly Piece[]) {
    this.#pieces = pieces;
    this.length = pieces.reduce((sum, { length }) => sum + length, 0);
  }

  subarray(start: number, end: number): Uint8Array {
    const bytes = new Uint8Array(Math.max(0, Math.min(end, this.length) - start));
    let at = 0;
    for (const { length, write } of this.#pieces) {
      if (at >= end) break;
      const offset = at - start;
      at += length;
      if (at <= start) continue;
      write(this.#scratch);
      this.#scratch.clear((piece) =>
        bytes.set(piece.subarray(Math.max(0, -offset), bytes.length - offset), Math.max(0, offset)),
      );
    }
    return bytes;
  }
}

/** Builds a ByteSource. */
export class SourceWriter {
  #writer = new Writer();
  readonly #parts: (Piece | (() => Steps<Piece[]>))[] = [];

  /** The writer for scalar fields. Writing a list replaces it, so do not keep a reference. */
  get writer(): Writer {
    return this.#writer;
  }

  /** Encodes the item count and the items immediately. The encoded bytes stay in memory. */
  *list<T>(items: Listing<T>, write: Write<T>): Steps {
    this.#writer.varint(items.length);
    let count = 0;
    for (const item of items) {
      write(this.#writer, item);
      if (++count < STEP_ITEMS && this.#writer.size < STEP_BYTES) continue;
      count = 0;
      this.#endPiece();
      yield;
    }
  }

  /**
   * Like `list`, for items that never change. Keeps only the array, and encodes an item whenever its bytes are read.
   */
  listLazily<T>(items: readonly T[], write: Write<T>): void {
    this.#writer.varint(items.length);
    if (items.length === 0) return;
    this.#endPiece();
    this.#parts.push(() => measure(items, write));
  }

  #endPiece(): void {
    this.#parts.push(encodedPiece(this.#writer.finish()));
    this.#writer = new Writer();
  }

  /** Returns `prefix` followed by everything that was written. */
  *finish(prefix: Uint8Array): Steps<ByteSource> {
    this.#endPiece();
    const pieces = [encodedPiece(prefix)];
    for (const part of this.#parts) pieces.push(...(typeof part === 'function' ? yield* part() : [part]));
    return new Pieces(pieces);
  }
}

/**
 * Decodes an input of known length while its chunks arrive. A step that lacks bytes sets `isStarved` and pauses.
 * Invalid bytes throw a DecodeError, at the latest when the input is complete.
 */
export class StreamReader {
  #missingBytes: number;
  /** `#reader` reads `#bytes`. `#chunks` holds the input that arrived later. */
  #bytes: Uint8Array = new Uint8Array();
  #reader = new Reader(this.#bytes);
  #chunks: Uint8Array[] = [];
  #queuedBytes = 0;
  #bytesToResume = 0;

  constructor(length: number) {
    this.#missingBytes = length;
  }

  push(chunk: Uint8Array): void {
    this.#chunks.push(chunk);
    this.#queuedBytes += chunk.length;
    this.#missingBytes -= chunk.length;
  }

  get isStarved(): boolean {
    return this.#queuedBytes < this.#bytesToResume && this.#missingBytes > 0;
  }

  /** The bytes that are not decoded yet, including those still to come. */
  get remaining(): number {
    return this.#reader.remaining + this.#queuedBytes + this.#missingBytes;
  }

  fail(problem: string): never {
    throw new DecodeError(problem);
  }

  /** Reads one value. `read` may run several times, so it must have no side effects. */
  *read<T>(read: (reader: Reader) => T): Steps<T> {
    const [value] = yield* this.#items(1, read);
    return value as T;
  }

  /** Reads a count and that many items. */
  *list<T>(countMax: number, read: (reader: Reader) => T): Steps<T[]> {
    const count = yield* this.read((reader) => reader.varint());
    if (count > countMax || count > this.remaining)
      this.fail(`${count} items where at most ${countMax} are allowed`);
    return yield* this.#items(count, read);
  }

  *#items<T>(count: number, read: (reader: Reader) => T): Steps<T[]> {
    const items: T[] = [];
    let stepBytes = 0;
    while (items.length < count) {
      const start = this.#reader.position;
      try {
        items.push(read(this.#reader));
      } catch (error) {
        if (!(error instanceof DecodeError) || this.#queuedBytes + this.#missingBytes <= 0) throw error;
        yield* this.#refill(start);
        continue;
      }
      stepBytes += this.#reader.position - start;
      if (items.length % STEP_ITEMS !== 0 && stepBytes < STEP_BYTES / 4) continue;
      stepBytes = 0;
      yield;
    }
    return items;
  }

  /** Rewinds to `start` with more input. At least doubles the buffer, so that a long item is not decoded many times. */
  *#refill(start: number): Steps {
    const rest = this.#bytes.subarray(start);
    this.#bytesToResume = Math.max(1, rest.length);
    while (this.isStarved) yield;
    this.#bytes =
      rest.length === 0 && this.#chunks.length === 1
        ? this.#chunks[0]!
        : concatBytes([rest, ...this.#chunks]);
    this.#reader = new Reader(this.#bytes);
    this.#chunks = [];
    this.#queuedBytes = 0;
    this.#bytesToResume = 0;
  }

  end(): void {
    if (this.remaining !== 0) this.fail(`${this.remaining} bytes too many`);
  }
}
