/**
 * The leader's automatic actions: it hands over when the succession rules say so, and readmits a member whose disk was
 * wiped.
 */

import type { Logger } from '../../base/ports.ts';
import {
  ELECTION_TIMEOUT_CEILING_MS,
  HAND_OVER_RETRY_MS,
  JOIN_REQUEST_TTL_MS,
  LINKS_PRESUMED_MS,
  REPORT_EVERY_MS,
  SLOW_BACKOFF_MS,
  STALL_BACKOFF_MS,
  STALL_LIMIT_MS,
} from '../../base/timeouts.ts';
import { findMember, type Member, withMember } from '../../raft/configuration.ts';
import { History } from '../../raft/health.ts';
import type { TransferRefusal } from '../../raft/interface.ts';
import type { Raft } from '../../raft/raft.ts';
import type { ServerId } from '../../raft/types.ts';
import type { Storage } from '../../storage/interface.ts';
import type { RealTime } from '../pause-aware-clock.ts';
import type { Succession } from './succession.ts';
import { type Decision, decide, type HandOver, type HandOverRequest } from './succession-rules.ts';

export interface Joiner extends ServerId {
  readonly address: string;
  readonly heardAt: number;
}

export interface PolicyOptions {
  readonly raft: Raft;
  readonly succession: Pick<Succession, 'voters' | 'commitMs'>;
  readonly storage: Storage;
  readonly clock: RealTime;
  readonly logger: Logger;
  /** Called before a leadership transfer, unless this leader cannot commit. */
  readonly onLeaving?: () => void;
}

export class Policy {
  readonly #options: PolicyOptions;
  readonly #joiners = new Map<string, Joiner>();
  /** The storage ids of duplicate node names already warned about, by member. */
  readonly #duplicateNames = new Map<string, string>();
  readonly #stallHandOvers = new History(STALL_BACKOFF_MS);
  readonly #slowHandOvers = new History(SLOW_BACKOFF_MS);
  #decidedAt = Number.NEGATIVE_INFINITY;
  #retryAt = Number.NEGATIVE_INFINITY;
  /** The last tick at which this server did not lead, or had free space. */
  #fullLeaderSince = Number.NEGATIVE_INFINITY;
  #stepDownAt: number | null = null;
  #waitingSince: number | null = null;
  #loggedReason: string | null = null;

  constructor(options: PolicyOptions) {
    this.#options = options;
  }

