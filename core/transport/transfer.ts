/**
 * The state of one fragmented message in flight: which fragments were sent, lost or acknowledged, and which is next.
 */

import { acknowledges, type Geometry } from '../wire/fragment.ts';
import { ACK_BITMAP_BYTES, type FragmentAck } from '../wire/frame.ts';
import type { Address, OnSettled } from './interface.ts';

/** A message to send. If `to` is null, it goes to the remote's current address. */
export interface Outgoing {
  readonly message: Uint8Array;
  readonly to: Address | null;
  readonly onSettled: OnSettled | null;
}

const UNSENT = 0;
export const IN_FLIGHT = 1;
export const LOST = 2;
export const ACKNOWLEDGED = 3;

export interface Transfer extends Outgoing {
  readonly id: number;
  readonly shape: Geometry;
  readonly states: Uint8Array;
  readonly retransmitted: Uint8Array;
  /** The lowest fragment that is not acknowledged. */
  base: number;
  /**
   * `transmissions` counts the fragments sent, including retransmissions. `largestAcked` is the newest of them that was
   * acknowledged.
   */
  transmissions: number;
  largestAcked: number;
  nextUnsent: number;
  lost: number[];
  unacknowledged: number;
  /** When the transfer started or was last acknowledged. */
  lastAckAt: number;
  /** How often the transfer has stalled since `lastAckAt`. */
  stalls: number;
}

/** How many fragments beyond its base an acknowledgement can cover. */
const ACK_RANGE = ACK_BITMAP_BYTES * 8;

/** Returns the fragment to send next: a lost one first, then one that was never sent. */
export function takeIndex(transfer: Transfer): number | null {
  for (;;) {
    const index = transfer.lost.shift();
    if (index === undefined) break;
    if (transfer.states[index] === LOST) return index;
  }
  if (transfer.nextUnsent >= transfer.shape.count) return null;
  // An acknowledgement cannot cover fragments further ahead.
  if (transfer.nextUnsent > transfer.base + ACK_RANGE) return null;
  return transfer.nextUnsent++;
}

/** Returns the number of newly acknowledged fragments. */
export function markAcknowledged(transfer: Transfer, ack: FragmentAck): number {
  const { states, shape } = transfer;
  // Unsent fragments can be acknowledged only as part of the whole message, which means that the receiver declines it.
  const isFullAck = ack.base === shape.count;
  const high = Math.min(shape.count, ack.base + 1 + ack.bitmap.length * 8);
  let newlyAcked = 0;
  for (let index = transfer.base; index < high; index++) {
    if (states[index] === ACKNOWLEDGED || !acknowledges(ack, index)) continue;
    if (states[index] === UNSENT && !isFullAck) continue;
    states[index] = ACKNOWLEDGED;
    newlyAcked++;
  }
  while (transfer.base < shape.count && states[transfer.base] === ACKNOWLEDGED) transfer.base++;
  transfer.unacknowledged -= newlyAcked;
  return newlyAcked;
}
