/**
 * Finds out how large the datagrams to one remote may be (RFC 8899).
 *
 * A path silently loses datagrams that are too large for it, and where ICMP is filtered the sender hears nothing of it.
 * So the sender starts with datagrams of DATAGRAM_BYTES_MAX. It uses a larger size only after a probe of that size has
 * arrived. black-hole.ts handles paths that carry less.
 *
 * A probe is a fragment of a message that was already delivered, padded to the size. The receiver acknowledges that
 * message once more and drops the fragment. So a lost probe loses nothing, and every version of bramble answers probes.
 *
 * Probes follow large messages, because smaller ones gain nothing. So an idle path has no timer. Only fragments use the
 * larger size: endpoints do not acknowledge whole messages, so the sender could not tell that the path has shrunk.
 *
 * Invariants:
 * - Only one probe is on the way at a time.
 * - A size is used only after a probe of it was acknowledged, and no longer once the path has shrunk.
 */

import { Writer } from '../base/bytes.ts';
import {
  DATAGRAM_BYTES_MAX,
  PATH_BYTES_PROBED,
  PROBE_LOST_MS,
  PROBE_PAUSE_MS,
  PROBE_TRIES,
} from '../base/limits.ts';
import { type Fragment, type FragmentAck, writeFiller, writeFrame } from '../wire/frame.ts';

/** The headers of IPv6 and UDP. */
const HEADERS_BYTES = 48;

interface Probe {
  readonly id: number;
  readonly count: number;
  readonly sentAt: number;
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
  #restsUntil = Number.NEGATIVE_INFINITY;

  /**
   * `fixedBytes` is the size of a path if it is known; null lets probes find it. `packetBytesMax` is the largest packet
   * that leaves this machine.
   */
  constructor(fixedBytes: number | null, packetBytesMax = Number.POSITIVE_INFINITY) {
    this.#candidates = PATH_BYTES_PROBED.filter((bytes) => bytes + HEADERS_BYTES <= packetBytesMax);
    this.isFixed = fixedBytes !== null;
    this.bytes = fixedBytes ?? DATAGRAM_BYTES_MAX;
  }

  /** Returns the size of the probe to send now, or null. */
  due(nowMs: number): number | null {
    if (this.isFixed || nowMs < this.#restsUntil) return null;
    if (this.#probe !== null) {
      if (nowMs < this.#probe.sentAt + PROBE_LOST_MS) return null;
      this.#probe = null;
      if (this.#tries >= PROBE_TRIES) this.#reject();
    }
    const size = this.#candidates[this.#candidate];
    if (size !== undefined && size > this.bytes) return size;
    this.#restsUntil = nowMs + PROBE_PAUSE_MS;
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

  /** Returns true if `ack` acknowledges the probe. The path then carries more than was known. */
  acknowledged(ack: FragmentAck): boolean {
    if (this.#probe === null || ack.id !== this.#probe.id || ack.base < this.#probe.count) return false;
    this.#probe = null;
    this.#tries = 0;
    this.bytes = this.#candidates[this.#candidate] as number;
    if (this.lostBytes <= this.bytes) this.lostBytes = 0;
    return true;
  }

  /** Goes back to small datagrams after repeated losses. Returns false if their size cannot be the cause. */
  shrink(): boolean {
    if (this.isFixed || this.bytes === DATAGRAM_BYTES_MAX) return false;
    this.bytes = DATAGRAM_BYTES_MAX;
    this.#probe = null;
    this.#tries = 0;
    this.#candidate = 0;
    this.#restsUntil = Number.NEGATIVE_INFINITY;
    return true;
  }
}

/** Returns the plaintext of a probe: the fragment, if there is one, padded up to `sizeBytes`. */
export function probeOf(fragment: Fragment | null, sizeBytes: number): Uint8Array {
  const writer = new Writer();
  if (fragment !== null) writeFrame(writer, { type: 'fragment', ...fragment });
  writeFiller(writer, sizeBytes - writer.size);
  return writer.finish();
}
