/**
 * Reads and writes bytes. Only this file knows how numbers and strings are laid out in a message.
 *
 * Numbers are little-endian, or LEB128 varints up to 2^53 - 1. A Reader never reads past its end and never allocates
 * more than its input's size. Invalid input throws DecodeError, which only `decode` catches.
 * So `decode` never throws for bad input.
 */

import { assert } from './assert.ts';

export class DecodeError extends Error {
  override readonly name = 'DecodeError';
}

export type Decoded<T> =
  { readonly ok: true; readonly value: T } | { readonly ok: false; readonly problem: string };

const textEncoder = new TextEncoder();
const textDecoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

/** Returns the UTF-8 bytes of a string. A lone surrogate becomes U+FFFD, as everywhere in JavaScript. */
export function utf8(text: string): Uint8Array {
  return textEncoder.encode(text);
}

/** Returns the string that the bytes hold, or null if they are not UTF-8. */
export function utf8Text(bytes: Uint8Array): string | null {
  try {
    return textDecoder.decode(bytes);
  } catch {
    return null;
  }
}

export function hex(bytes: Uint8Array): string {
  return bytes.toHex();
}

/** Returns the bytes of a hexadecimal string, or null if it is invalid. */
export function unhex(text: string): Uint8Array | null {
  try {
    return Uint8Array.fromHex(text);
  } catch {
    return null;
  }
}

export function concatBytes(parts: readonly Uint8Array[]): Uint8Array {
  let size = 0;
  for (const part of parts) size += part.length;
  const whole = new Uint8Array(size);
  let at = 0;
  for (const part of parts) {
    whole.set(part, at);
    at += part.length;
  }
  return whole;
}

const NOT_ASCII = /[\u0080-\uffff]/;

/** The UTF-8 length of a well-formed string. */
export function utf8Bytes(text: string): number {
  let bytes = text.length;
  // For a long string, a regular expression is several times faster than the loop.
  if (bytes > 64 && !NOT_ASCII.test(text)) return bytes;
  for (let at = 0; at < text.length; at++) {
    const unit = text.charCodeAt(at);
    if (unit < 0x80) continue;
    // Each half of a surrogate pair accounts for two of the character's four bytes.
    const isSurrogate = unit >= 0xd800 && unit < 0xe000;
    bytes += unit < 0x800 || isSurrogate ? 1 : 2;
  }
  return bytes;
}

export function equalBytes(a: Uint8Array, b: Uint8Array): boolean {
  if (a.length !== b.length) return false;
  for (let at = 0; at < a.length; at++) if (a[at] !== b[at]) return false;
  return true;
}

/** `discard` ignores smaller arrays, because freeing them explicitly costs more than it saves. */
export const DISCARD_BYTES_MIN = 1_024;

/**
 * Frees the entire buffer behind `bytes`. Call it when nothing reads the bytes any more. Does nothing if `stillUsed`
 * shares that buffer.
 *
 * Without this, off-heap buffers accumulate, and every 64 MiB of them trigger a full garbage collection. A use after
 * free sees an empty array, never another message's data.
 */
export function discard(bytes: Uint8Array, stillUsed?: Uint8Array): void {
  if (bytes.length < DISCARD_BYTES_MIN) return;
  const { buffer } = bytes;
  if (!(buffer instanceof ArrayBuffer) || buffer === stillUsed?.buffer) return;
  buffer.transfer(0);
}

/**
 * The buffer that a Writer writes to. Small buffers are pooled, because allocating one takes longer than writing most
 * messages.
 */
interface Slab {
  readonly bytes: Uint8Array;
  readonly view: DataView;
}

const SLAB_BYTES = 8_192;
const SPARE_SLABS_MAX = 16;
const spareSlabs: Slab[] = [];

function newSlab(size: number): Slab {
  const bytes = new Uint8Array(size);
  return { bytes, view: new DataView(bytes.buffer) };
}

function recycle(slab: Slab): void {
  if (slab.bytes.length > SLAB_BYTES) discard(slab.bytes);
  else if (slab.bytes.length === SLAB_BYTES && spareSlabs.length < SPARE_SLABS_MAX) spareSlabs.push(slab);
}

/** Replaces the buffer of a Writer that has finished, or whose buffer is in use by `lend`. */
const NO_SLAB = newSlab(0);

/** A Writer keeps a buffer of up to this size for reuse, once `Writer.lend` has passed its bytes to a consumer. */
const REUSED_BUFFER_BYTES_MAX = 2 * 1_048_576;
/** `lend` overwrites the bytes with this value when it ends, so that a use after free fails at once. */
const POISON = 0xdb;

/** A function for the message, as `assert` takes it, would be allocated for every number. */
function assertUnsigned(value: number): void {
  if (!Number.isSafeInteger(value) || value < 0) assert(false, `not a non-negative safe integer: ${value}`);
}

