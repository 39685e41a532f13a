/**
 * The leader's role: proposals, heartbeat rounds, commitment, reads, membership changes and leadership transfer.
 * Elections and terms are in raft.ts.
 *
 * Invariants:
 * - The leader commits an entry by counting replicas only if the entry is from its own term. Only durable replicas
 *   count, including its own (Raft §5.4.2).
 * - Until such an entry is committed, the leader confirms no read and starts no membership change.
 */

import { assert } from '../base/assert.ts';
import { ELECTION_TIMEOUT_FLOOR_MS, SATURATED_QUORUM_MS } from '../base/timeouts.ts';
import {
  type Configuration,
  changedMembers,
  encodeConfiguration,
  findMember,
  isVoter,
  votersOf,
  withMember,
} from './configuration.ts';
import type { ElectionTimer } from './election-timer.ts';
import type { Health } from './health.ts';
import type { ProposeRefusal, Ready, TransferRefusal } from './interface.ts';
import type { LocalLog } from './local-log.ts';
import type { RaftLog } from './log.ts';
import type { RaftBody, RaftMessage } from './messages.ts';
import type { Progress } from './progress.ts';
import { hasMajority, majority, quorumIndex, quorumMs } from './quorum.ts';
import { type Confirmation, ReadIndex } from './read-index.ts';
import { Replication } from './replication.ts';
import type { TransferOptions, Transfers } from './transfer.ts';
import type { EntryType, LogEntry, ServerId } from './types.ts';

/** A reply is presumed lost after this many round trips. */
const LATE_ROUND_TRIPS = 3;
/**
 * While replies are missing, the leader sends up to this many rounds per heartbeat interval. At 20% packet loss, a
 * third of the replies are missing.
 */
const FAST_ROUNDS_PER_HEARTBEAT = 4;
/** A voter that is unresponsive for more than this many election timeouts counts as down rather than slow. */
const DOWN_AFTER_TIMEOUTS = 4;
/** A gap of more than this many heartbeat intervals is a stall. */
const STALL_HEARTBEATS = 1.5;
/** After a late reply, rounds for reads go to all members for this many heartbeat intervals. */
const BROADCAST_HEARTBEATS = 10;

export interface LeadershipPorts {
  readonly self: ServerId;
  readonly log: RaftLog;
  readonly local: LocalLog;
  readonly transfers: Transfers;
  readonly health: Health;
  readonly term: () => number;
  readonly timer: Pick<ElectionTimer, 'timing' | 'ownTimeoutMs'>;
  readonly send: (to: string, body: RaftBody) => void;
  /** Ends this leadership. The term continues without a leader. */
  readonly stepDown: (now: number) => void;
  readonly onQuorumLoss: () => void;
}

export class Leadership {
  /** Whether an operator has named this server as the leader of this term. */
  isNamed = false;
  readonly #ports: LeadershipPorts;
  readonly #followers: Replication;
  readonly #reads = new ReadIndex();
  /** What the stalls required of the election timeout at the last tick. */
  #stallTimeoutMs = 0;
  /** How long a majority had not replied at the last tick. */
  #quorumSilenceMs = 0;
  #heartbeatAt = 0;
  #fastRoundAt = 0;
  /** By how much idleness has lengthened the current heartbeat interval. */
  #idleMs = 0;
  /** When a round last lacked its quorum for too long. */
  #lateAt = Number.NEGATIVE_INFINITY;
  /**
   * The election timeouts that were in effect for recent heartbeat rounds, longest first, and until when each applies.
   */
  #recentTimeouts: readonly { readonly timeoutMs: number; readonly until: number }[] = [];
  /** The index of the first entry of the leader's own term; Infinity while this server does not lead. */
  #termStartIndex = Number.POSITIVE_INFINITY;
  #confirmed: Confirmation[] = [];
  #abandoned: Confirmation[] = [];
  #snapshots: string[] = [];

