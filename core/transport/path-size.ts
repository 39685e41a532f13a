/**
 * Path MTU discovery for one remote (RFC 8899).
 *
 * A path drops datagrams that are too large for it, and where ICMP is filtered the sender is not notified. The sender
 * therefore starts with DATAGRAM_BYTES_MAX, and uses a larger size only after a probe of that size has arrived.
 * black-hole.ts handles paths that carry less.
 *
 * A probe is a padded fragment of a message that was already delivered. The receiver acknowledges that message again
 * and drops the fragment. A lost probe therefore loses no data.
 *
 * Probes follow large messages, because smaller ones would not benefit, so an idle path needs no timer. Only fragments
 * use the larger size: unfragmented messages are not acknowledged, so the sender could not detect that the MTU has
 * shrunk.
 *
 * Invariants:
 * - At most one probe is in flight.
 * - A size is used only after its probe was acknowledged, and only until the MTU shrinks.
 */

import { Writer } from '../base/bytes.ts';
import {
  DATAGRAM_BYTES_MAX,
  MTU_PROBE_TIMEOUT_MS,
  MTU_REPROBE_INTERVAL_MS,
  PATH_BYTES_PROBED,
  PROBE_TRIES,
} from '../base/limits.ts';
import { type Fragment, type FragmentAck, writeFrame, writePadding } from '../wire/frame.ts';

/** The headers of IPv6 and UDP. */
const HEADERS_BYTES = 48;

export interface Probe {
  readonly id: number;
  readonly count: number;
  readonly sentAt: number;
}

export function isAckOf<Sent extends Probe>(probe: Sent | null, { id, base }: FragmentAck): probe is Sent {
  return probe !== null && id === probe.id && base >= probe.count;
}

export class PathSize {
  /** The largest datagram that the path is known to carry. */
  bytes: number;
  /** The smallest size that was lost repeatedly and is not used; 0 if there is none. */
  lostBytes = 0;
  readonly isFixed: boolean;
  readonly #candidates: readonly number[];
  /** The index of the candidate that is tried now. */
  #candidate = 0;
  #tries = 0;
  #probe: Probe | null = null;
  #pausedUntil = Number.NEGATIVE_INFINITY;

  /**
   * `fixedBytes` is the path's datagram size if it is known; null enables probing. `packetBytesMax` is the largest
   * packet that can leave this machine.
   */
  constructor(fixedBytes: number | null, packetBytesMax = Number.POSITIVE_INFINITY) {
    this.#candidates = PATH_BYTES_PROBED.filter((bytes) => bytes + HEADERS_BYTES <= packetBytesMax);
    this.isFixed = fixedBytes !== null;
    this.bytes = fixedBytes ?? DATAGRAM_BYTES_MAX;
  }

  /** Returns the size of the probe to send now, or null. */
  due(nowMs: number): number | null {
    if (this.isFixed || nowMs < this.#pausedUntil) return null;
    if (this.#probe !== null) {
      if (nowMs < this.#probe.sentAt + MTU_PROBE_TIMEOUT_MS) return null;
      this.#probe = null;
      if (this.#tries >= PROBE_TRIES) this.#reject();
    }
    const size = this.#candidates[this.#candidate];
    if (size !== undefined && size > this.bytes) return size;
    this.#pausedUntil = nowMs + MTU_REPROBE_INTERVAL_MS;
    this.#candidate = 0;
    return null;
  }

  #reject(): void {
    this.lostBytes = this.#candidates[this.#candidate] as number;
    this.#candidate++;
    this.#tries = 0;
  }

  sent({ id, count }: Fragment, nowMs: number): void {
    this.#probe = { id, count, sentAt: nowMs };
    this.#tries++;
  }

  /** Returns true if `ack` acknowledges the probe. `bytes` is then raised to the probe's size. */
  acknowledged(ack: FragmentAck): boolean {
    if (!isAckOf(this.#probe, ack)) return false;
    this.#probe = null;
    this.#tries = 0;
    this.bytes = this.#candidates[this.#candidate] as number;
    if (this.lostBytes <= this.bytes) this.lostBytes = 0;
    return true;
  }

  /** Falls back to the default size after repeated losses. Returns false if the size cannot be the cause. */
  shrink(): boolean {
    if (this.isFixed || this.bytes === DATAGRAM_BYTES_MAX) return false;
    this.bytes = DATAGRAM_BYTES_MAX;
    this.#probe = null;
    this.#tries = 0;
    this.#candidate = 0;
    this.#pausedUntil = Number.NEGATIVE_INFINITY;
    return true;
  }
}

/** Returns the plaintext of a probe: the fragment, if there is one, padded up to `sizeBytes`. */
export function encodeProbe(fragment: Fragment | null, sizeBytes: number): Uint8Array {
  const writer = new Writer();
  if (fragment !== null) writeFrame(writer, { type: 'fragment', ...fragment });
  writePadding(writer, sizeBytes - writer.size);
  return writer.finish();
}
