/**
 * Sends the leader's log to the members. Each member has one Progress. This file fills gaps, resolves conflicts and
 * respects windows (dissertation §10.2.1).
 *
 * Invariants:
 * - An append is sent only if the log still has the term of the entry before it. Otherwise the member needs a snapshot.
 * - An acknowledgement counts only if the sender's storage id is the one in the configuration.
 */

import { assert } from '../base/assert.ts';
import { DATAGRAM_BYTES_MAX } from '../base/limits.ts';
import { findMember } from './configuration.ts';
import type { Health } from './health.ts';
import type { Timing } from './interface.ts';
import type { RaftLog } from './log.ts';
import { messageBytes, type RaftBody } from './messages.ts';
import { Progress } from './progress.ts';
import type { LogEntry, ServerId } from './types.ts';

/** The largest append message. Its fragments can be sent within a few event loop turns. */
export const APPEND_BYTES_MAX = 512 * 1024;
const APPEND_ENTRIES_MAX = 1_024;
/**
 * Entries are presumed lost after a round trip and two heartbeat intervals without a reply, plus 1 ms for each of this
 * many bytes that may be queued ahead of them.
 */
const RESEND_BYTES_PER_MS = 1_000;
/** Probes and speculative retransmissions carry entries only up to this size, which fits one datagram. */
const RETRANSMIT_BYTES_MAX = 1_000;

export interface ReplicationPorts {
  readonly log: RaftLog;
  readonly self: ServerId;
  readonly send: (to: string, body: RaftBody) => void;
  readonly commitIndex: () => number;
  readonly timing: () => Timing;
  readonly health: Health;
  readonly isFollowing: (progress: Progress, now: number) => boolean;
}

export class Replication {
  readonly #ports: ReplicationPorts;
  readonly #progress = new Map<string, Progress>();

  constructor(ports: ReplicationPorts) {
    this.#ports = ports;
  }

  get(node: string): Progress | null {
    return this.#progress.get(node) ?? null;
  }

  members(): Iterable<Progress> {
    return this.#progress.values();
  }

  clear(): void {
    this.#progress.clear();
  }

  /** Keeps one Progress for each other member of the active configuration. */
  sync(now: number): void {
    const { log, self, health } = this.#ports;
    const { configuration } = log;
    for (const node of [...this.#progress.keys()]) {
      if (findMember(configuration, node) === null) this.#progress.delete(node);
    }
    for (const member of configuration.members) {
      if (member.node === self.node) continue;
      const existing = this.#progress.get(member.node);
      if (existing !== undefined && existing.member.storageId === member.storageId) existing.member = member;
      else
        this.#progress.set(
          member.node,
          new Progress(member, health.peer(member.node), log.lastIndex + 1, now),
        );
    }
  }

  /** The sender's Progress, or null if the configuration has no member with that node name and storage id. */
  of(from: ServerId): Progress | null {
    const progress = this.#progress.get(from.node);
    return progress === undefined || progress.member.storageId !== from.storageId ? null : progress;
  }