/** Writes bytes into memory that grows as needed. `finish` returns exactly what was written, and ends the writer. */
export class Writer {
  #slab: Slab;
  #offset = 0;

  constructor(capacity = SLAB_BYTES) {
    this.#slab = capacity > SLAB_BYTES ? newSlab(capacity) : (spareSlabs.pop() ?? newSlab(SLAB_BYTES));
  }

  get size(): number {
    return this.#offset;
  }

  #reserve(size: number): number {
    const at = this.#offset;
    this.#offset = at + size;
    if (this.#offset > this.#slab.bytes.length) this.#grow(at);
    return at;
  }

  #grow(written: number): void {
    const { bytes } = this.#slab;
    assert(bytes.length > 0, 'write after finish');
    // Allocate only a little extra: a large field is written in one piece, and little follows it.
    const grown = newSlab(Math.max(this.#offset + (this.#offset >>> 4) + 64, bytes.length * 2));
    grown.bytes.set(bytes.subarray(0, written));
    recycle(this.#slab);
    this.#slab = grown;
  }

  u8(value: number): this {
    const at = this.#reserve(1);
    this.#slab.bytes[at] = value;
    return this;
  }

  bool(value: boolean): this {
    return this.u8(value ? 1 : 0);
  }

  u16(value: number): this {
    const at = this.#reserve(2);
    this.#slab.view.setUint16(at, value, true);
    return this;
  }

  u32(value: number): this {
    const at = this.#reserve(4);
    this.#slab.view.setUint32(at, value, true);
    return this;
  }

  /** An integer in [0, 2^53), in eight bytes. */
  u64(value: number): this {
    assertUnsigned(value);
    const at = this.#reserve(8);
    const { view } = this.#slab;
    view.setUint32(at, value % 0x1_0000_0000, true);
    view.setUint32(at + 4, Math.floor(value / 0x1_0000_0000), true);
    return this;
  }

  /** An integer in [0, 2^53), in one to eight bytes. */
  varint(value: number): this {
    assertUnsigned(value);
    let rest = value;
    while (rest >= 0x80) {
      this.u8((rest % 0x80) | 0x80);
      rest = Math.floor(rest / 0x80);
    }
    return this.u8(rest);
  }

  /** Writes the bytes without a length. */
  raw(bytes: Uint8Array): this {
    const at = this.#reserve(bytes.length);
    this.#slab.bytes.set(bytes, at);
    return this;
  }

  /** Writes a varint length and the bytes. */
  bytes(bytes: Uint8Array): this {
    return this.varint(bytes.length).raw(bytes);
  }

  /** Writes a string as UTF-8, with its length in front. */
  text(text: string): this {
    if (text.length >= 0x80) {
      const encoded = utf8(text);
      this.bytes(encoded);
      discard(encoded);
      return this;
    }
    // Names are short and nearly always ASCII, so their characters are their bytes.
    const start = this.#reserve(1 + text.length);
    const { bytes } = this.#slab;
    bytes[start] = text.length;
    for (let index = 0; index < text.length; index++) {
      const character = text.charCodeAt(index);
      if (character >= 0x80) {
        this.#offset = start;
        return this.bytes(utf8(text));
      }
      bytes[start + 1 + index] = character;
    }
    return this;
  }

  /** Writes a flag, and the value if it is not null. */
  optional<T>(value: T | null, write: (value: T) => void): this {
    this.bool(value !== null);
    if (value !== null) write(value);
    return this;
  }

  list<T>(items: readonly T[], write: (item: T) => void): this {
    this.varint(items.length);
    for (const item of items) write(item);
    return this;
  }

  /**
   * Passes the written bytes to `use`, then resets the writer and reuses its buffer. The bytes are valid only during
   * `use`.
   */
  clear(use: (written: Uint8Array) => void): void {
    use(this.#slab.bytes.subarray(0, this.#offset));
    this.#offset = 0;
  }

  /**
   * As `clear`, for an asynchronous `use`. Until its promise settles, this writer cannot be written to. After that the
   * bytes are overwritten.
   */
  lend<T>(use: (written: Uint8Array) => Promise<T>): Promise<T> {
    const slab = this.#slab;
    assert(slab !== NO_SLAB, 'the buffer is already lent');
    const written = slab.bytes.subarray(0, this.#offset);
    this.#slab = NO_SLAB;
    return use(written).finally(() => {
      written.fill(POISON);
      this.#slab = slab.bytes.length > REUSED_BUFFER_BYTES_MAX ? newSlab(SLAB_BYTES) : slab;
      this.#offset = 0;
    });
  }

  finish(): Uint8Array {
    const slab = this.#slab;
    const { bytes } = slab;
    assert(slab !== NO_SLAB, 'the writer has already finished');
    this.#slab = NO_SLAB;
    // Return a large, nearly full buffer without copying, since it wastes little memory.
    if (bytes.length > SLAB_BYTES && this.#offset >= bytes.length - (bytes.length >>> 3))
      return bytes.subarray(0, this.#offset);
    const written = bytes.slice(0, this.#offset);
    recycle(slab);
    return written;
  }
}

/**
 * Most names are ASCII and at most this long. Building such a string character by character takes half as long as
 * decoding UTF-8. For longer strings V8 defers the concatenation, so nothing would be gained.
 */
const SHORT_TEXT_BYTES = 12;

/** V8 keeps an array up to this size on its heap. A view would move it off the heap, which costs more than a copy. */
const ON_HEAP_BYTES_MAX = 64;

/** Reads what a Writer wrote. Byte strings are views of the input, unless the input is tiny. */
export class Reader {
  readonly #bytes: Uint8Array;
  #offset = 0;

  // Uses no DataView: creating one takes longer than reading most messages.
  constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
  }

  get position(): number {
    return this.#offset;
  }

  get remaining(): number {
    return this.#bytes.length - this.#offset;
  }

  fail(problem: string): never {
    throw new DecodeError(problem);
  }

  #take(size: number): number {
    const at = this.#offset;
    if (size > this.#bytes.length - at) this.fail('unexpected end of input');
    this.#offset = at + size;
    return at;
  }

  u8(): number {
    return this.#bytes[this.#take(1)] as number;
  }

  bool(): boolean {
    const value = this.u8();
    if (value > 1) this.fail(`not a boolean: ${value}`);
    return value === 1;
  }

  u16(): number {
    return this.u8() + this.u8() * 0x100;
  }

  u32(): number {
    return this.u16() + this.u16() * 0x1_0000;
  }

  u64(): number {
    const value = this.u32() + this.u32() * 0x1_0000_0000;
    if (!Number.isSafeInteger(value)) this.fail('number too large');
    return value;
  }

  varint(): number {
    let value = 0;
    let scale = 1;
    for (let count = 0; count < 8; count++) {
      const byte = this.u8();
      value += (byte & 0x7f) * scale;
      if (byte < 0x80) {
        if (count > 0 && byte === 0) this.fail('number not in its shortest form');
        if (!Number.isSafeInteger(value)) this.fail('number too large');
        return value;
      }
      scale *= 0x80;
    }
    return this.fail('number too long');
  }

  raw(size: number): Uint8Array {
    const at = this.#take(size);
    const bytes = this.#bytes;
    return bytes.length <= ON_HEAP_BYTES_MAX ? bytes.slice(at, at + size) : bytes.subarray(at, at + size);
  }

  bytes(sizeMax: number): Uint8Array {
    const size = this.varint();
    if (size > sizeMax) this.fail(`${size} bytes where at most ${sizeMax} are allowed`);
    return this.raw(size);
  }

  text(sizeMax: number): string {
    const start = this.#offset;
    const size = this.varint();
    if (size <= Math.min(sizeMax, SHORT_TEXT_BYTES)) {
      const at = this.#take(size);
      let text = '';
      for (let index = at; index < at + size && (this.#bytes[index] as number) < 0x80; index++)
        text += String.fromCharCode(this.#bytes[index] as number);
      if (text.length === size) return text;
    }
    this.#offset = start;
    const text = utf8Text(this.bytes(sizeMax));
    return text === null ? this.fail('not UTF-8') : text;
  }

  optional<T>(read: () => T): T | null {
    return this.bool() ? read() : null;
  }

  list<T>(countMax: number, read: () => T): T[] {
    const count = this.varint();
    // Every item takes at least one byte. So a count above the remaining bytes is refused before memory is allocated.
    if (count > countMax || count > this.remaining)
      this.fail(`${count} items where at most ${countMax} are allowed`);
    // An array that grows by `push` has room for at least 17 items. A snapshot may hold half a million lists of one.
    if (count === 1) return [read()];
    const items: T[] = [];
    for (let index = 0; index < count; index++) items.push(read());
    return items;
  }

  end(): void {
    if (this.remaining > 0) this.fail(`${this.remaining} bytes too many`);
  }
}

/** Runs a decoder over all of `bytes`. Invalid input returns a problem and never throws. */
export function decode<T>(bytes: Uint8Array, read: (reader: Reader) => T): Decoded<T> {
  const reader = new Reader(bytes);
  try {
    const value = read(reader);
    reader.end();
    return { ok: true, value };
  } catch (error) {
    if (error instanceof DecodeError) return { ok: false, problem: error.message };
    throw error;
  }
}
