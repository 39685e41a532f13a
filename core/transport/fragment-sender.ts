/**
 * The sending side of fragmented messages to one remote: scheduling, loss detection and timeouts. It performs no I/O,
 * and takes the time as an argument.
 *
 * A congestion window limits the fragments in flight.
 * - It doubles with each round trip until the first loss. After that it grows by about one per round trip.
 * - It shrinks on a loss, but only once for all fragments that were in flight then (as NewReno, RFC 5681 and 6582).
 * - It halves if the path's queues are full. Otherwise the loss is not due to congestion, and the window shrinks by a
 *   fifth (Fu and Liew, "TCP Veno", 2003).
 *
 * A fragment counts as lost in three cases:
 * - A fragment of the same message that was sent three or more transmissions later was acknowledged (RFC 9002 §6.1.1).
 *   Other messages do not count, because each has its own acknowledgements.
 * - Nothing was acknowledged for the retransmission timeout, or RTO (RFC 6298, with Karn's rule).
 * - No fragment of its message was acknowledged for four RTOs.
 *
 * Invariants:
 * - An acknowledged fragment is never retransmitted.
 * - At most `window` fragments are in flight.
 * - The messages in flight fit the receiver's per-sender limits.
 * - Transfers are served round-robin, so that a large one does not block a small one.
 */

import { assert } from '../base/assert.ts';
import {
  FRAGMENT_BYTES_MIN,
  FRAGMENT_WINDOW_MAX,
  FRAGMENT_WINDOW_MIN,
  FRAGMENT_WINDOW_START,
  REASSEMBLY_BYTES_PER_SENDER,
  REASSEMBLY_MESSAGES_PER_SENDER,
  RESEND_MAX_MS,
  RESEND_MIN_MS,
  RESEND_START_MS,
  TRANSFER_STALL_MS,
} from '../base/limits.ts';
import { fragmentPayload, type Geometry, geometry } from '../wire/fragment.ts';
import type { Fragment, FragmentAck } from '../wire/frame.ts';
import type { Address } from './interface.ts';
import {
  ACKNOWLEDGED,
  IN_FLIGHT,
  LOST,
  markAcknowledged,
  type Outgoing,
  type Transfer,
  takeIndex,
} from './transfer.ts';

export type { Outgoing };

/** A fully delivered message, and how it was fragmented. */
export interface Delivered extends Outgoing {
  readonly id: number;
  readonly shape: Geometry;
  /** Each fragment was sent only once, so no late acknowledgement of this message will come. */
  readonly isNeverRetransmitted: boolean;
}

interface QueuedMessage extends Outgoing {
  readonly addedAt: number;
}

interface SentFragment {
  readonly transfer: Transfer;
  readonly index: number;
  /** `order` numbers the transmissions of all messages, `transmission` those of this message. */
  readonly order: number;
  readonly transmission: number;
  readonly sentAt: number;
}

const REORDERING_THRESHOLD = 3;
/** With fewer fragments than this in the path's queues, a loss is not attributed to congestion. */
const CONGESTED_QUEUE_FRAGMENTS_MIN = 3;
/**
 * How many transfers are interleaved. With more, each would be idle for so long on a slow link that both ends time out.
 */
const ACTIVE_TRANSFERS_MAX = 8;
/** A message has stalled after this many RTOs without an acknowledgement, even if other messages make progress. */
const STALLED_AFTER_RTOS = 4;

export class FragmentSender {
  #partBytesMax: number;
  readonly #nextId: () => number;
  #waiting: QueuedMessage[] = [];
  #active: Transfer[] = [];
  #activeBytes = 0;
  #roundRobinCursor = 0;
  #sentFragments: SentFragment[] = [];
  #nextOrder = 1;
  #recoveryOrder = 0;
  #window = FRAGMENT_WINDOW_START;
  /** The slow start threshold: what the path carried at the last loss. Above it the window grows slowly. */
  #slowStartThreshold = FRAGMENT_WINDOW_MAX;
  #roundTripMs: number | null = null;
  #variationMs = 0;
  /** The shortest round trip so far: the one with empty queues. */
  #minRoundTripMs = Number.POSITIVE_INFINITY;
  #backoff = 1;
  /** When the retransmission timer started: at the last progress, or when a fragment was sent with none in flight. */
  #timerStartedAt = 0;
  #lastAckAt = Number.NEGATIVE_INFINITY;
  resent = 0;
  /** The number of retransmission timeouts since the last acknowledgement. */
  timeouts = 0;
  /** The total size of the messages that are not yet delivered, timed out or cancelled. */
  queuedBytes = 0;

