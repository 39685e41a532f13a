/**
 * The fragments in flight to one remote: measures their round trip, and decides which of them are lost (RFC 9002 §6.1,
 * RFC 8985). It performs no I/O, and takes the time as an argument.
 *
 * A fragment is lost only if a later one has arrived, and then in two cases:
 * - The path has never reordered fragments, and one of the same message that was sent three or more transmissions later
 *   was acknowledged. Other messages do not count, because each has its own acknowledgements.
 * - Its acknowledgement is later than that of the later fragment by more than the reordering window, which follows
 *   the reordering that the path has shown.
 */

import { FRAGMENT_WINDOW_START, REORDERING_DEFAULT_MS } from '../base/limits.ts';
import { SmoothedTime } from '../base/smoothing.ts';
import {
  ACKNOWLEDGED,
  type Arrival,
  IN_FLIGHT,
  isReportable,
  LOST,
  type SentFragment,
  type Transfer,
} from './transfer.ts';
import { DelayWindow, type Uplink } from './uplink.ts';

const REORDERING_THRESHOLD = 3;
/** The window exceeds the longest reordering by this factor, and by the granularity of timers. */
const REORDERING_MARGIN = 1.25;
/** Each round trip with a loss shortens the window by this factor, so that one late fragment does not delay recovery forever. */
const REORDERING_DECAY = 0.9;

export class Flight {
  /** In the order of sending. */
  #fragments: SentFragment[] = [];
  /**
   * The fragments that cannot be acknowledged until an earlier one is retransmitted. They do not count as in flight,
   * since they could fill the window and prevent that retransmission.
   */
  #blockedCount = 0;
  /** The number of the latest transmission. */
  lastOrder = 0;
  readonly roundTrip = new SmoothedTime();
  readonly #delayWindow = new DelayWindow(FRAGMENT_WINDOW_START);
  readonly #baseline = new SmoothedTime();
  readonly #uplinkBaseline = new SmoothedTime();
  readonly #uplink: Uplink | undefined;
  /** The shortest round trip so far: the one with empty queues. */
  #minRoundTripMs = Number.POSITIVE_INFINITY;
  /** The latest transmission that has arrived. */
  #newest: Arrival = { order: 0, roundTripMs: 0 };
  /** The same among the fragments that were sent only once. */
  #newestSentOnce = this.#newest;
  /** The reordering window; null if the path has never reordered fragments. */
  #reorderingMs: number | null = null;
  /** The last transmission before the reordering window last decayed. */
  #decayOrder = 0;

  constructor(uplink: Uplink | undefined) {
    this.#uplink = uplink;
  }

  get count(): number {
    return this.#fragments.length - this.#blockedCount;
  }

  /** Whether another fragment would cause too long a delay. */
  get isFull(): boolean {
    return this.#uplink !== undefined && this.count + 1 > this.#delayWindow.size;
  }

  /** The share of the round trip that fragments spend in queues. */
  get queueShare(): number {
    const { meanMs } = this.roundTrip;
    return meanMs === null ? 0 : 1 - this.#minRoundTripMs / (meanMs || 1);
  }

  add(transfer: Transfer, index: number, nowMs: number): void {
    const previous = transfer.sent[index];
    const uplinkAhead = this.#uplink?.queuedCount ?? 0;
    const sent = {
      transfer,
      index,
      order: ++this.lastOrder,
      transmission: ++transfer.transmissions,
      sentAt: nowMs,
      ahead: this.count,
      uplinkOrder: this.#uplink?.sent(nowMs) ?? 0,
      uplinkAhead,
      original: previous === undefined ? null : (previous.original ?? previous),
    };
    transfer.states[index] = IN_FLIGHT;
    transfer.sent[index] = sent;
    this.#fragments.push(sent);
  }

  /** Forgets the fragments of a transfer that has ended. `hasLeft`: they are no longer in the host's queue. */
  remove(transfer: Transfer, hasLeft = false): void {
    if (hasLeft) for (const sent of transfer.sent) this.#uplink?.acknowledged(sent.uplinkOrder);
    this.#keep((sent) => sent.transfer !== transfer);
  }

  #keep(isKept: (sent: SentFragment) => boolean): void {
    this.#fragments = this.#fragments.filter(isKept);
    this.#blockedCount = 0;
    for (const sent of this.#fragments)
      if (sent.transfer.hasLoss && !isReportable(sent)) this.#blockedCount++;
  }

