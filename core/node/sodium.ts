/**
 * ChaCha20-Poly1305 from libsodium's WebAssembly build, for small datagrams.
 *
 * libsodium is optional. The program and the packed library bundle it, and a checkout has it as a development
 * dependency. The C functions are called directly, because the JavaScript wrappers allocate for every argument.
 *
 * All keys share one scratch area in the module's memory. Each call fills it and copies the result out before it
 * returns. The memory never grows, so the view of it stays valid.
 */

import { randomInt } from 'node:crypto';
import { assert } from '../base/assert.ts';
import { KEY_BYTES, NONCE_BYTES, TAG_BYTES } from '../wire/seal.ts';

/** The largest datagram that `Sodium` accepts by default. OpenSSL's vector code is faster for larger ones. */
export const SODIUM_BYTES_MAX = 2_048;

/**
 * Small outgoing datagrams share a buffer, because allocating one costs as much as the encryption. They are too small
 * for `discard`, which would free the whole buffer. Plaintexts are not pooled, since the Raft log retains them.
 */
const POOLED_BYTES_MAX = 512;
const POOL_BYTES = 16_384;

/** Pointers and lengths in the order of the C prototype. A 64-bit length takes two arguments, low half first. */
type CFunction = (...args: number[]) => number;

interface Module {
  readonly HEAPU8: Uint8Array;
  readonly _malloc: CFunction;
  readonly _sodium_init: CFunction;
  readonly _crypto_aead_chacha20poly1305_ietf_encrypt: CFunction;
  readonly _crypto_aead_chacha20poly1305_ietf_decrypt: CFunction;
}

/** Rejects if the package is missing or this process cannot run WebAssembly. */
export async function loadSodium(bytesMax = SODIUM_BYTES_MAX): Promise<Sodium> {
  // @ts-expect-error: the package has no type declarations.
  // biome-ignore lint/correctness/noUndeclaredDependencies: optional, with node:crypto as the fallback
  const { default: instantiate } = await import('libsodium');
  const module: Module = await instantiate({ getRandomValue: () => randomInt(2 ** 32) });
  assert(module._sodium_init() >= 0, 'libsodium failed to initialize');
  return new Sodium(module, bytesMax);
}

/** `seal` and `open` are those of `Aead`, with the key as an argument. */
export class Sodium {
  readonly bytesMax: number;
  readonly #heap: Uint8Array;
  readonly #encrypt: CFunction;
  readonly #decrypt: CFunction;
  readonly #keyAt: number;
  readonly #nonceAt: number;
  readonly #datagramAt: number;
  #pool = new Uint8Array(0);
  #poolOffset = 0;

  constructor(module: Module, bytesMax: number) {
    this.bytesMax = bytesMax;
    this.#keyAt = module._malloc(KEY_BYTES + NONCE_BYTES + bytesMax);
    assert(this.#keyAt !== 0, 'libsodium is out of memory');
    this.#nonceAt = this.#keyAt + KEY_BYTES;
    this.#datagramAt = this.#nonceAt + NONCE_BYTES;
    this.#heap = module.HEAPU8;
    this.#encrypt = module._crypto_aead_chacha20poly1305_ietf_encrypt;
    this.#decrypt = module._crypto_aead_chacha20poly1305_ietf_decrypt;
  }

  seal(key: Uint8Array, nonce: Uint8Array, associated: Uint8Array, plaintext: Uint8Array): Uint8Array {
    const { length } = plaintext;
    assert(associated.length + length + TAG_BYTES <= this.bytesMax, 'datagram too large for libsodium');
    const at = this.#fill(key, nonce, associated, plaintext);
    const start = this.#datagramAt;
    const status = this.#encrypt(
      at,
      0,
      at,
      length,
      0,
      start,
      associated.length,
      0,
      0,
      this.#nonceAt,
      this.#keyAt,
    );
    assert(status === 0, 'libsodium failed to encrypt');
    return this.#copyDatagram(this.#heap.subarray(start, at + length + TAG_BYTES));
  }

  #copyDatagram(sealed: Uint8Array): Uint8Array {
    if (sealed.length > POOLED_BYTES_MAX) return sealed.slice();
    if (this.#poolOffset + sealed.length > this.#pool.length) {
      this.#pool = new Uint8Array(POOL_BYTES);
      this.#poolOffset = 0;
    }
    const start = this.#poolOffset;
    this.#poolOffset += sealed.length;
    this.#pool.set(sealed, start);
    return this.#pool.subarray(start, this.#poolOffset);
  }

  open(key: Uint8Array, nonce: Uint8Array, associated: Uint8Array, sealed: Uint8Array): Uint8Array | null {
    const { length } = sealed;
    assert(associated.length + length <= this.bytesMax, 'datagram too large for libsodium');
    const at = this.#fill(key, nonce, associated, sealed);
    const start = this.#datagramAt;
    const status = this.#decrypt(
      at,
      0,
      0,
      at,
      length,
      0,
      start,
      associated.length,
      0,
      this.#nonceAt,
      this.#keyAt,
    );
    return status === 0 ? this.#heap.slice(at, at + length - TAG_BYTES) : null;
  }

  /** Returns the address of `body`, which libsodium transforms in place. */
  #fill(key: Uint8Array, nonce: Uint8Array, associated: Uint8Array, body: Uint8Array): number {
    // A short key or nonce would keep bytes of the previous call.
    assert(key.length === KEY_BYTES && nonce.length === NONCE_BYTES, 'invalid key or nonce size');
    const bodyAt = this.#datagramAt + associated.length;
    this.#heap.set(key, this.#keyAt);
    this.#heap.set(nonce, this.#nonceAt);
    this.#heap.set(associated, this.#datagramAt);
    this.#heap.set(body, bodyAt);
    return bodyAt;
  }
}
