/**
 * The address of a remote, whether the remote has proved to be there, and how much may be sent there.
 *
 * A sender without a key may have forged its address, and a long answer would then flood a stranger. So an unproven
 * address gets one fragment for each datagram that comes from it. That ends when the remote acknowledges a message by
 * an id that only its receiver can know. A remote with a key counts as proven at once.
 *
 * Invariant: a message that needs no acknowledgement is sent only in a size that the black hole detector watches.
 */

import { DATAGRAM_BYTES_MAX, FRAGMENT_BURST_MAX } from '../base/limits.ts';
import { BlackHoleDetector } from './black-hole.ts';
import type { Address, Way } from './interface.ts';
import type { PathSize } from './path-size.ts';

export class Route {
  address: Address;
  path: PathSize;
  blackHole: BlackHoleDetector;
  /** True if the remote has proved to be at `address`. */
  isProven: boolean;
  /** The bytes of a datagram that are not frames: the header and the seal. */
  readonly envelopeBytes: number;
  readonly #hasKey: boolean;
  readonly #sizeFor: (address: Address) => PathSize;
  /** True if an unproven remote has sent a datagram since it last got a fragment. */
  #hasAsked = false;

  constructor(options: {
    address: Address;
    hasKey: boolean;
    envelopeBytes: number;
    sizeFor: (address: Address) => PathSize;
  }) {
    const { address, hasKey, sizeFor } = options;
    this.address = address;
    this.envelopeBytes = options.envelopeBytes;
    this.#hasKey = hasKey;
    this.isProven = hasKey;
    this.#sizeFor = sizeFor;
    this.path = sizeFor(address);
    this.blackHole = new BlackHoleDetector(this.path.bytes);
  }

  move(to: Address): void {
    this.address = to;
    this.path = this.#sizeFor(to);
    this.blackHole = new BlackHoleDetector(this.path.bytes);
    this.isProven = this.#hasKey;
    this.#hasAsked = false;
  }

  heard(): void {
    this.#hasAsked = true;
  }

  get sizes(): Pick<Way, 'datagramBytes' | 'lostBytes'> {
    const { bytes, lostBytes } = this.blackHole.isReduced ? this.blackHole : this.path;
    return { datagramBytes: bytes, lostBytes };
  }

  /** The bytes of fragments that fit one datagram. Fragments are acknowledged, so they may use the probed size. */
  get fragmentBytesMax(): number {
    const { bytes } = this.blackHole.isReduced ? this.blackHole : this.path;
    return (this.isProven ? bytes : Math.min(bytes, DATAGRAM_BYTES_MAX)) - this.envelopeBytes;
  }

  /** The bytes of whole messages that fit one datagram. They are not acknowledged, so they never use a probed size. */
  get messageBytesMax(): number {
    return Math.min(this.fragmentBytesMax, this.blackHole.bytes - this.envelopeBytes);
  }

  /** How many fragments may be sent in one burst. */
  get burstMax(): number {
    return this.isProven ? FRAGMENT_BURST_MAX : Number(this.#hasAsked);
  }

  sentFragments(): void {
    this.#hasAsked = false;
  }
}
