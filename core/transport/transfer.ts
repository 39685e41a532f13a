/**
 * The state of one fragmented message in flight: which fragments were sent, lost or acknowledged, and which is next.
 */

import { acknowledges, type Geometry } from '../wire/fragment.ts';
import { ACK_BITMAP_BYTES, type FragmentAck } from '../wire/frame.ts';
import type { Address, MayRepeat, OnSettled } from './interface.ts';

/** A message to send. If `to` is null, it goes to the remote's current address. */
export interface Outgoing {
  readonly message: Uint8Array;
  readonly to: Address | null;
  readonly onSettled: OnSettled | null;
  readonly mayRepeat?: MayRepeat | undefined;
}

const UNSENT = 0;
export const IN_FLIGHT = 1;
export const LOST = 2;
export const ACKNOWLEDGED = 3;

/** One transmission of a fragment. */
export interface SentFragment {
  readonly transfer: Transfer;
  readonly index: number;
  /** `order` numbers the transmissions of all messages, `transmission` those of this message. */
  readonly order: number;
  readonly transmission: number;
  readonly sentAt: number;
  /** How many fragments to this remote were in flight then. */
  readonly ahead: number;
  /** Its number among the fragments to all remotes, and how many of those may have been in the host's queue. */
  readonly uplinkOrder: number;
  readonly uplinkAhead: number;
  /** The fragment's first transmission; null if this is the first. */
  readonly original: SentFragment | null;
}

/** A transmission that was acknowledged, and how long that took. */
export interface Arrival {
  readonly order: number;
  readonly roundTripMs: number;
}

export interface Transfer extends Outgoing {
  readonly id: number;
  readonly shape: Geometry;
  readonly states: Uint8Array;
  /** The latest transmission of each fragment. */
  readonly sent: SentFragment[];
  /** The lowest fragment that is not acknowledged. */
  base: number;
  /**
   * `transmissions` counts the fragments sent, including retransmissions. `largestAcked` is the newest of them that was
   * acknowledged.
   */
  transmissions: number;
  largestAcked: number;
  /** The latest acknowledged fragment that was never retransmitted. */
  newestSentOnce: Arrival;
  nextUnsent: number;
  lost: number[];
  hasLoss: boolean;
  unacknowledged: number;
  /** When the transfer started or was last acknowledged. */
  lastAckAt: number;
  /** When the first fragment since the last acknowledgement or stall was sent; null if none was. */
  awaitedSince: number | null;
  /** How often the transfer has stalled since `lastAckAt`. */
  stalls: number;
  /** How many other transfers have ended since all its fragments were sent. */
  overtakenBy: number;
}

/** How many fragments beyond its base an acknowledgement can cover. */
const ACK_RANGE = ACK_BITMAP_BYTES * 8;

/** Whether an acknowledgement could report this fragment. Those further ahead are reported once the base advances. */
export function isReportable({ transfer, index }: SentFragment): boolean {
  return index <= transfer.base + ACK_RANGE;
}

/** Returns the fragment to send next: a lost one first, then one that was never sent. */
export function takeIndex(transfer: Transfer): number | null {
  for (;;) {
    const index = transfer.lost.shift();
    if (index === undefined) break;
    if (transfer.states[index] === LOST) return index;
  }
  if (transfer.nextUnsent >= transfer.shape.count) return null;
  // An acknowledgement could not report which of the fragments further ahead are lost.
  if (transfer.hasLoss && transfer.nextUnsent > transfer.base + ACK_RANGE) return null;
  return transfer.nextUnsent++;
}

/** Returns the latest transmissions of the newly acknowledged fragments. */
export function markAcknowledged(transfer: Transfer, ack: FragmentAck): SentFragment[] {
  const { states, shape } = transfer;
  // Unsent fragments can be acknowledged only as part of the whole message, which means that the receiver declines it.
  const isFullAck = ack.base === shape.count;
  const high = Math.min(shape.count, ack.base + 1 + ack.bitmap.length * 8);
  const arrived: SentFragment[] = [];
  for (let index = transfer.base; index < high; index++) {
    if (states[index] === ACKNOWLEDGED || !acknowledges(ack, index)) continue;
    if (states[index] === UNSENT && !isFullAck) continue;
    if (states[index] !== UNSENT) arrived.push(transfer.sent[index] as SentFragment);
    states[index] = ACKNOWLEDGED;
    transfer.unacknowledged--;
  }
  while (transfer.base < shape.count && states[transfer.base] === ACKNOWLEDGED) transfer.base++;
  return arrived;
}
