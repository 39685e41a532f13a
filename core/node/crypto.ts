/**
 * The `Crypto` and `Entropy` ports for Node: ChaCha20-Poly1305, HKDF-SHA256 and the system's randomness.
 *
 * node:crypto creates a cipher object for each datagram, which costs more than encrypting a small one. A busy process
 * therefore loads libsodium and uses it for small datagrams. Both produce the same bytes, so a key may change between
 * them at any datagram. Short commands and idle servers never load libsodium, which costs time and memory.
 *
 * Bun's node:crypto lacks the cipher, so there libsodium encrypts all datagrams.
 */

import {
  createCipheriv,
  createDecipheriv,
  createHash,
  createSecretKey,
  hkdfSync,
  type KeyObject,
  randomBytes,
  randomFillSync,
} from 'node:crypto';
import { assert } from '../base/assert.ts';
import { discard } from '../base/bytes.ts';
import { UsageError } from '../base/errors.ts';
import { type Entropy, type Logger, SILENT_LOGGER } from '../base/ports.ts';
import { type Aead, type Crypto, KEY_BYTES, NONCE_BYTES, TAG_BYTES } from '../wire/seal.ts';
import { nodeClock } from './clock.ts';
import { loadSodium, SODIUM_BYTES_MAX, type Sodium } from './sodium.ts';

const ALGORITHM = 'chacha20-poly1305';
const OPTIONS = { authTagLength: TAG_BYTES } as const;
/** No UDP datagram is larger. */
const UDP_BYTES_MAX = 65_535;

/** A process is busy once it handles this many small datagrams within BUSY_WINDOW_MS. Heartbeats stay below that. */
export const BUSY_DATAGRAMS = 2_000;
const BUSY_WINDOW_MS = 6_000;

let sodium: Sodium | null = null;
let loading: Promise<void> | null = null;
let windowDatagrams = 0;
let windowStartMs = 0;
let cipherLogger: Logger = SILENT_LOGGER;

/** Reports to `logger` when this process changes to libsodium, or cannot. */
export function logCipherChange(logger: Logger): void {
  cipherLogger = logger;
}

/** Loads libsodium now. If it is unavailable, node:crypto stays in use. */
export function preloadCipher(): Promise<void> {
  loading ??= loadSodium().then(
    (loaded) => {
      sodium = loaded;
      cipherLogger.log('info', 'encrypting small datagrams with libsodium');
    },
    (error: unknown) =>
      cipherLogger.log('info', 'cannot load libsodium; continuing with node:crypto', {
        error: String(error),
      }),
  );
  return loading;
}

/** Call this before the first use of a key. Rejects if this runtime can use neither implementation of the cipher. */
export async function ensureCipher(): Promise<void> {
  try {
    createCipheriv(ALGORITHM, new Uint8Array(KEY_BYTES), new Uint8Array(NONCE_BYTES), OPTIONS);
  } catch {
    loading ??= loadSodium(UDP_BYTES_MAX).then((loaded) => void (sodium = loaded));
    await loading.catch((error: unknown) => {
      throw new UsageError(
        `Cannot use an encryption key: this runtime's node:crypto lacks ChaCha20-Poly1305, and libsodium cannot be loaded (${error}); use Node`,
      );
    });
  }
}

/** The library that currently encrypts small datagrams. */
export function cipherLibrary(): 'libsodium' | 'node:crypto' {
  return sodium === null ? 'node:crypto' : 'libsodium';
}

/** Returns libsodium if it should handle a datagram of this size, and starts to load it when the process is busy. */
function sodiumFor(datagramBytes: number): Sodium | null {
  if (datagramBytes > (sodium?.bytesMax ?? SODIUM_BYTES_MAX)) return null;
  if (loading !== null) return sodium;
  if (windowDatagrams === 0) windowStartMs = nodeClock.now();
  if (++windowDatagrams === BUSY_DATAGRAMS) {
    windowDatagrams = 0;
    if (nodeClock.now() - windowStartMs <= BUSY_WINDOW_MS) void preloadCipher();
  }
  return null;
}

class NodeAead implements Aead {
  readonly #key: Uint8Array;
  #keyObject: KeyObject | null = null;

  constructor(key: Uint8Array) {
    assert(key.length === KEY_BYTES, () => `invalid key size: ${key.length} bytes`);
    this.#key = new Uint8Array(key);
  }

  /**
   * Caches the key as a KeyObject. Otherwise OpenSSL would import the raw key for each datagram, which takes longer
   * than the encryption.
   */
  #importedKey(): KeyObject {
    this.#keyObject ??= createSecretKey(this.#key);
    return this.#keyObject;
  }

  seal(nonce: Uint8Array, associated: Uint8Array, plaintext: Uint8Array): Uint8Array {
    const tagAt = associated.length + plaintext.length;
    const library = sodiumFor(tagAt + TAG_BYTES);
    if (library !== null) return library.seal(this.#key, nonce, associated, plaintext);
    const cipher = createCipheriv(ALGORITHM, this.#importedKey(), nonce, OPTIONS);
    cipher.setAAD(associated, { plaintextLength: plaintext.length });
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
    const library = sodiumFor(associated.length + sealed.length);
    if (library !== null) return library.open(this.#key, nonce, associated, sealed);
    const decipher = createDecipheriv(ALGORITHM, this.#importedKey(), nonce, OPTIONS);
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
const randomPool = new Uint32Array(4_096);
let randomPoolRemaining = 0;

export const nodeEntropy: Entropy = {
  // Copy the bytes: Node's small random buffers share a pool, and a key should not stay there beside other data.
  bytes: (size) => new Uint8Array(randomBytes(size)),
  fraction() {
    if (randomPoolRemaining === 0) {
      randomFillSync(randomPool);
      randomPoolRemaining = randomPool.length;
    }
    randomPoolRemaining -= 1;
    return (randomPool[randomPoolRemaining] as number) / 0x1_0000_0000;
  },
};
