/**
 * CRC-32C (Castagnoli; RFC 3720 appendix B.4), the checksum of the write-ahead log and of the logs' records.
 *
 * `crc32c(bytes, seed)` continues a checksum: crc32c(b, crc32c(a)) is the checksum of a followed by b. So a log's chain
 * value needs only one number for each record.
 */

import { BLOCK_BYTES, compileFold, FOLD_BYTES_MAX, type Fold } from './crc32c-fold.ts';

/** The lookup tables for slicing-by-8. Their entries are signed, like the results of JavaScript's bitwise operators. */
const TABLES: Int32Array[] = [];

function buildTables(): void {
  const firstTable = new Int32Array(256);
  for (let index = 0; index < 256; index++) {
    let value = index;
    for (let bit = 0; bit < 8; bit++) value = value & 1 ? (value >>> 1) ^ 0x82f63b78 : value >>> 1;
    firstTable[index] = value;
  }
  TABLES.push(firstTable);
  for (let table = 1; table < 8; table++) {
    const before = TABLES[table - 1] as Int32Array;
    const next = new Int32Array(256);
    for (let index = 0; index < 256; index++) {
      const value = before[index] as number;
      next[index] = (value >>> 8) ^ (firstTable[value & 0xff] as number);
    }
    TABLES.push(next);
  }
}

buildTables();
const [T0, T1, T2, T3, T4, T5, T6, T7] = TABLES as [
  Int32Array,
  Int32Array,
  Int32Array,
  Int32Array,
  Int32Array,
  Int32Array,
  Int32Array,
  Int32Array,
];

/** The smallest inputs for which reading 32-bit words, and folding (crc32c-fold.ts), are faster than reading bytes. */
const WORDWISE_BYTES_MIN = 256;
const FOLD_BYTES_MIN = 768;

/** Compiled on the first long input, so that short-lived programs save the few milliseconds that it takes. */
let fold: Fold | null | undefined;

/** Returns the checksum of `bytes` in [low, high), continued from `seed`: unsigned, 32 bits. Begin with seed 0. */
export function crc32c(bytes: Uint8Array, seed = 0, low = 0, high = bytes.length): number {
  let crc = ~seed;
  let at = low;
  while (high - at >= FOLD_BYTES_MIN) {
    if (fold === undefined) fold = compileFold();
    if (fold === null) break;
    const size = Math.min(FOLD_BYTES_MAX, (high - at) & -BLOCK_BYTES);
    crc = updateWords(fold(bytes.subarray(at, at + size), crc), 0);
    at += size;
  }
  return ~(high - at < WORDWISE_BYTES_MIN ? updateBytes : updateAligned)(bytes, crc, at, high) >>> 0;
}

function updateAligned(bytes: Uint8Array, before: number, low: number, high: number): number {
  // Words must start at multiples of four. All machines that Node runs on are little-endian.
  const start = low + (-(bytes.byteOffset + low) & 3);
  const pairs = (high - start) >>> 3;
  const end = start + 8 * pairs;
  const words = new Int32Array(bytes.buffer, bytes.byteOffset + start, 2 * pairs);
  return updateBytes(bytes, updateWords(words, updateBytes(bytes, before, low, start)), end, high);
}

function updateWords(words: Int32Array, before: number): number {
  let crc = before;
  for (let at = 0; at < words.length; at += 2) {
    const low = (words[at] as number) ^ crc;
    const high = words[at + 1] as number;
    crc =
      (T7[low & 0xff] as number) ^
      (T6[(low >>> 8) & 0xff] as number) ^
      (T5[(low >>> 16) & 0xff] as number) ^
      (T4[low >>> 24] as number) ^
      (T3[high & 0xff] as number) ^
      (T2[(high >>> 8) & 0xff] as number) ^
      (T1[(high >>> 16) & 0xff] as number) ^
      (T0[high >>> 24] as number);
  }
  return crc;
}

function updateBytes(bytes: Uint8Array, before: number, low: number, high: number): number {
  let crc = before;
  let at = low;
  for (; at + 8 <= high; at += 8) {
    const b0 = (crc ^ (bytes[at] as number)) & 0xff;
    const b1 = ((crc >>> 8) ^ (bytes[at + 1] as number)) & 0xff;
    const b2 = ((crc >>> 16) ^ (bytes[at + 2] as number)) & 0xff;
    const b3 = ((crc >>> 24) ^ (bytes[at + 3] as number)) & 0xff;
    crc =
      (T7[b0] as number) ^
      (T6[b1] as number) ^
      (T5[b2] as number) ^
      (T4[b3] as number) ^
      (T3[bytes[at + 4] as number] as number) ^
      (T2[bytes[at + 5] as number] as number) ^
      (T1[bytes[at + 6] as number] as number) ^
      (T0[bytes[at + 7] as number] as number);
  }
  for (; at < high; at++) crc = (T0[(crc ^ (bytes[at] as number)) & 0xff] as number) ^ (crc >>> 8);
  return crc;
}
