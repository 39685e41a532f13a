/**
 * What a leader knows of one member's log, and how it sends entries to that member (dissertation §10.2.1; etcd has the
 * same design).
 *
 * - probe: the leader does not know where the logs agree. It sends one small message at a time.
 * - replicate: the leader knows. It sends entries before earlier ones are acknowledged, within a window.
 * - snapshot: the entries that the member needs are compacted. The server sends it a snapshot.
 */

import { RoundTripEstimate } from '../base/round-trip.ts';
import { PEER_RESEND_FLOOR_MS, RESEND_CEILING_MS } from '../base/timeouts.ts';
import type { Member } from './configuration.ts';
import { FollowerHealth, type PeerHealth } from './health.ts';
import { Transit } from './transit.ts';

/** The most bytes that may be sent and not yet acknowledged: about what a Raspberry Pi's disk writes in a second. */
const INFLIGHT_BYTES_MAX = 4 * 1_048_576;
const INFLIGHT_MESSAGES_MAX = 128;
/** After this many retransmissions without a reply, the leader waits for the member's next heartbeat reply. */
const RETRANSMITS_MAX = 4;
const BACKOFF_MAX = 256;

interface Inflight {
  readonly lastIndex: number;
  readonly bytes: number;
  readonly sentAt: number;
}

export class Progress extends FollowerHealth {
  member: Member;
  state: 'probe' | 'replicate' | 'snapshot' = 'probe';
  /** Up to here the member's log is durable and equal to the leader's. */
  matchIndex = 0;
  nextIndex: number;
  /** The latest heartbeat round that the member acknowledged. */
  repliedRound = 0;
  /** The highest cluster version that the member supports; 0 before its first reply. */
  versionMax = 0;
  /**
   * When the member first reported missing entries that it had acknowledged. Null if there was no such report since its
   * last acknowledgement.
   */
  lossReportedAt: number | null = null;
  /** When the in-flight probe was sent; null if the leader may send one. */
  probeSentAt: number | null = null;
  /**
   * A learner's catch-up round (dissertation §4.2.1). The learner must reach `roundTarget`, which was the last index
   * at `roundStartedAt`.
   */
  roundTarget: number;
  roundStartedAt: number;
  readonly transit = new Transit();
  #inflight: Inflight[] = [];
  #inflightBytes = 0;
  /** The time from sending an entry to its acknowledgement, including the member's fsync. */
  readonly #ackLatency = new RoundTripEstimate(PEER_RESEND_FLOOR_MS);
  /** The timeout multiplier after a retransmission (Karn's algorithm). */
  #backoff = 1;
  /** When the retransmission timer last restarted, and the number of retransmissions since the last acknowledgement. */
  #timerStartedAt = 0;
  #retransmits = 0;
  /** The last gap whose entries the leader resent: the gap's last index, and the time of the resend. */
  #lastResentGap = { to: 0, at: Number.NEGATIVE_INFINITY };

  constructor(member: Member, peer: PeerHealth, nextIndex: number, now: number) {
    super(peer, now);
    this.member = member;
    this.nextIndex = nextIndex;
    this.roundTarget = nextIndex - 1;
    this.roundStartedAt = now;
  }

  get windowOpen(): boolean {
    return this.#inflight.length < INFLIGHT_MESSAGES_MAX && this.#inflightBytes < INFLIGHT_BYTES_MAX;
  }

  /** When the oldest unacknowledged message was sent, or null if there is none. */
  get oldestSentAt(): number | null {
    return this.#inflight[0]?.sentAt ?? null;
  }

  /** Bytes that are sent and not yet acknowledged. */
  get inflightBytes(): number {
    return this.#inflightBytes;
  }

  get inflightCount(): number {
    return this.#inflight.length;
  }

  /** The unacknowledged message that contained an entry, or null. */
  inflightContaining(index: number): Inflight | null {
    return this.#inflight.find((message) => message.lastIndex >= index) ?? null;
  }