  constructor(ports: LeadershipPorts) {
    this.#ports = ports;
    this.#followers = new Replication({
      ...ports,
      commitIndex: () => ports.local.commitIndex,
      timing: () => ports.timer.timing,
      isFollowing: (progress, now) => this.isFollowing(progress, now),
    });
  }

  // --- lifecycle -----------------------------------------------------------------------------------------------------

  begin(now: number): void {
    const { log } = this.#ports;
    this.#followers.clear();
    this.#followers.sync(now);
    this.#termStartIndex = log.lastIndex + 1;
    // Entries of older terms are never committed by counting replicas, only together with an entry of the leader's own
    // term (Raft §5.4.2).
    this.#append('no-op', new Uint8Array());
    this.#heartbeatAt = now;
    this.#recentTimeouts = [];
    this.#beginRound(now);
  }

  end(): void {
    this.#followers.clear();
    this.#abandoned.push(...this.#reads.clear());
    this.#ports.transfers.end();
    this.#termStartIndex = Number.POSITIVE_INFINITY;
  }

  // --- queries -------------------------------------------------------------------------------------------------------

  /** True once an entry of the leader's own term is committed. */
  get serving(): boolean {
    return this.#ports.local.commitIndex >= this.#termStartIndex;
  }

  /** When the next round is due: earlier while the last one lacks a quorum, since replies may be lost or requests wait. */
  get heartbeatAt(): number {
    return this.#reads.isAcknowledged ? this.#heartbeatAt : Math.min(this.#fastRoundAt, this.#readRoundAt);
  }

  get #readRoundAt(): number {
    return this.#reads.roundDueAt(this.#ports.timer.timing.heartbeatMs / FAST_ROUNDS_PER_HEARTBEAT);
  }

  /** The election timeout that this leader announces, and uses for its quorum check. */
  get timeoutMs(): number {
    const { ownTimeoutMs, timing } = this.#ports.timer;
    return Math.max(
      ownTimeoutMs,
      timing.idle?.timeoutMs ?? 0,
      Math.min(this.#stallTimeoutMs, timing.stallMsMax),
    );
  }

  get retransmitAt(): number {
    return this.#followers.retransmitAt;
  }

  get #configuration(): Configuration {
    return this.#ports.log.configuration;
  }

  progress(node: string): Progress | null {
    return this.#followers.get(node);
  }

  /** Whether the member has acknowledged anything within the election timeout. */
  isFollowing(progress: Progress | null, now: number): progress is Progress {
    return progress !== null && this.#ports.health.since(progress.heardAt, now) <= this.timeoutMs;
  }

  /**
   * Whether this leader is a voter and a majority has replied within the minimum election timeout, pauses included.
   * Those voters cannot have elected another leader since. A leader that is removing itself steps down on commit.
   */
  hasRecentQuorum(now: number): boolean {
    const { self } = this.#ports;
    const since = now - ELECTION_TIMEOUT_FLOOR_MS;
    const follows = ({ node }: ServerId) =>
      node === self.node || (this.progress(node)?.followedAt ?? since) > since;
    return isVoter(this.#configuration, self) && hasMajority(this.#configuration, follows);
  }

  /** The index up to which no responsive member needs the log, also after its snapshot, but at most `index`. */
  neededFrom(index: number, now: number): number {
    let neededIndex = index;
    for (const progress of this.#followers.members()) {
      if (progress.state === 'snapshot') neededIndex = Math.min(neededIndex, progress.nextIndex - 1);
      else if (this.isFollowing(progress, now)) neededIndex = Math.min(neededIndex, progress.matchIndex);
    }
    return neededIndex;
  }

  /** The round-trip time to a majority; 0 before the first measurement. */
  get roundTripMs(): number {
    return quorumMs(this.#configuration, (node) => this.#followers.get(node)?.roundTripMs ?? 0);
  }

  // --- proposals and reads -------------------------------------------------------------------------------------------

  propose(type: 'command' | 'no-op', data: Uint8Array): number | ProposeRefusal {
    if (this.#ports.transfers.current !== null) return 'transferring';
    return this.#append(type, data);
  }

  proposeConfiguration(next: Configuration): number | ProposeRefusal {
    const { log, local, transfers } = this.#ports;
    if (transfers.current !== null) return 'transferring';
    // Until an entry of the leader's own term is committed, another server may still be about to commit an older
    // configuration (the correction to the dissertation's algorithm, raft-dev 2015).
    if (!this.serving) return 'not-serving';
    if (log.configurationIndex > local.commitIndex) return 'change-under-way';
    if (changedMembers(log.configuration, next) !== 1 || votersOf(next).length === 0) return 'not-one-change';
    return this.#append('configuration', encodeConfiguration(next));
  }

  #append(type: EntryType, data: Uint8Array): number {
    const { log, term } = this.#ports;
    const index = log.lastIndex + 1;
    log.append({ index, term: term(), type, data });
    return index;
  }

  confirm(id: number): boolean {
    if (!this.serving) return false;
    this.#reads.add(id, this.#ports.local.commitIndex);
    return true;
  }

  // --- rounds --------------------------------------------------------------------------------------------------------

  /** Runs the quorum check before every round that goes to all members, so that reads cannot postpone it. */
  tick(now: number, roundIsDue = now >= this.heartbeatAt): void {
    const { transfers, health, timer } = this.#ports;
    // If the round is overdue, this server was paused, and followers had nothing to reply to.
    health.recordPause(this.#heartbeatAt, now, timer.timing.stallMsMax);
    this.#stallTimeoutMs = health.stallTimeoutMs(now);
    const { silenceMs, limitMs } = this.#quorumSilence(now);
    if (silenceMs - this.#idleMs < this.#quorumSilenceMs) this.#recordStall(now);
    this.#quorumSilenceMs = silenceMs - this.#idleMs;
    if (silenceMs > limitMs) return this.#resign(now);
    const { current } = transfers;
    if (current !== null && now > current.deadline) transfers.cancel();
    this.#promoteLearners(now);
    if (!roundIsDue) return;
    // The request may be lost, or arrive while the target's disk is busy.
    if (transfers.current !== null && now >= this.#heartbeatAt) transfers.current.sent = false;
    this.#sendTransfer();
    this.#beginRound(now);
  }

  /**
   * For how long no majority has replied, and the limit for that: the election timeout T (CheckQuorum). If no other voter
   * could win without the leader's vote, the limit is 2T: a brief network delay would otherwise cost an election, and
   * no other server could lead any sooner. While replies may wait in a saturated server, the limit is at least
   * SATURATED_QUORUM_MS, since that load would follow the leadership.
   *
   * This is safe. Election timeouts are up to 2T, and Raft only requires a leader to step down within one (dissertation
   * §6.2). No read, lease or commit depends on this check.
   */
  #quorumSilence(now: number): { readonly silenceMs: number; readonly limitMs: number } {
    const { health } = this.#ports;
    // After the election timeout decreases, the latest rounds and their replies still follow the longer one.
    const dueAt = Math.min(now, this.#heartbeatAt);
    const longestTimeoutMs = this.#recentTimeouts.find(({ until }) => dueAt < until)?.timeoutMs ?? 0;
    const timeoutMs = Math.max(this.timeoutMs, longestTimeoutMs);
    // This server and a newly added member count as responsive.
    const silencesMs = votersOf(this.#configuration)
      .map(({ node }) => health.since(this.#followers.get(node)?.heardAt ?? now, now))
      .sort((a, b) => a - b);
    const [silenceMs = 0, nextSilenceMs = Infinity] = silencesMs.slice(majority(silencesMs.length) - 1);
    const limitMs = nextSilenceMs > DOWN_AFTER_TIMEOUTS * timeoutMs ? 2 * timeoutMs : timeoutMs;
    const isSaturated = health.isSaturated(now - timeoutMs, now);
    return { silenceMs, limitMs: Math.max(limitMs, isSaturated ? SATURATED_QUORUM_MS : 0) };
  }

  /** The majority's silence has ended. A failed quorum check counts too, so repeated failures double the timeout. */
  #recordStall(now: number): void {
    const { health, timer } = this.#ports;
    if (this.#quorumSilenceMs > STALL_HEARTBEATS * timer.timing.heartbeatMs)
      health.recordStall(now - this.#quorumSilenceMs, now);
  }

  #resign(now: number): void {
    this.#recordStall(now);
    this.#quorumSilenceMs = 0;
    this.#ports.onQuorumLoss();
    this.#ports.stepDown(now);
  }

  #beginRound(now: number): void {
    const { heartbeatMs, idle } = this.#ports.timer.timing;
    const electionTimeoutMs = this.timeoutMs;
    if (!this.#reads.isAcknowledged && now >= this.#fastRoundAt) this.#lateAt = now;
    this.#idleMs = Math.max(0, (idle?.heartbeatMs ?? 0) - heartbeatMs);
    this.#heartbeatAt = now + heartbeatMs + this.#idleMs;
    const longerTimeouts = this.#recentTimeouts.filter(
      (item) => now < item.until && item.timeoutMs > electionTimeoutMs,
    );
    this.#recentTimeouts = [
      ...longerTimeouts,
      { timeoutMs: electionTimeoutMs, until: now + electionTimeoutMs },
    ];
    this.#sendRound(this.#followers.members(), electionTimeoutMs, now);
  }

  /**
   * A read needs only a majority, so its round goes to the voters that replied first. If they are late, the next round
   * goes to all members. So does a round that can replace the next heartbeat.
   */
  #beginReadRound(now: number): void {
    const { self, timer } = this.#ports;
    const { heartbeatMs } = timer.timing;
    const isHeartbeatNear = this.#heartbeatAt - now < (heartbeatMs + this.#idleMs) / 2;
    if (
      isHeartbeatNear ||
      !this.#reads.isAcknowledged ||
      now - this.#lateAt < BROADCAST_HEARTBEATS * heartbeatMs
    )
      return this.tick(now, true);
    const voters = [...this.#followers.members()].filter(({ member }) => member.voter);
    voters.sort((a, b) => b.repliedRound - a.repliedRound || a.roundTripMs - b.roundTripMs);
    const ownVotes = isVoter(this.#configuration, self) ? 1 : 0;
    // The next heartbeat is timed for the timeout that was last announced to all.
    const timeoutMs = this.#recentTimeouts.at(-1)?.timeoutMs ?? this.timeoutMs;
    this.#sendRound(voters.slice(0, majority(voters.length + ownVotes) - ownVotes), timeoutMs, now);
  }

  #sendRound(recipients: Iterable<Progress>, electionTimeoutMs: number, now: number): void {
    const { local, transfers, timer, send } = this.#ports;
    const { heartbeatMs } = timer.timing;
    const replyTimeoutMs = Math.max(
      LATE_ROUND_TRIPS * this.roundTripMs,
      heartbeatMs / FAST_ROUNDS_PER_HEARTBEAT,
    );
    this.#fastRoundAt = Math.min(now + Math.min(replyTimeoutMs, heartbeatMs), this.#heartbeatAt);
    const heartbeat = {
      type: 'heartbeat',
      round: this.#reads.beginRound(now),
      commitIndex: local.commitIndex,
      electionTimeoutMs,
      transfersOver: transfers.abortedUpTo,
    } as const;
    for (const { member } of recipients) send(member.node, heartbeat);
    this.#confirmReads();
  }

  #confirmReads(): void {
    const rounds = votersOf(this.#configuration).map((voter) =>
      voter.node === this.#ports.self.node
        ? this.#reads.round
        : (this.#followers.get(voter.node)?.repliedRound ?? 0),
    );
    this.#confirmed.push(...this.#reads.confirmed(quorumIndex(rounds)));
  }

  /**
   * Promotes a learner that is responsive, has a healthy disk, and has caught up within one election timeout more than
   * its link and disk need for any entry.
   */
  #promoteLearners(now: number): void {
    const electionTimeoutMs = this.timeoutMs;
    for (const progress of this.#followers.members()) {
      if (progress.member.voter || progress.matchIndex < progress.roundTarget) continue;
      const isCaughtUp = now - progress.roundStartedAt <= electionTimeoutMs + progress.writeMs;
      progress.roundTarget = this.#ports.log.lastIndex;
      progress.roundStartedAt = now;
      const isResponsive = progress.repliedRound > 0 && this.isFollowing(progress, now);
      const isHealthy = progress.disk.roomy && progress.disk.stalledMs < electionTimeoutMs + progress.syncMs;
      if (!isCaughtUp || !isResponsive || !isHealthy) continue;
      // Refused while another change is in progress. The next tick retries.
      this.proposeConfiguration(withMember(this.#configuration, { ...progress.member, voter: true }));
    }
  }

  // --- followers' replies and commitment -----------------------------------------------------------------------------

  receive({ body, from }: RaftMessage, now: number): void {
    const progress = this.#followers.of(from);
    if (progress === null) return;
    const { lastIndex } = this.#ports.log;
    switch (body.type) {
      case 'heartbeat-reply':
        return this.#onHeartbeatReply(progress, body, now);
      case 'append-reply':
        assert(
          body.durableIndex <= lastIndex,
          () =>
            `${from.node} acknowledged entry ${body.durableIndex}, but the leader's log ends at ${lastIndex}`,
        );
        if (progress.acknowledged(body.durableIndex, now)) {
          this.advanceCommit(now);
          this.#sendTransfer();
        }
        return;
      case 'append-gap':
        return this.#followers.onGap(progress, body, now);
      case 'append-conflict':
        return this.#followers.onConflict(progress, body, now);
      default:
        return;
    }
  }

  #onHeartbeatReply(
    progress: Progress,
    body: Extract<RaftBody, { type: 'heartbeat-reply' }>,
    now: number,
  ): void {
    if (body.round > progress.repliedRound && body.round <= this.#reads.round) {
      progress.repliedRound = body.round;
      progress.versionMax = body.versionMax;
      progress.recordHeartbeatReply(body.disk, this.#reads.roundSentAt(body.round), now);
      this.#confirmReads();
    }
    this.#followers.onReceived(progress, body.receivedIndex, now);
  }

  /** Commits the entries that a majority has on its disks. */
  advanceCommit(now: number): void {
    const { self, log, local, term } = this.#ports;
    const indexes = votersOf(log.configuration).map(({ node }) =>
      node === self.node ? local.durableIndex : (this.#followers.get(node)?.matchIndex ?? 0),
    );
    const index = quorumIndex(indexes);
    if (index <= local.commitIndex || log.term(index) !== term()) return;
    this.#commit(index, now);
  }

  /**
   * Commits an entry that, as another server has proved, a former leader committed. A matching index and term imply
   * that all earlier entries match too (Raft §5.3, §5.4.3), so no replicas need counting.
   */
  learnCommitted({ index, term }: Pick<LogEntry, 'index' | 'term'>, now: number): void {
    if (index > this.#ports.local.commitIndex && this.#ports.log.term(index) === term)
      this.#commit(index, now);
  }

  #commit(index: number, now: number): void {
    const { self, log, local, stepDown } = this.#ports;
    local.commit(index);
    // A leader that was removed from the voters leads until its removal is committed (dissertation §4.2.2).
    if (log.configurationIndex <= index && !isVoter(log.configuration, self)) stepDown(now);
  }

  // --- leadership transfer -------------------------------------------------------------------------------------------

  transferTo(node: string, now: number, { atOnce, isNamed }: TransferOptions): TransferRefusal | null {
    const { self, transfers } = this.#ports;
    if (transfers.current !== null) return 'transferring';
    if (node === self.node || findMember(this.#configuration, node)?.voter !== true) return 'not-a-voter';
    // The target writes twice: the entries that it lacks, and its own vote.
    const progress = this.#followers.get(node);
    const writeMs = this.isFollowing(progress, now) ? progress.writeMs : 0;
    transfers.begin({ node, deadline: now + this.timeoutMs + 2 * writeMs, atOnce }, isNamed);
    this.#sendTransfer();
    return null;
  }

  #sendTransfer(): void {
    const { log, transfers, send } = this.#ports;
    const transfer = transfers.current;
    if (transfer === null || transfer.sent) return;
    const matchIndex = this.#followers.get(transfer.node)?.matchIndex ?? 0;
    if (!transfer.atOnce && matchIndex < log.lastIndex) return;
    transfer.sent = true;
    send(transfer.node, { type: 'transfer', number: transfer.number });
  }

  // --- work for raft.ts ----------------------------------------------------------------------------------------------

  /** Sends each member the entries that it lacks. Starts a heartbeat round if a read is waiting for one. */
  replicate(now: number): void {
    this.#followers.sync(now);
    // The first request after idleness announces the short timeout again.
    if (this.#idleMs > 0 && this.#ports.timer.timing.idle === undefined) this.tick(now, true);
    else if (now >= this.#readRoundAt) this.#beginReadRound(now);
    this.#snapshots.push(...this.#followers.replicate(now));
  }

  /** Returns and clears the results since the last call, including those from a leadership that has ended. */
  take(): Pick<Ready, 'confirmed' | 'abandoned' | 'snapshots'> {
    const results = { confirmed: this.#confirmed, abandoned: this.#abandoned, snapshots: this.#snapshots };
    this.#confirmed = [];
    this.#abandoned = [];
    this.#snapshots = [];
    return results;
  }

  snapshotFinished(node: string, index: number | null): void {
    const progress = this.#followers.get(node);
    if (progress === null || progress.state !== 'snapshot') return;
    progress.probeFrom((index ?? progress.matchIndex) + 1);
  }
}
