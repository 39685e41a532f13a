/**
 * The hello handshake discovers the boot id at an address, which a sender needs to derive the traffic key.
 *
 *   hello   := header (counter 0, no hint), nonce 12, body 32, tag 16 (or CRC-32C 4)
 *   request := challenge 16, zeros 16          reply := the request's challenge 16, cluster id 16
 *
 * The reply's header carries the responder's boot id. The responder is stateless: a reply depends only on the request,
 * its boot id and its cluster id.
 *
 * Invariants:
 * - A reply is exactly as large as its request, so an attacker cannot use hellos to amplify traffic.
 * - A reply is accepted only while its challenge is outstanding, which prevents replay.
 * - A request cannot pass for a reply, nor a reply for a request, since the kind is in the authenticated header.
 */

import { concatBytes } from '../base/bytes.ts';
import { encodeHeader, HEADER_BYTES, HINT_BYTES, type KeyClass } from './frame.ts';
import { CLUSTER_ID_BYTES } from './keys.ts';
import { type Aead, NONCE_BYTES, open, seal } from './seal.ts';

export const CHALLENGE_BYTES = 16;
const BODY_BYTES = CHALLENGE_BYTES + CLUSTER_ID_BYTES;
const PREFIX_BYTES = HEADER_BYTES + NONCE_BYTES;

export interface HelloBody {
  readonly challenge: Uint8Array;
  /** Zeros in a request. */
  readonly clusterId: Uint8Array;
}

export const NO_CLUSTER_ID: Uint8Array = new Uint8Array(CLUSTER_ID_BYTES);

/** `nonce` is NONCE_BYTES random bytes. `aead` has the hello key; it is null for an insecure endpoint. */
export function encodeHello(options: {
  kind: 'hello-request' | 'hello-reply';
  keyClass: KeyClass;
  aead: Aead | null;
  boot: Uint8Array;
  nonce: Uint8Array;
  body: HelloBody;
}): Uint8Array {
  const { kind, keyClass, aead, boot, nonce, body } = options;
  const header = encodeHeader({ kind, keyClass, boot, counter: 0, hint: new Uint8Array(HINT_BYTES) });
  return seal({
    aead,
    header: concatBytes([header, nonce]),
    nonce,
    plaintext: concatBytes([body.challenge, body.clusterId]),
  });
}

/** Returns the body of a hello whose header was decoded, or null if it is not authentic or has the wrong size. */
export function openHello(datagram: Uint8Array, aead: Aead | null): HelloBody | null {
  if (datagram.length < PREFIX_BYTES) return null;
  const nonce = datagram.subarray(HEADER_BYTES, PREFIX_BYTES);
  const body = open({ aead, datagram, headerBytes: PREFIX_BYTES, nonce });
  if (body === null || body.length !== BODY_BYTES) return null;
  return { challenge: body.slice(0, CHALLENGE_BYTES), clusterId: body.slice(CHALLENGE_BYTES) };
}
