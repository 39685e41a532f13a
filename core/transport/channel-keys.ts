/** The traffic keys between two boots (process incarnations), derived on first use. */

import { HEADER_BYTES, nonceOf } from '../wire/frame.ts';
import { type KeyRing, type SealedClass, trafficKey } from '../wire/keys.ts';
import { type Aead, type Crypto, NONCE_BYTES, open, seal } from '../wire/seal.ts';
import type { KeyClass } from './interface.ts';

/**
 * The traffic keys for both directions, derived from one class key (wire/keys.ts). Both are null on an insecure
 * endpoint.
 */
interface KeyPair {
  readonly sealer: () => Aead | null;
  readonly opener: () => Aead | null;
}

export interface ChannelKeysOptions {
  readonly crypto: Crypto;
  /** Null if the endpoint is insecure. */
  readonly keys: KeyRing | null;
  readonly keyClass: KeyClass;
  /** The local and the remote boot id. */
  readonly localBoot: Uint8Array;
  readonly remoteBoot: Uint8Array;
  readonly clusterId: Uint8Array;
  /** The index of the key that is tried first. */
  readonly firstKey: number;
}

/** Each datagram's nonce is written here. A cipher reads it only during the call. */
const nonceBytes = new Uint8Array(NONCE_BYTES);

export class ChannelKeys {
  readonly #pairs: readonly KeyPair[];
  /** The index of the key that the remote used last. Outgoing datagrams are sealed with the same key. */
  #currentIndex: number;

  constructor(options: ChannelKeysOptions) {
    this.#pairs = deriveKeyPairs(options);
    this.#currentIndex = options.keys === null ? 0 : options.firstKey;
  }

  seal(header: Uint8Array, plaintext: Uint8Array): Uint8Array {
    const aead = (this.#pairs[this.#currentIndex] as KeyPair).sealer();
    return seal({ aead, header, nonce: nonceOf(header, nonceBytes), plaintext });
  }

  /** Returns null if no key opens the datagram. */
  open(datagram: Uint8Array): Uint8Array | null {
    const nonce = nonceOf(datagram, nonceBytes);
    for (let attempt = 0; attempt < this.#pairs.length; attempt++) {
      const index = (this.#currentIndex + attempt) % this.#pairs.length;
      const aead = (this.#pairs[index] as KeyPair).opener();
      const plaintext = open({ aead, datagram, headerBytes: HEADER_BYTES, nonce });
      if (plaintext === null) continue;
      this.#currentIndex = index;
      return plaintext;
    }
    return null;
  }
}

function deriveKeyPairs(options: ChannelKeysOptions): KeyPair[] {
  const { crypto, keys, keyClass, localBoot: local, remoteBoot: remote, clusterId } = options;
  if (keys === null || keyClass === 'insecure') return [{ sealer: () => null, opener: () => null }];
  return (keys.classKeys.get(keyClass as SealedClass) ?? []).map((classKey) => {
    const derive = (sender: Uint8Array, receiver: Uint8Array) => {
      let aead: Aead | undefined;
      return () =>
        (aead ??= crypto.aead(trafficKey({ crypto, classKey, keyClass, clusterId, sender, receiver })));
    };
    return { sealer: derive(local, remote), opener: derive(remote, local) };
  });
}
