/**
 * The leader's automatic decisions: it transfers leadership when its disk is stalled or full or another voter would
 * be many times faster, readmits a member whose disk was wiped,
 * and counts the voters with free space.
 *
 * It transfers leadership only to a voter that is better off, since a slow leader is better than none.
 */

import { ELECTION_TIMEOUT_FLOOR_MS, STALL_LIMIT_MS, SYNC_MS_MAX } from '../../base/limits.ts';
import type { Clock, Logger } from '../../base/ports.ts';
import { type Configuration, findMember, isVoter, type Member } from '../../raft/configuration.ts';
import type { Progress } from '../../raft/progress.ts';
import { majority } from '../../raft/quorum.ts';
import type { Raft } from '../../raft/raft.ts';
import type { ServerId } from '../../raft/types.ts';
import type { Storage } from '../../storage/interface.ts';
import type { Endpoint } from '../../transport/interface.ts';
import type { PauseAwareClock } from '../pause-aware-clock.ts';
import { type Succession, type Successor, UNREACHABLE_MS } from './succession.ts';

/** The minimum time between two transfer attempts. */
const TRANSFER_RETRY_MS = 5_000;
/** Each transfer for a stalled disk doubles the stall that this server needs for another one, for this long. */
const STALL_BACKOFF_MS = 300_000;
/** A leader is too slow if it takes this many times as long to commit as another voter would, plus this time. */
const SLOWER_FACTOR = 4;
const SLOWER_MS = 50;
/** It hands over after it has been too slow for this time, which it checks at this interval. */
const SLOW_FOR_MS = 10_000;
const SLOW_CHECK_MS = 1_000;
/** A send queue of this size holds bulk data, which may be what delays the round trips. */
const BULK_QUEUED_BYTES = 65_536;
/** Each such transfer doubles that time for this long, so that wrong estimates cannot keep the leadership moving. */
const SLOW_BACKOFF_MS = 3_600_000;
/** A join request expires after this time. A joining server sends one every second. */
const JOIN_REQUEST_TTL_MS = 5_000;
/** A member that replied within this time is alive, so a join request with its name comes from a different server. */
const MEMBER_ALIVE_MS = 1_000;

export interface Joiner extends ServerId {
  readonly address: string;
  readonly heardAt: number;
}

export interface PolicyOptions {
  readonly self: ServerId;
  readonly raft: Raft;
  readonly succession: Pick<Succession, 'ranking' | 'ownCommitMs'>;
  readonly storage: Storage;
  readonly endpoint?: Pick<Endpoint, 'queuedBytes'>;
  readonly clock: Clock;
  readonly pauseAwareClock: PauseAwareClock;
  readonly logger: Logger;
  readonly stallLimitMs?: number;
  /** Called before a leadership transfer, unless the disk is stalled. */
  readonly onLeaving?: () => void;
}

interface SuccessorNeeds {
  readonly needsRoom: boolean;
  readonly accepts?: (progress: Progress) => boolean;
}

export class Policy {
  readonly #options: PolicyOptions;
  readonly #joiners = new Map<string, Joiner>();
  /** The storage ids of duplicate node names already warned about, by member. */
  readonly #duplicateNames = new Map<string, string>();
  #reportedSyncMs = 0;
  #lastTransferAt = Number.NEGATIVE_INFINITY;
  #stepDownAt: number | null = null;
  /** When this server recently gave up its leadership because its disk was stalled. */
  #stallTransfersAt: readonly number[] = [];
  /** When this server recently gave up its leadership because it was too slow. */
  #slowTransfersAt: readonly number[] = [];
  #slowCheckedAt = Number.NEGATIVE_INFINITY;
  #slowSince: number | null = null;

  constructor(options: PolicyOptions) {
    this.#options = options;
  }

