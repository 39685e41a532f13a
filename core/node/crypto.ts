/** The cryptographic port over node:crypto: ChaCha20-Poly1305, HKDF-SHA256, and the system's randomness. */

import {
  type CipherChaCha20Poly1305,
  createCipheriv,
  createDecipheriv,
  createHash,
  createSecretKey,
  type DecipherChaCha20Poly1305,
  hkdfSync,
  randomBytes,
  randomFillSync,
} from 'node:crypto';
import { assert } from '../base/assert.ts';
import { discard } from '../base/bytes.ts';
import type { Entropy } from '../base/ports.ts';
import { type Aead, type Crypto, KEY_BYTES, TAG_BYTES } from '../wire/seal.ts';
import { CipherPool } from './cipher-pool.ts';

const ALGORITHM = 'chacha20-poly1305';
const OPTIONS = { authTagLength: TAG_BYTES } as const;

class NodeAead implements Aead {
  readonly #ciphers: CipherPool<CipherChaCha20Poly1305>;
  readonly #deciphers: CipherPool<DecipherChaCha20Poly1305>;

  constructor(key: Uint8Array) {
    assert(key.length === KEY_BYTES, () => `a key of ${key.length} bytes`);
    // OpenSSL would import plain bytes for each datagram, which takes longer than sealing one.
    const imported = createSecretKey(key);
    this.#ciphers = new CipherPool((nonce) => createCipheriv(ALGORITHM, imported, nonce, OPTIONS));
    this.#deciphers = new CipherPool((nonce) => createDecipheriv(ALGORITHM, imported, nonce, OPTIONS));
  }

  seal(nonce: Uint8Array, associated: Uint8Array, plaintext: Uint8Array): Uint8Array {
    const cipher = this.#ciphers.take(nonce);
    cipher.setAAD(associated, { plaintextLength: plaintext.length });
    const tagAt = associated.length + plaintext.length;
    const datagram = new Uint8Array(tagAt + TAG_BYTES);
    datagram.set(associated);
    const ciphertext = cipher.update(plaintext);
    datagram.set(ciphertext, associated.length);
    discard(ciphertext);
    cipher.final();
    datagram.set(cipher.getAuthTag(), tagAt);
    return datagram;
  }

  open(nonce: Uint8Array, associated: Uint8Array, sealed: Uint8Array): Uint8Array | null {
    const size = sealed.length - TAG_BYTES;
    if (size < 0) return null;
    const decipher = this.#deciphers.take(nonce);
    decipher.setAAD(associated, { plaintextLength: size });
    decipher.setAuthTag(sealed.subarray(size));
    const plaintext = decipher.update(sealed.subarray(0, size));
    try {
      decipher.final();
    } catch {
      // The datagram is not authentic, so the plaintext from `update` must not be used.
      return null;
    }
    return new Uint8Array(plaintext.buffer, plaintext.byteOffset, plaintext.length);
  }
}

export const nodeCrypto: Crypto = {
  aead: (key) => new NodeAead(key),
  hkdf: ({ key, salt, info, size }) => new Uint8Array(hkdfSync('sha256', key, salt, info, size)),
  digest: (bytes) => new Uint8Array(createHash('sha256').update(bytes).digest()),
};

/** A pool of random numbers. Every request needs one, and a system call takes longer than encoding the request. */
const fractions = new Uint32Array(4_096);
let fractionsLeft = 0;

export const nodeEntropy: Entropy = {
  // Copy the bytes: Node's small random buffers share a pool, and a key should not stay there beside other data.
  bytes: (size) => new Uint8Array(randomBytes(size)),
  fraction() {
    if (fractionsLeft === 0) {
      randomFillSync(fractions);
      fractionsLeft = fractions.length;
    }
    fractionsLeft -= 1;
    return (fractions[fractionsLeft] as number) / 0x1_0000_0000;
  },
};
