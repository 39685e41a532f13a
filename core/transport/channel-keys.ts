/** The traffic keys between two boots (process incarnations), derived on first use. */

import { HEADER_BYTES, nonceOf } from '../wire/frame.ts';
import { type KeyRing, type SealedClass, trafficKey } from '../wire/keys.ts';
import { type Aead, type Crypto, open, seal } from '../wire/seal.ts';
import type { KeyClass } from './interface.ts';

/** The keys of both directions, derived from one key of the class. Null if the endpoint is insecure. */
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
  readonly own: Uint8Array;
  readonly other: Uint8Array;
  readonly clusterId: Uint8Array;
  /** The index of the key that is tried first. */
  readonly firstKey: number;
}

export class ChannelKeys {
  readonly #pairs: readonly KeyPair[];
  /** The index of the key that the remote used last. Outgoing datagrams are sealed with the same key. */
  #present: number;

  constructor(options: ChannelKeysOptions) {
    this.#pairs = pairsOf(options);
    this.#present = options.keys === null ? 0 : options.firstKey;
  }

  seal(header: Uint8Array, plaintext: Uint8Array): Uint8Array {
    const aead = (this.#pairs[this.#present] as KeyPair).sealer();
    return seal({ aead, header, nonce: nonceOf(header), plaintext });
  }

  /** Returns null if no key opens the datagram. */
  open(datagram: Uint8Array): Uint8Array | null {
    const nonce = nonceOf(datagram);
    for (let tried = 0; tried < this.#pairs.length; tried++) {
      const which = (this.#present + tried) % this.#pairs.length;
      const aead = (this.#pairs[which] as KeyPair).opener();
      const plaintext = open({ aead, datagram, headerBytes: HEADER_BYTES, nonce });
      if (plaintext === null) continue;
      this.#present = which;
      return plaintext;
    }
    return null;
  }
}

function pairsOf(options: ChannelKeysOptions): KeyPair[] {
  const { crypto, keys, keyClass, own, other, clusterId } = options;
  if (keys === null || keyClass === 'insecure') return [{ sealer: () => null, opener: () => null }];
  return (keys.classKeys.get(keyClass as SealedClass) ?? []).map((classKey) => {
    const derive = (sender: Uint8Array, receiver: Uint8Array) =>
      once(() => crypto.aead(trafficKey({ crypto, classKey, keyClass, clusterId, sender, receiver })));
    return { sealer: derive(own, other), opener: derive(other, own) };
  });
}

function once<T>(make: () => T): () => T {
  let made: { readonly value: T } | null = null;
  return () => {
    made ??= { value: make() };
    return made.value;
  };
}