  get #stallLimitMs(): number {
    return this.#options.stallLimitMs ?? STALL_LIMIT_MS;
  }

  /** How long the current disk operation has taken, excluding process pauses: it may have completed during one. */
  get #stalledMs(): number {
    const { storage, clock, pauseAwareClock } = this.#options;
    return storage.stalledMs === 0 ? 0 : pauseAwareClock.since(clock.now() - storage.stalledMs);
  }

  /** Reports the disk's health to Raft. `canLead` is false if something else prevents this server from leading. */
  reportDisk(canLead: boolean, syncP99Ms = this.#reportedSyncMs): void {
    this.#reportedSyncMs = syncP99Ms;
    const { raft, storage } = this.#options;
    const { space } = storage;
    const stalledMs = this.#stalledMs;
    raft.setDisk({ roomy: space === 'ok', stalledMs, syncP99Ms }, canLead && stalledMs < this.#stallLimitMs);
  }

  /** Whether this server and a majority of the voters have room for growing commands. */
  majorityHasRoom(): boolean {
    const { raft, storage, self } = this.#options;
    if (storage.space !== 'ok') return false;
    // This runs for every command, so it allocates nothing.
    let voters = 0;
    let votersWithSpace = 0;
    for (const { node, voter } of raft.configuration.members) {
      if (!voter) continue;
      voters += 1;
      if (node === self.node || raft.progress(node)?.disk.roomy === true) votersWithSpace += 1;
    }
    return votersWithSpace >= majority(voters);
  }

  /**
   * Whether this leader is a voter and a majority has replied within the minimum election timeout, on the real clock.
   * Those voters cannot have elected another leader since.
   */
  hasRecentQuorum(): boolean {
    const { raft, clock, self } = this.#options;
    // A leader that is removing itself steps down on commit, and could not write a deferred release afterwards.
    if (!isVoter(raft.configuration, self)) return false;
    const since = clock.now() - ELECTION_TIMEOUT_FLOOR_MS;
    let voters = 0;
    let responsiveVoters = 0;
    for (const { node, voter } of raft.configuration.members) {
      if (!voter) continue;
      voters += 1;
      if (node === self.node || (raft.progress(node)?.followedAt ?? since) > since) responsiveVoters += 1;
    }
    return responsiveVoters >= majority(voters);
  }

  /** Called regularly. Does nothing unless this server leads. */
  tick(): void {
    const { raft, clock } = this.#options;
    if (raft.role !== 'leader') {
      this.#stepDownAt = null;
      this.#slowSince = null;
      return;
    }
    this.#transferIfDiskUnhealthy(clock.now());
    this.#transferIfSlow(clock.now());
    this.#readmitJoiners();
  }

  #transferIfDiskUnhealthy(now: number): void {
    const { raft, storage, logger } = this.#options;
    const stalledMs = this.#stalledMs;
    const stalled = stalledMs >= this.#stallLimitMs;
    if (this.#stepDownAt !== null && now >= this.#stepDownAt) {
      this.#stepDownAt = null;
      // The transfer did not succeed within an election timeout, so step down without a successor. Raft may not have
      // aborted the transfer yet.
      if (stalled) raft.stepDown(now);
      return;
    }
    if ((!stalled && storage.space === 'ok') || now - this.#lastTransferAt < TRANSFER_RETRY_MS) return;
    const best =
      (stalled ? this.#successorWithFasterDisk(stalledMs, now) : null) ??
      (storage.space === 'ok' ? null : this.bestSuccessor({ needsRoom: true }));
    // Do not start the retry interval while another transfer is in progress: if that one fails, this must retry soon.
    if (best === null || (raft.transferring && !stalled)) return;
    this.#lastTransferAt = now;
    const because = stalled ? `disk stalled for ${Math.round(stalledMs)} ms` : `disk ${storage.space}`;
    logger.log('warn', `transferring leadership to ${best}`, { because });
    if (!stalled) this.#options.onLeaving?.();
    raft.transferTo(best, now, { atOnce: stalled });
    if (!stalled) return;
    this.#stepDownAt = now + 500 + (raft.progress(best)?.writeMs ?? 0);
    this.#stallTransfersAt = [...this.#stallTransfersAt, now];
  }

  #transferIfSlow(now: number): void {
    const { raft, succession, logger } = this.#options;
    const elapsedMs = now - this.#slowCheckedAt;
    if (elapsedMs < SLOW_CHECK_MS) return;
    this.#slowCheckedAt = now;
    const { ownCommitMs } = succession;
    // A follower with a stalled disk passes the quorum check, so a leader can keep its role although it cannot commit.
    const isBlocked = ownCommitMs >= UNREACHABLE_MS;
    const mayLeave = isBlocked || (ownCommitMs > SLOWER_MS && !raft.isNamedLeader);
    const best = mayLeave ? this.#bestOf({ needsRoom: true }) : null;
    const limitMs = isBlocked ? UNREACHABLE_MS / 2 : (ownCommitMs - SLOWER_MS) / SLOWER_FACTOR;
    if (best === null || best.commitMs >= limitMs || raft.transferring) {
      this.#slowSince = null;
      return;
    }
    // Time behind this leader's own bulk data does not count, because that load would follow the leadership.
    if (this.#slowSince === null) this.#slowSince = now;
    else if (!isBlocked && (this.#options.endpoint?.queuedBytes ?? 0) >= BULK_QUEUED_BYTES)
      this.#slowSince += elapsedMs;
    this.#slowTransfersAt = this.#slowTransfersAt.filter((at) => now - at < SLOW_BACKOFF_MS);
    if (now - this.#slowSince < SLOW_FOR_MS * 2 ** this.#slowTransfersAt.length) return;
    this.#slowTransfersAt = [...this.#slowTransfersAt, now];
    const because = `a commit takes ${Math.round(ownCommitMs)} ms here, and would take ${Math.round(best.commitMs)} ms there`;
    logger.log('warn', `transferring leadership to ${best.node}`, { because });
    this.#options.onLeaving?.();
    raft.transferTo(best.node, now, { atOnce: false });
  }

  /**
   * A voter whose disk is at least twice as fast as this stalled one, or null. If all disks are slow, each leader would
   * otherwise hand over before its first commit. Reports can mislead, so repeated transfers also back off.
   */
  #successorWithFasterDisk(stalledMs: number, now: number): string | null {
    this.#stallTransfersAt = this.#stallTransfersAt.filter((at) => now - at < STALL_BACKOFF_MS);
    if (stalledMs < Math.min(this.#stallLimitMs * 2 ** this.#stallTransfersAt.length, 2 * SYNC_MS_MAX))
      return null;
    return this.bestSuccessor({
      needsRoom: false,
      // A report is a round trip old, so the voter's disk may have stalled that much longer.
      accepts: ({ syncMs, disk, roundTripMs }) =>
        stalledMs > 2 * Math.max(syncMs, disk.stalledMs + roundTripMs),
    });
  }

  /**
   * Transfers leadership because records that a follower or client needs are permanently unreadable here. If no voter
   * can take over, this server remains the leader.
   */
  transferAfterCorruption(problem: string): void {
    const { raft, clock, logger } = this.#options;
    const now = clock.now();
    if (now - this.#lastTransferAt < TRANSFER_RETRY_MS) return;
    this.#lastTransferAt = now;
    const successor = raft.role === 'leader' ? this.bestSuccessor({ needsRoom: true }) : null;
    const advice = 'restore this node from its peers or a backup';
    logger.log('error', problem, { handsOverTo: successor, do: advice });
    if (successor !== null) this.#options.onLeaving?.();
    if (successor !== null) raft.transferTo(successor, now, { atOnce: false });
  }

  /** Whether this server's disk is full and another voter's is not, so that leadership will move there. */
  hasHealthierSuccessor(): boolean {
    return this.#options.storage.space !== 'ok' && this.bestSuccessor({ needsRoom: true }) !== null;
  }

  /** The responsive voter with a healthy disk that could commit fastest, or null. */
  bestSuccessor(options: SuccessorNeeds): string | null {
    return this.#bestOf(options)?.node ?? null;
  }

  /** Of equally fast voters, the one with the longest durable log can take over first. */
  #bestOf(options: SuccessorNeeds): Successor | null {
    const { raft, succession, pauseAwareClock } = this.#options;
    let best: (Successor & { readonly matchIndex: number }) | null = null;
    for (const successor of succession.ranking) {
      const progress = raft.progress(successor.node);
      if (progress === null || pauseAwareClock.since(progress.heardAt) > 500) continue;
      const isStalled = progress.disk.stalledMs >= this.#stallLimitMs + progress.syncMs;
      if (isStalled || (options.needsRoom && !progress.disk.roomy)) continue;
      if (options.accepts?.(progress) === false) continue;
      if (best === null || (successor.rank === best.rank && progress.matchIndex > best.matchIndex))
        best = { ...successor, matchIndex: progress.matchIndex };
    }
    return best;
  }

  // --- join requests -------------------------------------------------------------------------------------------------

  recordJoinRequest(joiner: Joiner): void {
    if (this.#joiners.size >= 64 && !this.#joiners.has(joiner.node)) return;
    this.#joiners.set(joiner.node, joiner);
  }

  /** Returns the unexpired join request of this node, or null. */
  joiner(node: string): Joiner | null {
    const joiner = this.#joiners.get(node);
    if (joiner === undefined || this.#options.pauseAwareClock.since(joiner.heardAt) > JOIN_REQUEST_TTL_MS)
      return null;
    return joiner;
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
    const { raft, clock, pauseAwareClock, logger } = this.#options;
    // Raft tracks no progress for the leader itself, so the leader counts as responsive. A member that has not replied
    // yet counts as responsive until MEMBER_ALIVE_MS after the election.
    const { heardAt = clock.now(), repliedRound = null } = raft.progress(member.node) ?? {};
    if (pauseAwareClock.since(heardAt) < MEMBER_ALIVE_MS) {
      if (repliedRound !== 0) this.#warnDuplicateName(member, joiner);
      return;
    }
    const next: Member = member.voter
      ? { ...member, voter: false }
      : { ...member, storageId: joiner.storageId, address: member.address };
    const proposed = raft.proposeConfiguration(withMember(raft.configuration, next));
    if (typeof proposed !== 'number') return;
    logger.log(
      'info',
      member.voter ? 'demoting a voter that lost its disk' : 'adding a member with a new disk as a learner',
      {
        member: member.node,
        storageId: next.storageId,
      },
    );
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

/** Returns the configuration with `member` added. It replaces a member of the same name. */
export function withMember(configuration: Configuration, member: Member): Configuration {
  const isMember = findMember(configuration, member.node) !== null;
  const members = isMember
    ? configuration.members.map((other) => (other.node === member.node ? member : other))
    : [...configuration.members, member];
  return { ...configuration, members };
}

export function withoutMember(configuration: Configuration, node: string): Configuration {
  return { ...configuration, members: configuration.members.filter((member) => member.node !== node) };
}
