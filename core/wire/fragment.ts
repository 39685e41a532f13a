/**
 * Splits messages into fragments and reassembles them.
 *
 * A message of `size` bytes in `count` fragments has parts of ceil(size / count) bytes, except for a shorter last part.
 * So (index, count, size) determine a fragment's offset in its message.
 *
 * Invariants:
 * - A geometry that no sender produces is rejected before any memory is allocated.
 * - A fragment inconsistent with the first one received for its message is rejected.
 * - Parts are copied, so an assembly retains no view of a datagram.
 */

import { assert } from '../base/assert.ts';
import { FRAGMENT_BYTES_MIN, MESSAGE_BYTES_MAX } from '../base/limits.ts';
import { ACK_BITMAP_BYTES, type Fragment, type FragmentAck } from './frame.ts';

export interface Geometry {
  readonly count: number;
  readonly size: number;
  readonly partBytes: number;
}

/** Returns the geometry with the fewest fragments of at most `partBytesMax` bytes that hold `size` bytes. */
export function geometry(size: number, partBytesMax: number): Geometry {
  assert(size > 0 && size <= MESSAGE_BYTES_MAX, () => `invalid message size: ${size} bytes`);
  assert(partBytesMax >= FRAGMENT_BYTES_MIN, () => `fragment size ${partBytesMax} is below the minimum`);
  const count = Math.ceil(size / partBytesMax);
  return { count, size, partBytes: Math.ceil(size / count) };
}

/** Returns the geometry that a fragment claims, or null if no sender uses it or the fragment's part does not fit it. */
export function claimedGeometry(fragment: Fragment): Geometry | null {
  const { index, count, size, part } = fragment;
  if (size > MESSAGE_BYTES_MAX || count < 2 || count > size || index >= count) return null;
  const partBytes = Math.ceil(size / count);
  const lastBytes = size - (count - 1) * partBytes;
  // At the minimum MTU, a message slightly larger than one datagram splits into two halves below the minimum size.
  if (partBytes < (count === 2 ? FRAGMENT_BYTES_MIN / 2 : FRAGMENT_BYTES_MIN) || lastBytes < 1) return null;
  if (part.length !== (index === count - 1 ? lastBytes : partBytes)) return null;
  return { count, size, partBytes };
}

/** Returns the part of a message that fragment `index` carries, as a view. */
export function fragmentPayload(message: Uint8Array, shape: Geometry, index: number): Uint8Array {
  assert(index < shape.count, () => `fragment index ${index} is not below ${shape.count}`);
  const low = index * shape.partBytes;
  return message.subarray(low, Math.min(low + shape.partBytes, shape.size));
}

/** Reassembles one message from its fragments. */
export class Assembly {
  readonly #shape: Geometry;
  readonly #message: Uint8Array;
  readonly #received: Uint8Array;
  #missingCount: number;
  /** All fragments below this one have arrived. */
  #base = 0;

  constructor(shape: Geometry) {
    this.#shape = shape;
    this.#message = new Uint8Array(shape.size);
    this.#received = new Uint8Array(shape.count);
    this.#missingCount = shape.count;
  }

  get size(): number {
    return this.#shape.size;
  }

  /** The whole message, or null while a fragment is missing. */
  get message(): Uint8Array | null {
    return this.#missingCount === 0 ? this.#message : null;
  }

  /** Returns false if `shape`, the geometry that the fragment claims, differs from the message's. */
  add(fragment: Fragment, shape: Geometry): boolean {
    if (shape.count !== this.#shape.count || shape.size !== this.#shape.size) return false;
    const { index, part } = fragment;
    if (this.#received[index] === 1) return true;
    this.#received[index] = 1;
    this.#missingCount--;
    this.#message.set(part, index * shape.partBytes);
    while (this.#base < shape.count && this.#received[this.#base] === 1) this.#base++;
    return true;
  }

  acknowledgement(id: number): FragmentAck {
    const first = this.#base + 1;
    const bits = Math.min(Math.max(this.#shape.count - first, 0), ACK_BITMAP_BYTES * 8);
    const bitmap = new Uint8Array(Math.ceil(bits / 8));
    for (let bit = 0; bit < bits; bit++) {
      if (this.#received[first + bit] === 1)
        bitmap[bit >>> 3] = (bitmap[bit >>> 3] as number) | (1 << (bit & 7));
    }
    return { id, base: this.#base, bitmap };
  }
}

/** Acknowledges all fragments of a message whose Assembly has been discarded. */
export function fullAcknowledgement(id: number, count: number): FragmentAck {
  return { id, base: count, bitmap: new Uint8Array(0) };
}

/** True if the acknowledgement covers fragment `index`. */
export function acknowledges(ack: FragmentAck, index: number): boolean {
  if (index < ack.base) return true;
  const bit = index - ack.base - 1;
  if (bit < 0 || bit >= ack.bitmap.length * 8) return false;
  return ((ack.bitmap[bit >>> 3] as number) & (1 << (bit & 7))) !== 0;
}
