/**
 * CRC-32 as in zlib, for a checksum that the Python client must also compute over much data. Its standard library has no
 * CRC-32C.
 */

import { NATIVE_BYTES_MIN, nativeChecksums } from './native-checksums.ts';

const TABLE = Int32Array.from({ length: 256 }, (_, index) => {
  let value = index;
  for (let bit = 0; bit < 8; bit++) value = value & 1 ? (value >>> 1) ^ 0xedb88320 : value >>> 1;
  return value;
});

/** Returns the checksum of `bytes`, continued from `seed`: unsigned, 32 bits. */
export function crc32(bytes: Uint8Array, seed = 0): number {
  const native = bytes.length < NATIVE_BYTES_MIN ? undefined : nativeChecksums().crc32;
  if (native !== undefined) return native(bytes, seed >>> 0);
  let crc = ~seed;
  for (let at = 0; at < bytes.length; at++)
    crc = (TABLE[(crc ^ (bytes[at] as number)) & 0xff] as number) ^ (crc >>> 8);
  return ~crc >>> 0;
}