  /** Sends each member what it lacks, as far as its window allows. Returns the members that now need a snapshot. */
  replicate(now: number): string[] {
    const needSnapshot: string[] = [];
    for (const progress of this.#progress.values()) {
      if (now >= progress.retransmitAt) this.#retransmit(progress, now);
      if (progress.state === 'snapshot') continue;
      if (this.#ports.log.term(progress.nextIndex - 1) === null) {
        // An unresponsive member would not fetch a snapshot, and taking one is expensive.
        if (!this.#ports.isFollowing(progress, now)) continue;
        progress.becomeSnapshot(this.#ports.log.snapshotIndex + 1);
        needSnapshot.push(progress.member.node);
      } else if (progress.state === 'probe') this.#probe(progress, now);
      else this.#stream(progress, now);
    }
    return needSnapshot;
  }

  /** When `replicate` must next retransmit, unless a reply arrives first. */
  get retransmitAt(): number {
    let at = Number.POSITIVE_INFINITY;
    for (const progress of this.#progress.values()) at = Math.min(at, progress.retransmitAt);
    return at;
  }

  /**
   * Sends a tail loss probe: an entry or its acknowledgement seems lost, and no later message may reveal that. If few
   * bytes are in flight, they are all retransmitted. Otherwise an empty append prompts the member to reply with a gap
   * or an acknowledgement.
   */
  #retransmit(progress: Progress, now: number): void {
    const last = progress.nextIndex - 1;
    const from = progress.inflightBytes <= RETRANSMIT_BYTES_MAX ? progress.matchIndex : last;
    progress.retransmitted(now);
    if (this.#ports.log.term(from) === null) return;
    this.#sendAppend(progress, from, from < last ? this.#batch(from + 1, last + 1) : []);
  }

  /** A probe may be rejected, and is repeated after each heartbeat, so it must be small. */
  #probe(progress: Progress, now: number): void {
    if (progress.probeSentAt !== null) return;
    progress.probeSentAt = now;
    const { nextIndex } = progress;
    const end = this.#ports.log.lastIndex + 1;
    const entries = nextIndex < end ? this.#batch(nextIndex, end, RETRANSMIT_BYTES_MAX) : [];
    this.#sendAppend(progress, nextIndex - 1, messageBytes(entries) <= RETRANSMIT_BYTES_MAX ? entries : []);
  }

  #stream(progress: Progress, now: number): void {
    while (progress.nextIndex <= this.#ports.log.lastIndex && progress.windowOpen) {
      const entries = this.#batch(progress.nextIndex, this.#ports.log.lastIndex + 1);
      this.#sendEntries(progress, progress.nextIndex - 1, entries);
      const bytes = messageBytes(entries);
      progress.sent({ lastIndex: progress.nextIndex + entries.length - 1, bytes, sentAt: now });
    }
  }

  /** Handles a rejected append. Moves the probe back to the last index at which the logs may agree (Raft §5.3). */
  onConflict(
    progress: Progress,
    conflict: Extract<RaftBody, { type: 'append-conflict' }>,
    now: number,
  ): void {
    const { previousIndex, hintIndex, hintTerm } = conflict;
    if (progress.state === 'snapshot') return;
    if (previousIndex <= progress.matchIndex) this.#onLostEntries(progress, now);
    const probing = progress.state === 'probe';
    const stale = probing ? previousIndex !== progress.nextIndex - 1 : previousIndex <= progress.matchIndex;
    if (stale) return;
    const matchHint = this.#ports.log.lastAtOrBelow(Math.min(hintIndex, previousIndex - 1), hintTerm);
    progress.probeFrom(matchHint + 1);
  }

  onGap(progress: Progress, gap: Extract<RaftBody, { type: 'append-gap' }>, now: number): void {
    if (gap.to <= progress.matchIndex && progress.state !== 'snapshot') this.#onLostEntries(progress, now);
    // The member's log ends before the probe. It agrees with the leader's up to its end.
    if (progress.state === 'probe' && gap.to === progress.nextIndex - 1) progress.probeFrom(gap.from);
    if (progress.state !== 'replicate' || gap.from > gap.to || gap.to > this.#ports.log.lastIndex) return;
    if (gap.from <= progress.matchIndex) return;
    // A large append travels in many fragments, and a smaller one may overtake it. So the gap does not mean that it is
    // lost.
    if (this.#isInTransit(progress, gap.from, now)) return;
    this.#forgetDiscarded(progress, gap.from);
    if (progress.hasResent(gap.from, now)) return;
    progress.resent(gap.to, now);
    if (this.#ports.log.term(gap.from - 1) === null) return;
    const entries = this.#batch(gap.from, gap.to + 1);
    this.#sendEntries(progress, gap.from - 1, entries);
  }

  /**
   * Handles a member that reports missing entries which it had acknowledged. A delayed message causes one such report;
   * a disk restored from an older image causes them continuously. After an election timeout without an
   * acknowledgement, the leader resets the member's progress and resends.
   */
  #onLostEntries(progress: Progress, now: number): void {
    progress.lossReportedAt ??= now;
    if (now - progress.lossReportedAt > this.#ports.timing().electionTimeoutMs) progress.forget();
  }

  /** Handles the received index of a heartbeat reply, and retransmits overdue entries. */
  onReceived(progress: Progress, receivedIndex: number, now: number): void {
    if (progress.state === 'probe') progress.probeSentAt = null;
    if (progress.state !== 'replicate') return;
    const oldestSentAt = progress.oldestSentAt;
    if (oldestSentAt === null) {
      // After a restart, a member knows neither that its log matches the leader's nor the commit index. An empty append
      // gives it both.
      const { matchIndex } = progress;
      if (receivedIndex < matchIndex && this.#ports.log.term(matchIndex) !== null)
        this.#sendAppend(progress, matchIndex, []);
      return;
    }
    // Entries that the member has received only wait for its disk, so their age says nothing about later ones.
    const sentAt = progress.inflightContaining(receivedIndex + 1)?.sentAt ?? oldestSentAt;
    if (now - sentAt <= this.#lossTimeoutMs(progress)) return;
    const missingIndex = Math.max(receivedIndex, progress.matchIndex) + 1;
    if (this.#isInTransit(progress, missingIndex, now)) return;
    this.#forgetDiscarded(progress, missingIndex);
    const last = progress.nextIndex - 1;
    if (receivedIndex < last) return progress.resendFrom(receivedIndex + 1);
    // The member has every entry, but its acknowledgement was lost. An empty append requests another.
    if (this.#ports.log.term(last) !== null) this.#sendAppend(progress, last, []);
  }

  /** A member's report may have left before an append arrived, and yet arrive after the transport's confirmation. */
  #isInTransit(progress: Progress, index: number, now: number): boolean {
    return (
      progress.transit.deliveredAt(index) >= now - progress.roundTripMs - this.#ports.timing().heartbeatMs
    );
  }

  /** A member that lacks a delivered entry has discarded it, and probably the other delivered ones too. */
  #forgetDiscarded({ transit }: Progress, missingIndex: number): void {
    if (Number.isFinite(transit.deliveredAt(missingIndex))) transit.forgetDelivered();
  }

  /** The transport sends small messages ahead of fragments, so only one datagram of each message counts. */
  #lossTimeoutMs({ roundTripMs, inflightBytes, inflightCount }: Progress): number {
    const queuedBytes = Math.min(inflightBytes, inflightCount * DATAGRAM_BYTES_MAX);
    return roundTripMs + 2 * this.#ports.timing().heartbeatMs + queuedBytes / RESEND_BYTES_PER_MS;
  }

  /** Returns entries from `low` on, below `high`, that fit one message, but at least one. */
  #batch(low: number, high: number, bytesMax = APPEND_BYTES_MAX): readonly LogEntry[] {
    const candidates = this.#ports.log.slice(low, Math.min(high, low + APPEND_ENTRIES_MAX));
    let bytes = 0;
    let count = 0;
    for (const entry of candidates) {
      bytes += entry.data.length + 16;
      if (count > 0 && bytes > bytesMax) break;
      count += 1;
    }
    return candidates.slice(0, count);
  }

  /** Sends those of the entries that the transport does not already have. */
  #sendEntries(progress: Progress, previousIndex: number, entries: readonly LogEntry[]): void {
    for (const range of progress.transit.uncovered({
      previousIndex,
      lastIndex: previousIndex + entries.length,
    })) {
      const part = entries.slice(range.previousIndex - previousIndex, range.lastIndex - previousIndex);
      this.#sendAppend(progress, range.previousIndex, part);
    }
  }

  #sendAppend(progress: Progress, previousIndex: number, entries: readonly LogEntry[]): void {
    const previousTerm = this.#ports.log.term(previousIndex);
    assert(previousTerm !== null, () => `the log lacks entry ${previousIndex}, which precedes the append`);
    const body = {
      type: 'append',
      previousIndex,
      previousTerm,
      commitIndex: this.#ports.commitIndex(),
      entries,
    } as const;
    this.#ports.send(progress.member.node, body);
  }
}
