/**
 * What a leader does without being asked. It hands the leadership over when its own disk is stalled or full. It lets a
 * member come back whose disk was wiped. It counts the voters whose disks have room.
 *
 * A leader with a stalled or full disk hands over only if another voter's disk is better. Otherwise it stays, since a
 * slow leader is better than none.
 */

import { ELECTION_TIMEOUT_FLOOR_MS, STALL_LIMIT_MS } from '../../base/limits.ts';
import type { Clock, Logger } from '../../base/ports.ts';
import { type Configuration, findMember, type Member, votersOf } from '../../raft/configuration.ts';
import { majority } from '../../raft/quorum.ts';
import type { Raft } from '../../raft/raft.ts';
import type { ServerId } from '../../raft/types.ts';
import type { Storage } from '../../storage/interface.ts';
import type { Patience } from '../pause-aware-clock.ts';

/** After an attempt to hand over, the leader waits this long before the next one. */
const TRANSFER_PAUSE_MS = 5_000;
/** A server asks to join every second. One that has not asked for this long is gone. */
const JOIN_FRESH_MS = 5_000;
/**
 * A member that was heard within this time is alive. So a server that asks to join under the same name is another one.
 */
const ALIVE_MS = 1_000;

export interface Joiner extends ServerId {
  readonly address: string;
  readonly heardAt: number;
}

export interface PolicyOptions {
  readonly self: ServerId;
  readonly raft: Raft;
  readonly storage: Storage;
  readonly clock: Clock;
  readonly patience: Patience;
  readonly logger: Logger;
  readonly stallLimitMs?: number;
  /** Called before the leader hands over, unless its disk is stalled. */
  readonly onLeaving?: () => void;
}

export class Policy {
  readonly #options: PolicyOptions;
  readonly #joiners = new Map<string, Joiner>();
  /** The other disk under a member's name that this leader has warned of, by member. */
  readonly #namesakes = new Map<string, string>();
  #transferAt = Number.NEGATIVE_INFINITY;
  #steppingDownAt: number | null = null;

  constructor(options: PolicyOptions) {
    this.#options = options;
  }

