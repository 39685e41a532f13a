/**
 * Fake cryptography: about a hundred times faster than the real implementation, with no confidentiality.
 *
 * It produces the same sizes, and rejects a datagram that was modified or sealed with a different key.
 */

import { crc32c } from '../../core/base/crc32c.ts';
import { Prng } from '../../core/base/prng.ts';
import { type Aead, type Crypto, TAG_BYTES } from '../../core/wire/seal.ts';

class ChecksumAead implements Aead {
  readonly #key: number;

  constructor(key: Uint8Array) {
    this.#key = crc32c(key);
  }

  seal(nonce: Uint8Array, associated: Uint8Array, plaintext: Uint8Array): Uint8Array {
    const tagAt = associated.length + plaintext.length;
    const datagram = new Uint8Array(tagAt + TAG_BYTES);
    datagram.set(associated);
    datagram.set(plaintext, associated.length);
    const tag = crc32c(plaintext, crc32c(associated, crc32c(nonce, this.#key)));
    for (let at = 0; at < TAG_BYTES; at++) datagram[tagAt + at] = tag >>> (8 * (at & 3));
    return datagram;
  }

  open(nonce: Uint8Array, associated: Uint8Array, sealed: Uint8Array): Uint8Array | null {
    const size = sealed.length - TAG_BYTES;
    if (size < 0) return null;
    const tag = crc32c(sealed, crc32c(associated, crc32c(nonce, this.#key)), 0, size);
    for (let at = 0; at < TAG_BYTES; at++) {
      if (sealed[size + at] !== ((tag >>> (8 * (at & 3))) & 0xff)) return null;
    }
    return sealed.subarray(0, size);
  }
}

export const simulatedCrypto: Crypto = {
  aead: (key) => new ChecksumAead(key),
  hkdf: ({ key, salt, info, size }) => new Prng(crc32c(info, crc32c(salt, crc32c(key)))).bytes(size),
  digest: (bytes) => new Prng(crc32c(bytes)).bytes(32),
};
