/**
 * The envelope of a datagram: a leading header, and a trailing tag or checksum.
 *
 *   datagram := header, ciphertext, tag (16 bytes)                        sealed: ChaCha20-Poly1305 (RFC 8439)
 *   datagram := header, plaintext, CRC-32C (4 bytes, little-endian)       insecure: detects corruption only
 *
 * Hello datagrams are sent before the sender knows the receiver's boot. They have a random nonce and a key of their own
 * (wire/hello.ts).
 *
 * Invariants:
 * - The seal authenticates the whole header together with the content.
 * - No nonce is used twice under one key. The nonce is the header's counter, and each key belongs to one pair of
 *   sender and receiver boots.
 * - Before `open` has returned the plaintext, the header may be used only to find the key.
 */

import { assert } from '../base/assert.ts';
import { crc32c } from '../base/crc32c.ts';

export const KEY_BYTES = 32;
export const NONCE_BYTES = 12;
export const TAG_BYTES = 16;
export const CHECKSUM_BYTES = 4;

/** One key of ChaCha20-Poly1305. */
export interface Aead {
  /** Returns a datagram: the associated bytes unchanged, the ciphertext, and the tag. */
  seal(nonce: Uint8Array, associated: Uint8Array, plaintext: Uint8Array): Uint8Array;
  /** Returns the plaintext, or null if any byte was changed. Never throws on wrong input. */
  open(nonce: Uint8Array, associated: Uint8Array, sealed: Uint8Array): Uint8Array | null;
}

/** The port to a cryptographic library. core/node/crypto.ts implements it. */
export interface Crypto {
  /** `key` has KEY_BYTES bytes. */
  aead(key: Uint8Array): Aead;
  /** HKDF with SHA-256 (RFC 5869). */
  hkdf(options: { key: Uint8Array; salt: Uint8Array; info: Uint8Array; size: number }): Uint8Array;
  /** SHA-256. */
  digest(bytes: Uint8Array): Uint8Array;
}

/** Returns `header` followed by the sealed `plaintext`. If `aead` is null, adds only a checksum. */
export function seal(options: {
  aead: Aead | null;
  header: Uint8Array;
  nonce: Uint8Array;
  plaintext: Uint8Array;
}): Uint8Array {
  const { aead, header, nonce, plaintext } = options;
  if (aead === null) {
    const datagram = new Uint8Array(header.length + plaintext.length + CHECKSUM_BYTES);
    datagram.set(header);
    datagram.set(plaintext, header.length);
    const checksumOffset = header.length + plaintext.length;
    new DataView(datagram.buffer).setUint32(checksumOffset, crc32c(datagram, 0, 0, checksumOffset), true);
    return datagram;
  }
  assert(nonce.length === NONCE_BYTES, () => `invalid nonce size: ${nonce.length} bytes`);
  const datagram = aead.seal(nonce, header, plaintext);
  assert(
    datagram.length === header.length + plaintext.length + TAG_BYTES,
    () => `sealing ${plaintext.length} bytes produced a datagram of the wrong size, ${datagram.length} bytes`,
  );
  return datagram;
}

/** Returns the plaintext after a header of `headerBytes` bytes, or null if verification fails. */
export function open(options: {
  aead: Aead | null;
  datagram: Uint8Array;
  headerBytes: number;
  nonce: Uint8Array;
}): Uint8Array | null {
  const { aead, datagram, headerBytes, nonce } = options;
  if (datagram.length < headerBytes + sealBytes(aead !== null)) return null;
  if (aead === null) {
    const checksumOffset = datagram.length - CHECKSUM_BYTES;
    const view = new DataView(datagram.buffer, datagram.byteOffset, datagram.byteLength);
    if (view.getUint32(checksumOffset, true) !== crc32c(datagram, 0, 0, checksumOffset)) return null;
    return datagram.subarray(headerBytes, checksumOffset);
  }
  return aead.open(nonce, datagram.subarray(0, headerBytes), datagram.subarray(headerBytes));
}

/** Returns the number of bytes that a seal adds. */
export function sealBytes(sealed: boolean): number {
  return sealed ? TAG_BYTES : CHECKSUM_BYTES;
}