  get #stallLimitMs(): number {
    return this.#options.stallLimitMs ?? STALL_LIMIT_MS;
  }

  /**
   * How long the disk has kept this server waiting. Time in which the server stood still does not count: the disk may
   * have finished, and the server has yet to hear of it.
   */
  get #stalledMs(): number {
    const { storage, clock, patience } = this.#options;
    return storage.stalledMs === 0 ? 0 : patience.since(clock.now() - storage.stalledMs);
  }

  /** Tells Raft how this server's own disk is. `fit` is false if anything else keeps this server from leading. */
  reportDisk(syncP99Ms: number, fit: boolean): void {
    const { raft, storage } = this.#options;
    const { space } = storage;
    const stalledMs = this.#stalledMs;
    raft.setDisk({ roomy: space === 'ok', stalledMs, syncP99Ms }, fit && stalledMs < this.#stallLimitMs);
  }

  /** Whether this server and a majority of the voters have room for growing commands. */
  majorityHasRoom(): boolean {
    const { raft, storage, self } = this.#options;
    if (storage.space !== 'ok') return false;
    // This runs for every command, so it allocates nothing.
    let voters = 0;
    let roomy = 0;
    for (const { node, voter } of raft.configuration.members) {
      if (!voter) continue;
      voters += 1;
      if (node === self.node || raft.progress(node)?.disk.roomy === true) roomy += 1;
    }
    return roomy >= majority(voters);
  }

  /**
   * Whether a majority has answered this leader within the shortest election timeout, by the real clock. Those voters
   * have elected no other leader since.
   */
  isFollowed(): boolean {
    const { raft, clock, self } = this.#options;
    const since = clock.now() - ELECTION_TIMEOUT_FLOOR_MS;
    let voters = 0;
    let heard = 0;
    for (const { node, voter } of raft.configuration.members) {
      if (!voter) continue;
      voters += 1;
      if (node === self.node || (raft.progress(node)?.heardAt ?? since) > since) heard += 1;
    }
    return heard >= majority(voters);
  }

  /** Called regularly. Does nothing unless this server leads. */
  lead(): void {
    const { raft, clock } = this.#options;
    if (raft.role !== 'leader') {
      this.#steppingDownAt = null;
      return;
    }
    this.#handOverBadDisk(clock.now());
    this.#letJoinersIn();
  }

  #handOverBadDisk(now: number): void {
    const { raft, storage, logger } = this.#options;
    const stalledMs = this.#stalledMs;
    const stalled = stalledMs >= this.#stallLimitMs;
    if (this.#steppingDownAt !== null && now >= this.#steppingDownAt) {
      this.#steppingDownAt = null;
      // The transfer has not succeeded within an election timeout, so the leader steps down without a successor. Raft
      // may not have given the transfer up yet.
      if (stalled) raft.stepDown(now);
      return;
    }
    if ((!stalled && storage.space === 'ok') || now - this.#transferAt < TRANSFER_PAUSE_MS) return;
    const best = this.bestSuccessor({ needsRoom: !stalled });
    // If another transfer is under way, the pause does not begin: it may fail, and the leader must then try again soon.
    if (best === null || (raft.transferring && !stalled)) return;
    this.#transferAt = now;
    const because = stalled ? `disk stalled for ${Math.round(stalledMs)} ms` : `disk ${storage.space}`;
    logger.log('warn', `handing leadership to ${best}`, { because });
    if (!stalled) this.#options.onLeaving?.();
    raft.transferTo(best, now, { atOnce: stalled });
    if (stalled) this.#steppingDownAt = now + 500;
  }

  /**
   * Hands over because this server cannot read records that a follower or a client needs, and never will. Another voter
   * has them. If no voter can take over, the leader stays.
   */
  handOverDamaged(problem: string): void {
    const { raft, clock, logger } = this.#options;
    const now = clock.now();
    if (now - this.#transferAt < TRANSFER_PAUSE_MS) return;
    this.#transferAt = now;
    const successor = raft.role === 'leader' ? this.bestSuccessor({ needsRoom: true }) : null;
    const advice = 'restore this node from its peers or a backup';
    logger.log('error', problem, { handsOverTo: successor, do: advice });
    if (successor !== null) this.#options.onLeaving?.();
    if (successor !== null) raft.transferTo(successor, now, { atOnce: false });
  }

  /** Whether this server's disk has no room and another voter's has, so that the leadership goes there. */
  knowsBetterDisk(): boolean {
    return this.#options.storage.space !== 'ok' && this.bestSuccessor({ needsRoom: true }) !== null;
  }

  /** The voter with the longest durable log, of those that answer and whose disks are well. Null if there is none. */
  bestSuccessor(options: { readonly needsRoom: boolean }): string | null {
    const { raft, self, patience } = this.#options;
    let best: { readonly node: string; readonly matchIndex: number } | null = null;
    for (const voter of votersOf(raft.configuration)) {
      const progress = raft.progress(voter.node);
      if (voter.node === self.node || progress === null || patience.since(progress.heardAt) > 500) continue;
      if (progress.disk.stalledMs >= this.#stallLimitMs || (options.needsRoom && !progress.disk.roomy))
        continue;
      if (best === null || progress.matchIndex > best.matchIndex) {
        best = { node: voter.node, matchIndex: progress.matchIndex };
      }
    }
    return best?.node ?? null;
  }

  // --- servers that would join ---------------------------------------------------------------------------------------

  joinAsked(joiner: Joiner): void {
    if (this.#joiners.size >= 64 && !this.#joiners.has(joiner.node)) return;
    this.#joiners.set(joiner.node, joiner);
  }

  /** The server of this name that has just asked to join, or null. */
  joiner(node: string): Joiner | null {
    const joiner = this.#joiners.get(node);
    if (joiner === undefined || this.#options.patience.since(joiner.heardAt) > JOIN_FRESH_MS) return null;
    return joiner;
  }

  /**
   * Lets members come back with another disk. The old voter is demoted first. Then the new disk becomes a learner, and
   * later a voter.
   */
  #letJoinersIn(): void {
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
    const { raft, clock, patience, logger } = this.#options;
    // A leader keeps no progress of itself, so it counts as heard now. A member that it has not heard yet has ALIVE_MS
    // to answer, counted from the election.
    const { heardAt = clock.now(), repliedRound = null } = raft.progress(member.node) ?? {};
    if (patience.since(heardAt) < ALIVE_MS) {
      if (repliedRound !== 0) this.#sayTwice(member, joiner);
      return;
    }
    const next: Member = member.voter
      ? { ...member, voter: false }
      : { ...member, storageId: joiner.storageId, address: member.address };
    const proposed = raft.proposeConfiguration(withMember(raft.configuration, next));
    if (typeof proposed !== 'number') return;
    logger.log(
      'info',
      member.voter ? 'a voter lost its disk and is a voter no more' : 'its new disk is a learner',
      {
        member: member.node,
        storageId: next.storageId,
      },
    );
  }

  #sayTwice({ node, storageId }: Member, other: Joiner): void {
    if (this.#namesakes.get(node) === other.storageId) return;
    this.#namesakes.set(node, other.storageId);
    this.#options.logger.log('warn', `two servers call themselves ${node}`, {
      known: storageId,
      other: other.storageId,
      do: `stop the one at ${other.address}, or give it another --node`,
    });
  }
}

/** The configuration with `member` added, or in the place of the member of the same name. */
export function withMember(configuration: Configuration, member: Member): Configuration {
  const known = findMember(configuration, member.node) !== null;
  const members = known
    ? configuration.members.map((one) => (one.node === member.node ? member : one))
    : [...configuration.members, member];
  return { ...configuration, members };
}

export function withoutMember(configuration: Configuration, node: string): Configuration {
  return { ...configuration, members: configuration.members.filter((member) => member.node !== node) };
}
