import * as zlib from 'node:zlib';
import test from 'ava';
import { utf8 } from '#core/base/bytes.ts';
import { crc32 } from '#core/base/crc32.ts';
import { crc32c } from '#core/base/crc32c.ts';
import { NATIVE_BYTES_MIN, nativeChecksums } from '#core/base/native-checksums.ts';
import { Prng } from '#core/base/prng.ts';

/** Computes the checksum bit by bit, as its definition does. */
function slowly(bytes: Uint8Array, seed = 0): number {
  let crc = ~seed;
  for (const byte of bytes) {
    crc ^= byte;
    for (let bit = 0; bit < 8; bit++) crc = crc & 1 ? (crc >>> 1) ^ 0x82f63b78 : crc >>> 1;
  }
  return ~crc >>> 0;
}

/** Continues a checksum over pieces that are too short for node:zlib. */
function byTables(checksum: typeof crc32, bytes: Uint8Array, seed: number): number {
  const size = NATIVE_BYTES_MIN - 1;
  let result = seed;
  for (let at = 0; at < bytes.length; at += size) result = checksum(bytes.subarray(at, at + size), result);
  return result;
}

test('crc32c: matches the examples of RFC 3720, appendix B.4', (t) => {
  t.is(crc32c(utf8('123456789')), 0xe3069283);
  t.is(crc32c(new Uint8Array(32)), 0x8a9136aa);
  t.is(crc32c(new Uint8Array(32).fill(0xff)), 0x62a8ab43);
  t.is(crc32c(Uint8Array.from({ length: 32 }, (_, index) => index)), 0x46dd794e);
});

test('crc32c: matches the bitwise definition for many lengths and offsets, and can continue from an earlier checksum', (t) => {
  const bytes = new Prng(1).bytes(1_100);
  for (let low = 0; low < 9; low++) {
    for (const size of [0, 1, 7, 8, 255, 256, 257, 258, 259, 260, 263, 264, 511, 1_021]) {
      const part = bytes.subarray(low, low + size);
      const expected = slowly(part, 77);
      t.is(crc32c(part, 77), expected, `${size} bytes from ${low}`);
      t.is(crc32c(bytes, 77, low, low + size), expected);
      t.is(crc32c(part.subarray(size >>> 1), crc32c(part.subarray(0, size >>> 1), 77)), expected);
    }
  }
});

// A server verifies stored checksums, whichever function computed them.
test('the tables and node:zlib give the same checksums for random ranges and seeds', (t) => {
  t.is(nativeChecksums().crc32, zlib.crc32);
  t.truthy(nativeChecksums().crc32c);
  const prng = new Prng(2);
  const bytes = prng.bytes(70_000);
  for (let round = 0; round < 200; round++) {
    const low = prng.between(0, 64);
    const high = prng.between(low + NATIVE_BYTES_MIN, round % 20 === 0 ? bytes.length : 2_000);
    const seed = prng.between(0, 2 ** 32 - 1);
    const part = bytes.subarray(low, high);
    t.is(crc32c(bytes, seed, low, high), byTables(crc32c, part, seed));
    t.is(crc32(part, seed), byTables(crc32, part, seed));
  }
  t.is(crc32c(bytes, -1), slowly(bytes, -1));
});