  /** How long the current disk operation has taken, excluding process pauses: it may have completed during one. */
  get #stalledMs(): number {
    const { storage, clock, raft } = this.#options;
    const now = clock.now();
    return Math.max(0, raft.health.since(now - storage.stalledMs, now));
  }

  /** Reports the disk's health to Raft. `canLead` is false if something else prevents this server from leading. */
  reportDisk(canLead: boolean): void {
    const { raft, storage } = this.#options;
    const { worstSyncMs } = raft.health;
    const disk = { roomy: storage.space === 'ok', stalledMs: this.#stalledMs, syncP99Ms: worstSyncMs };
    raft.setDisk(disk, canLead && disk.stalledMs < STALL_LIMIT_MS);
  }

  /**
   * Whether this server's disk is full and another voter's is not, so that leadership will move there. A voter's report
   * lacks the links that it has not measured yet, as after a start, so missing links count only after further reports.
   */
  hasHealthierSuccessor(): boolean {
    const { storage, clock } = this.#options;
    const presumesLinks = clock.now() - this.#fullLeaderSince < LINKS_PRESUMED_MS;
    return storage.space !== 'ok' && this.#decide(null, presumesLinks).type === 'hand-over';
  }

  #decide(request: HandOverRequest | null, presumesLinks = false): Decision {
    const { raft, succession, storage, clock } = this.#options;
    const now = clock.now();
    const leader = {
      request,
      commitMs: succession.commitMs(raft.self.node, now),
      isLoaded: raft.health.isLoaded,
      isNamed: raft.leadership.isNamed,
      space: storage.space,
      stalledMs: this.#stalledMs,
      waitedMs: now - (this.#waitingSince ?? now),
      stallHandOvers: this.#stallHandOvers.count(now),
      slowHandOvers: this.#slowHandOvers.count(now),
    };
    const voters = succession.voters(now);
    return decide(
      leader,
      presumesLinks ? voters.map((voter) => ({ ...voter, commitMs: 0, reachesOthers: true })) : voters,
    );
  }

  /** Called regularly. Does nothing unless this server leads. */
  tick(): void {
    const { raft, storage, clock } = this.#options;
    const now = clock.now();
    if (raft.role !== 'leader' || storage.space === 'ok') this.#fullLeaderSince = now;
    if (raft.role !== 'leader') {
      this.#decidedAt = now;
      this.#stepDownAt = this.#waitingSince = this.#loggedReason = null;
      return;
    }
    const isStalled = this.#stalledMs >= STALL_LIMIT_MS;
    if (this.#stepDownAt !== null && now >= this.#stepDownAt) {
      this.#stepDownAt = null;
      // The transfer did not succeed within an election timeout, so step down without a successor.
      if (isStalled) return raft.stepDown(now);
    }
    // While the disk is healthy, only the followers' next reports can change the decision.
    const isDue = isStalled || storage.space !== 'ok' || now - this.#decidedAt >= REPORT_EVERY_MS;
    if (isDue && now >= this.#retryAt && (isStalled || !raft.transferring))
      this.#follow(this.#decide(null), now);
    this.#readmitJoiners();
  }

  #follow(decision: Decision, now: number): void {
    const { raft, logger } = this.#options;
    const { type, because } = decision;
    this.#decidedAt = now;
    this.#waitingSince = type === 'wait' ? (this.#waitingSince ?? now) : null;
    if (decision.type !== 'hand-over') {
      if (because !== null && because !== this.#loggedReason)
        logger.log('info', 'staying the leader', { because });
      this.#loggedReason = because ?? this.#loggedReason;
      return;
    }
    this.#retryAt = now + HAND_OVER_RETRY_MS;
    this.#transfer(decision, false);
    if (decision.cause === 'slow') this.#slowHandOvers.record(now);
    if (decision.cause !== 'stalled') return;
    this.#stallHandOvers.record(now);
    this.#stepDownAt = now + ELECTION_TIMEOUT_CEILING_MS + (raft.progress(decision.to)?.writeMs ?? 0);
  }

  /** Begins a transfer that something outside the model requests. Returns the reason for a refusal, or null. */
  handOver(request: HandOverRequest): TransferRefusal | 'no-successor' | null {
    const decision = this.#decide(request);
    if (decision.type !== 'hand-over') return 'no-successor';
    return this.#transfer(decision, request.type === 'operator' && request.to !== null);
  }

  #transfer({ to, cause, because }: HandOver, isNamed: boolean): TransferRefusal | null {
    const { raft, clock, logger, onLeaving } = this.#options;
    const atOnce = cause === 'stalled' || cause === 'isolated';
    if (!atOnce) onLeaving?.();
    const refused = raft.transferTo(to, clock.now(), { atOnce, isNamed });
    if (refused === null)
      logger.log(cause === 'request' ? 'info' : 'warn', `transferring leadership to ${to}`, { because });
    return refused;
  }

  // --- join requests -------------------------------------------------------------------------------------------------

  recordJoinRequest(joiner: Joiner): void {
    if (this.#joiners.size >= 64 && !this.#joiners.has(joiner.node)) return;
    this.#joiners.set(joiner.node, joiner);
  }

  /** Returns the unexpired join request of this node, or null. */
  joiner(node: string): Joiner | null {
    const { raft, clock } = this.#options;
    const joiner = this.#joiners.get(node);
    return joiner !== undefined && raft.health.since(joiner.heardAt, clock.now()) <= JOIN_REQUEST_TTL_MS
      ? joiner
      : null;
  }

  /**
   * Readmits members that return with a new disk. The old voter is demoted first; the new disk then joins as a learner
   * and is promoted later.
   */
  #readmitJoiners(): void {
    const { raft } = this.#options;
    for (const node of this.#joiners.keys()) {
      const joiner = this.joiner(node);
      const member = findMember(raft.configuration, node);
      if (joiner === null) this.#joiners.delete(node);
      if (joiner === null || member === null || member.storageId === joiner.storageId) continue;
      this.#replace(member, joiner);
    }
  }

  #replace(member: Member, joiner: Joiner): void {
    const { raft, clock, logger } = this.#options;
    // Unless the member is down, the request comes from a different server.
    if (raft.liveness(member.node, clock.now()) !== 'down') {
      if (raft.progress(member.node)?.repliedRound !== 0) this.#warnDuplicateName(member, joiner);
      return;
    }
    const next: Member = member.voter
      ? { ...member, voter: false }
      : { ...member, storageId: joiner.storageId, address: member.address };
    const proposed = raft.proposeConfiguration(withMember(raft.configuration, next));
    if (typeof proposed !== 'number') return;
    const action = member.voter
      ? 'demoting a voter that lost its disk'
      : 'adding a member with a new disk as a learner';
    logger.log('info', action, { member: member.node, storageId: next.storageId });
  }

  #warnDuplicateName({ node, storageId }: Member, other: Joiner): void {
    if (this.#duplicateNames.get(node) === other.storageId) return;
    this.#duplicateNames.set(node, other.storageId);
    this.#options.logger.log('warn', `two servers have the name ${node}`, {
      known: storageId,
      other: other.storageId,
      do: `stop the server at ${other.address}, or give it another --node`,
    });
  }
}