  /**
   * When to retransmit the last message; Infinity if nothing is in flight. The first two retransmissions follow one
   * timeout each, and the interval then doubles (RFC 8985, section 7; RFC 6298).
   */
  get retransmitAt(): number {
    if (this.state !== 'replicate' || this.#inflight.length === 0 || this.#retransmits >= RETRANSMITS_MAX)
      return Number.POSITIVE_INFINITY;
    return this.#timerStartedAt + this.#timeoutMs * 2 ** Math.max(0, this.#retransmits - 1);
  }

  get #timeoutMs(): number {
    return Math.min(RESEND_CEILING_MS, this.#ackLatency.timeoutMs * this.#backoff);
  }

  retransmitted(now: number): void {
    this.#retransmits += 1;
    this.#timerStartedAt = now;
  }

  sent(message: Inflight): void {
    if (this.#inflight.length === 0) this.#resetRetransmits(message.sentAt);
    this.#inflight.push(message);
    this.#inflightBytes += message.bytes;
    this.nextIndex = message.lastIndex + 1;
  }

  /** Records that entries up to `index` are durable on the member. Returns whether matchIndex advanced. */
  acknowledged(index: number, now: number): boolean {
    this.lossReportedAt = null;
    this.transit.acknowledged(index);
    let newest: Inflight | null = null;
    while (this.#inflight.length > 0 && (this.#inflight[0] as Inflight).lastIndex <= index) {
      newest = this.#inflight.shift() as Inflight;
      this.#inflightBytes -= newest.bytes;
    }
    if (newest !== null) {
      this.recordAcknowledgement(newest.sentAt, now);
      // After a retransmission the acknowledgement is ambiguous and the member's disk may have slowed, so double the
      // timeout. Only entries that were sent once are sampled (RFC 6298, section 5.7).
      if (this.#retransmits > 0) this.#backoff = Math.min(2 * this.#backoff, BACKOFF_MAX);
      else {
        this.#ackLatency.sample(now - newest.sentAt);
        this.#backoff = 1;
      }
      this.#resetRetransmits(now);
    }
    if (this.state === 'probe') this.#become('replicate');
    if (this.state === 'snapshot' && index >= this.nextIndex - 1) this.#become('replicate');
    this.nextIndex = Math.max(this.nextIndex, index + 1);
    if (index <= this.matchIndex) return false;
    this.matchIndex = index;
    return true;
  }

  /** Goes back to sending from `nextIndex`, one message at a time. */
  probeFrom(nextIndex: number): void {
    this.nextIndex = Math.max(this.matchIndex + 1, nextIndex);
    this.#become('probe');
  }

  /** Treats the in-flight entries as lost, and resends from the last known match. */
  resendFrom(nextIndex: number): void {
    this.nextIndex = Math.max(this.matchIndex + 1, nextIndex);
    this.#inflight = [];
    this.#inflightBytes = 0;
  }

  /** Restarts probing, because the member has lost entries that it had acknowledged. */
  forget(): void {
    this.lossReportedAt = null;
    this.matchIndex = 0;
    this.#become('probe');
  }

  /**
   * The entries that the member needs are compacted. After the snapshot, replication resumes at `nextIndex`; lower
   * acknowledgements are stale.
   */
  becomeSnapshot(nextIndex: number): void {
    this.nextIndex = nextIndex;
    this.#become('snapshot');
  }

  /** Whether the entries from this index on were resent so recently that the member's report of a gap may be older. */
  hasResent(index: number, now: number): boolean {
    return index <= this.#lastResentGap.to && now - this.#lastResentGap.at < this.#timeoutMs;
  }

  resent(lastIndex: number, now: number): void {
    this.#lastResentGap = { to: lastIndex, at: now };
  }

  #resetRetransmits(now: number): void {
    this.#timerStartedAt = now;
    this.#retransmits = 0;
  }

  #become(state: Progress['state']): void {
    this.state = state;
    // The member rejects appends until the probe has found where the logs agree.
    this.transit.forgetDelivered();
    this.probeSentAt = null;
    this.#inflight = [];
    this.#inflightBytes = 0;
  }
}