  /** `nextId` gives each message an id that no other message of the sender's boot has. */
  constructor(options: { partBytesMax: number; nextId: () => number }) {
    this.#partBytesMax = options.partBytesMax;
    this.#nextId = options.nextId;
  }

  get window(): number {
    return Math.floor(this.#window);
  }

  get inFlight(): number {
    return this.#sentFragments.length;
  }

  /** The number of messages that are not yet delivered or timed out. */
  get count(): number {
    return this.#active.length + this.#waiting.length;
  }

  get idle(): boolean {
    return this.count === 0;
  }

  /** The smoothed round trip, or null before the first measurement. */
  get roundTripMs(): number | null {
    return this.#roundTripMs;
  }

  get resendMs(): number {
    const timeoutMs =
      this.#roundTripMs === null ? RESEND_START_MS : this.#roundTripMs + Math.max(1, 4 * this.#variationMs);
    return Math.min(RESEND_MAX_MS, Math.max(RESEND_MIN_MS, timeoutMs) * this.#backoff);
  }

  /** When `expire` is due; null while nothing is in flight. */
  get deadline(): number | null {
    if (this.#active.length === 0) return null;
    let deadline = this.#timerStartedAt + this.resendMs;
    for (const transfer of this.#active)
      deadline = Math.min(deadline, transfer.lastAckAt + TRANSFER_STALL_MS);
    return deadline;
  }

  add(outgoing: Outgoing, nowMs: number): void {
    this.#waiting.push({ ...outgoing, addedAt: nowMs });
    this.queuedBytes += outgoing.message.length;
    this.#activate(nowMs);
  }

  #activate(nowMs: number, countMax = ACTIVE_TRANSFERS_MAX): void {
    for (;;) {
      const next = this.#waiting[0];
      if (next === undefined || this.#active.length >= countMax) return;
      if (this.#activeBytes + next.message.length > REASSEMBLY_BYTES_PER_SENDER) return;
      this.#waiting.shift();
      if (this.#active.length === 0) this.#timerStartedAt = nowMs;
      this.#activeBytes += next.message.length;
      this.#active.push(this.#createTransfer(next, nowMs));
    }
  }

  #createTransfer(outgoing: Outgoing, nowMs: number): Transfer {
    const { length } = outgoing.message;
    // The path may have grown since the message was queued, but a receiver accepts no fewer than two fragments.
    const halfBytes = Math.max(FRAGMENT_BYTES_MIN, Math.ceil(length / 2));
    const shape = geometry(length, Math.min(this.#partBytesMax, halfBytes));
    return {
      ...outgoing,
      id: this.#nextId(),
      shape,
      states: new Uint8Array(shape.count),
      retransmitted: new Uint8Array(shape.count),
      base: 0,
      transmissions: 0,
      largestAcked: 0,
      nextUnsent: 0,
      lost: [],
      unacknowledged: shape.count,
      lastAckAt: nowMs,
      stalls: 0,
    };
  }

  /** Sets the maximum fragment size. Transfers with larger fragments restart. */
  resize(partBytesMax: number, nowMs: number): void {
    this.#partBytesMax = partBytesMax;
    this.restart(({ shape }) => shape.partBytes > partBytesMax, nowMs);
  }

  /** Restarts transfers under new ids. Fragments that have already arrived are sent again. */
  restart(predicate: (transfer: Pick<Delivered, 'shape'>) => boolean, nowMs: number): void {
    const outdated = new Set(this.#active.filter(predicate));
    if (outdated.size === 0) return;
    this.#sentFragments = this.#sentFragments.filter(({ transfer }) => !outdated.has(transfer));
    this.#active = this.#active.map((transfer) =>
      outdated.has(transfer)
        ? { ...this.#createTransfer(transfer, nowMs), lastAckAt: transfer.lastAckAt }
        : transfer,
    );
  }

  /** Whether a message with this id is in flight. */
  has(id: number): boolean {
    return this.#active.some((transfer) => transfer.id === id);
  }

  /** Whether a message other than a reply is in flight to this address. */
  sendsTo(address: Address): boolean {
    return this.#active.some(({ to }) => to === address);
  }

  /** Returns the next fragment, which then counts as sent. Returns null if the window is full or nothing is left. */
  next(nowMs: number): { readonly fragment: Fragment; readonly to: Address | null } | null {
    if (this.#sentFragments.length >= this.window) return null;
    const next = this.#take(nowMs);
    if (next !== null || this.#active.length >= REASSEMBLY_MESSAGES_PER_SENDER) return next;
    // All fragments of the active transfers are in flight, and the window has room for another transfer.
    this.#activate(nowMs, this.#active.length + 1);
    return this.#take(nowMs);
  }

  #take(nowMs: number): { readonly fragment: Fragment; readonly to: Address | null } | null {
    for (let tried = 0; tried < this.#active.length; tried++) {
      const transfer = this.#active[this.#roundRobinCursor++ % this.#active.length] as Transfer;
      const index = takeIndex(transfer);
      if (index === null) continue;
      if (transfer.states[index] === LOST) {
        transfer.retransmitted[index] = 1;
        this.resent++;
      }
      transfer.states[index] = IN_FLIGHT;
      if (this.#sentFragments.length === 0) this.#timerStartedAt = nowMs;
      const transmission = ++transfer.transmissions;
      this.#sentFragments.push({ transfer, index, order: this.#nextOrder++, transmission, sentAt: nowMs });
      const { id, shape } = transfer;
      const part = fragmentPayload(transfer.message, shape, index);
      return { fragment: { id, index, count: shape.count, size: shape.size, part }, to: transfer.to };
    }
    return null;
  }

  /** Returns the messages that this acknowledgement completes. A late one, for an unknown message, changes nothing. */
  acknowledge(ack: FragmentAck, nowMs: number): readonly Delivered[] {
    const transfer = this.#active.find((candidate) => candidate.id === ack.id);
    if (transfer === undefined) return [];
    const newlyAcked = markAcknowledged(transfer, ack);
    if (newlyAcked === 0) return [];
    const arrivedCount = Math.min(newlyAcked, transfer.transmissions);
    transfer.lastAckAt = nowMs;
    transfer.stalls = 0;
    this.#lastAckAt = nowMs;
    this.#timerStartedAt = nowMs;
    this.timeouts = 0;
    this.#removeAcknowledged(nowMs);
    this.#findLost();
    const growth = this.#window < this.#slowStartThreshold ? arrivedCount : arrivedCount / this.#window;
    this.#window = Math.min(FRAGMENT_WINDOW_MAX, this.#window + growth);
    if (transfer.unacknowledged > 0) return [];
    this.#remove(transfer, nowMs);
    return [{ ...transfer, isNeverRetransmitted: transfer.transmissions === transfer.shape.count }];
  }

  /** Removes acknowledged fragments. The newest one that was sent only once gives the round trip (Karn). */
  #removeAcknowledged(nowMs: number): void {
    let newest: SentFragment | null = null;
    this.#sentFragments = this.#sentFragments.filter((sent) => {
      if (sent.transfer.states[sent.index] !== ACKNOWLEDGED) return true;
      sent.transfer.largestAcked = Math.max(sent.transfer.largestAcked, sent.transmission);
      if (sent.transfer.retransmitted[sent.index] === 0) newest = sent;
      // An acknowledgement right after a retransmission suggests a fast link that lost the earlier copies.
      else if (nowMs - sent.sentAt < RESEND_MIN_MS / 4) this.#backoff = 1;
      return false;
    });
    if (newest !== null) this.#measure(nowMs - (newest as SentFragment).sentAt);
  }

  #measure(sampleMs: number): void {
    // On a slow link, only a sample ends the backoff (RFC 6298, section 5). With a timeout below the round trip,
    // every fragment would be retransmitted, and none would ever give a sample.
    this.#backoff = 1;
    this.#minRoundTripMs = Math.min(this.#minRoundTripMs, sampleMs);
    if (this.#roundTripMs === null) {
      this.#roundTripMs = sampleMs;
      this.#variationMs = sampleMs / 2;
      return;
    }
    this.#variationMs = 0.75 * this.#variationMs + 0.25 * Math.abs(this.#roundTripMs - sampleMs);
    this.#roundTripMs = 0.875 * this.#roundTripMs + 0.125 * sampleMs;
  }

  #findLost(): void {
    const queuedFragments =
      this.#window * (1 - this.#minRoundTripMs / (this.#roundTripMs ?? Number.POSITIVE_INFINITY));
    this.#markLost(
      (sent) => sent.transmission + REORDERING_THRESHOLD <= sent.transfer.largestAcked,
      queuedFragments < CONGESTED_QUEUE_FRAGMENTS_MIN ? 0.8 : 0.5,
    );
  }

  /** `decreaseFactor` is the fraction of the window that remains after a loss. */
  #markLost(isLost: (sent: SentFragment) => boolean, decreaseFactor: number): void {
    let highestLostOrder = 0;
    this.#sentFragments = this.#sentFragments.filter((sent) => {
      if (!isLost(sent)) return true;
      sent.transfer.states[sent.index] = LOST;
      sent.transfer.lost.push(sent.index);
      highestLostOrder = Math.max(highestLostOrder, sent.order);
      return false;
    });
    if (highestLostOrder <= this.#recoveryOrder) return;
    this.#window = Math.max(FRAGMENT_WINDOW_MIN, this.#window * decreaseFactor);
    this.#slowStartThreshold = this.#window;
    this.#recoveryOrder = this.#nextOrder - 1;
  }

  /**
   * Call this at the deadline. If nothing was acknowledged for the RTO, all fragments in flight count as lost. Returns
   * the messages that have timed out.
   */
  expire(nowMs: number): readonly Outgoing[] {
    if (nowMs >= this.#timerStartedAt + this.resendMs) {
      this.#markLost(() => true, 0.5);
      this.timeouts++;
      this.#backoff = Math.min(this.#backoff * 2, RESEND_MAX_MS / RESEND_MIN_MS);
      this.#timerStartedAt = nowMs;
    }
    this.#markStalledLost(nowMs);
    // Use the same addition as `deadline`. A subtraction could round differently, so that the timer would fire with
    // nothing expired.
    const hasTimedOut = (sinceMs: number) => sinceMs + TRANSFER_STALL_MS <= nowMs;
    // If the remote is unresponsive, a queued message times out as early as one in flight.
    const isExpired = ({ addedAt }: QueuedMessage) => hasTimedOut(addedAt) && hasTimedOut(this.#lastAckAt);
    const unsent = this.#takeWaiting(isExpired);
    const timedOut = this.#active.filter(({ lastAckAt: heardAt }) => hasTimedOut(heardAt));
    for (const transfer of timedOut) this.#remove(transfer, nowMs);
    return [...timedOut, ...unsent];
  }

  /**
   * All fragments of one message may be lost while others get through, for example because only its datagrams are too
   * large for the path.
   */
  #markStalledLost(nowMs: number): void {
    const silentMs = STALLED_AFTER_RTOS * this.resendMs;
    const hasStalled = ({ transfer, sentAt }: SentFragment): boolean =>
      Math.max(transfer.lastAckAt, sentAt) + silentMs <= nowMs;
    const stalled = new Set(this.#sentFragments.filter(hasStalled).map(({ transfer }) => transfer));
    for (const transfer of stalled) this.timeouts = Math.max(this.timeouts, ++transfer.stalls);
    if (stalled.size > 0) this.#markLost(hasStalled, 0.5);
  }

  #remove(transfer: Transfer, nowMs: number): void {
    this.#active = this.#active.filter((candidate) => candidate !== transfer);
    this.#sentFragments = this.#sentFragments.filter((sent) => sent.transfer !== transfer);
    this.#activeBytes -= transfer.shape.size;
    this.queuedBytes -= transfer.shape.size;
    assert(
      this.#activeBytes >= 0,
      () => `the size of the active transfers is negative: ${this.#activeBytes}`,
    );
    this.#activate(nowMs);
  }

  /** Cancels and returns the undelivered messages that match `predicate`. */
  cancel(predicate: (outgoing: Outgoing) => boolean, nowMs: number): Outgoing[] {
    const unsent = this.#takeWaiting(predicate);
    const active = this.#active.filter(predicate);
    for (const transfer of active) this.#remove(transfer, nowMs);
    return [...active, ...unsent];
  }

  #takeWaiting(predicate: (waiting: QueuedMessage) => boolean): readonly Outgoing[] {
    const taken = this.#waiting.filter(predicate);
    this.#waiting = this.#waiting.filter((candidate) => !predicate(candidate));
    for (const { message } of taken) this.queuedBytes -= message.length;
    return taken;
  }
}