  /**
   * Removes the fragments that one acknowledgement covers. `isMeasured`: the newest was sent only once, and so gave a
   * round trip (Karn's rule). `lateness`: by how many reordering windows they were overtaken.
   */
  acknowledge(transfer: Transfer, arrived: readonly SentFragment[], nowMs: number) {
    const { count } = this;
    const overtaker = transfer.newestSentOnce;
    let lateMs: number | null = null;
    let newest: SentFragment | null = null;
    for (const latest of arrived) {
      // An acknowledgement does not say which copy arrived, but none arrives in half the shortest round trip.
      const sent = nowMs - latest.sentAt < this.#minRoundTripMs / 2 ? (latest.original ?? latest) : latest;
      const roundTripMs = nowMs - sent.sentAt;
      transfer.largestAcked = Math.max(transfer.largestAcked, sent.transmission);
      if (sent.order > this.#newest.order) this.#newest = { order: sent.order, roundTripMs };
      if (sent.original === null && sent.order < overtaker.order)
        lateMs = Math.max(lateMs ?? 0, roundTripMs - overtaker.roundTripMs);
      if (latest.order > (newest?.order ?? 0)) newest = latest;
    }
    this.#keep((sent) => sent.transfer.states[sent.index] !== ACKNOWLEDGED);
    // The acknowledgement of an earlier fragment may have been lost, so only the newest one measures the path.
    const newestSentOnce = newest?.original === null ? newest : null;
    if (newestSentOnce !== null) {
      const roundTripMs = nowMs - newestSentOnce.sentAt;
      const { ahead, uplinkAhead } = arrived[0] as SentFragment;
      this.#minRoundTripMs = Math.min(this.#minRoundTripMs, roundTripMs);
      this.roundTrip.sample(roundTripMs);
      this.#delayWindow.update({ baseline: this.#baseline, roundTripMs, ahead }, arrived.length, count);
      const sample = { baseline: this.#uplinkBaseline, roundTripMs, ahead: uplinkAhead };
      this.#uplink?.acknowledged(newestSentOnce.uplinkOrder, sample);
      const arrival = { order: newestSentOnce.order, roundTripMs };
      if (arrival.order > overtaker.order) transfer.newestSentOnce = arrival;
      // This fragment caused the acknowledgement, so its delay can be compared with that of other messages, too.
      const behindMs = roundTripMs - this.#newestSentOnce.roundTripMs;
      if (arrival.order > this.#newestSentOnce.order) this.#newestSentOnce = arrival;
      else if (behindMs > REORDERING_DEFAULT_MS / 4) lateMs = Math.max(lateMs ?? 0, behindMs);
    } else if (newest !== null)
      this.#uplink?.acknowledgedCopy(
        (newest.original ?? newest).uplinkOrder,
        newest.uplinkOrder,
        nowMs - newest.sentAt,
      );
    const windowMs = this.#reorderingMs;
    if (lateMs !== null) this.#reorderingMs = Math.max(windowMs ?? 0, REORDERING_MARGIN * lateMs + 1);
    const lateness = lateMs === null ? 0 : windowMs === null ? Number.POSITIVE_INFINITY : lateMs / windowMs;
    return { isMeasured: newestSentOnce !== null, lateness };
  }

  /** When a fragment counts as lost; Infinity if no later one has arrived. */
  #lostAt(sent: SentFragment): number {
    const { transfer, order, transmission, sentAt } = sent;
    if (order >= this.#newest.order || !isReportable(sent)) return Number.POSITIVE_INFINITY;
    const windowMs =
      this.#reorderingMs !== null && transmission < transfer.largestAcked
        ? this.#reorderingMs
        : Math.max(this.#reorderingMs ?? 0, REORDERING_DEFAULT_MS, 4 * this.roundTrip.variationMs);
    const roundTripMs = Math.max(this.#newest.roundTripMs, this.roundTrip.meanMs ?? 0);
    return sentAt + roundTripMs + Math.max(windowMs, roundTripMs / 8);
  }

  /** When `markOverdue` next finds a fragment. */
  get overdueAt(): number {
    let at = Number.POSITIVE_INFINITY;
    for (const sent of this.#fragments) {
      if (sent.order >= this.#newest.order) break;
      at = Math.min(at, this.#lostAt(sent));
    }
    return at;
  }

  // Each of these methods queues fragments for retransmission, and returns the order of the latest one, or 0.

  markOverdue(nowMs: number): number {
    const order = this.#markLost((sent) => this.#lostAt(sent) <= nowMs);
    if (order > this.#decayOrder && this.#reorderingMs !== null) {
      this.#reorderingMs *= REORDERING_DECAY;
      this.#decayOrder = this.lastOrder;
    }
    return order;
  }

  markOvertaken(): number {
    const isInOrder = (this.#fragments[0]?.order ?? Number.POSITIVE_INFINITY) > this.#newest.order;
    if (isInOrder || this.#reorderingMs !== null) return 0;
    return this.#markLost(
      (sent) => sent.transmission + REORDERING_THRESHOLD <= sent.transfer.largestAcked && isReportable(sent),
    );
  }

  markNewest(count: number): number {
    const newest = this.#fragments.filter(isReportable).slice(-count);
    return this.#markLost((sent) => newest.includes(sent));
  }

  markAll(): number {
    return this.#markLost(() => true);
  }

  #markLost(isLost: (sent: SentFragment) => boolean): number {
    let order = 0;
    this.#keep((sent) => {
      if (!isLost(sent)) return true;
      sent.transfer.states[sent.index] = LOST;
      sent.transfer.lost.push(sent.index);
      sent.transfer.hasLoss = true;
      order = sent.order;
      return false;
    });
    return order;
  }
}
