/**
 * Changes of the membership that a person asks for, one server at a time, and transfers of the leadership by hand.
 *
 * The leader answers the client when the change is committed. If it stops leading before that, it does not answer. The
 * client then asks the next leader, which changes nothing that is already changed.
 */

import { canonicalAddress } from '../../base/addresses.ts';
import type { Reason } from '../../base/codes.ts';
import type { Clock, Logger } from '../../base/ports.ts';
import { type Configuration, findMember, votersOf } from '../../raft/configuration.ts';
import { majority } from '../../raft/quorum.ts';
import type { Raft } from '../../raft/raft.ts';
import type { ClusterChange } from '../../state-machine/commands.ts';
import type { Patience } from '../pause-aware-clock.ts';
import { type Policy, withMember, withoutMember } from './policy.ts';

/** A member that has reported within this time counts as heard. The longest pause between two heartbeats is shorter. */
const HEARD_MS = 500;

type Done = (refused: Reason | null) => void;

export interface MembershipOptions {
  readonly self: string;
  readonly raft: Raft;
  readonly policy: Policy;
  readonly clock: Clock;
  readonly patience: Patience;
  readonly logger: Logger;
}

export class Membership {
  readonly #options: MembershipOptions;
  #waiting: { readonly index: number; readonly done: Done }[] = [];
  #handingOver: Done[] = [];

  constructor(options: MembershipOptions) {
    this.#options = options;
  }

  request(request: ClusterChange, done: Done): void {
    switch (request.type) {
      case 'member-add':
        return this.#add(request.node, canonicalAddress(request.address), done);
      case 'member-remove':
        return this.#remove(request.node, done);
      case 'transfer-leader':
        return this.#transfer(request.node, done);
      case 'raise-version':
        return this.#raiseVersion(done);
    }
  }

  /**
   * Raises the cluster version to the highest that every member's program supports. A member that the leader does not
   * hear counts as supporting none: it may be down because its previous program is being installed again. That goes on
   * while this server stands still, so the real clock counts here.
   */
  #raiseVersion(done: Done): void {
    const { raft, self, clock } = this.#options;
    const { configuration, versionMax } = raft;
    const reports = (node: string): boolean => clock.now() - this.#reportedAt(node) < HEARD_MS;
    const supported = configuration.members.map(({ node }) =>
      node === self ? versionMax : reports(node) ? (raft.progress(node)?.versionMax ?? 0) : 0,
    );
    const version = Math.min(...supported);
    if (version > configuration.version) return this.#propose({ ...configuration, version }, done);
    if (Math.max(...supported) > configuration.version) return done('version-not-supported');
    this.#whenCommitted(raft.log.configurationIndex, done);
  }

  #add(node: string, address: string, done: Done): void {
    const { raft, policy } = this.#options;
    const member = findMember(raft.configuration, node);
    if (member !== null && (address === '' || member.address === address)) {
      return this.#whenCommitted(raft.log.configurationIndex, done);
    }
    if (member !== null) return this.#propose(withMember(raft.configuration, { ...member, address }), done);
    // Only the new server can say which disk it has, so it must have asked to join.
    const joiner = policy.joiner(node);
    if (joiner === null) return done('server-not-heard');
    const { storageId } = joiner;
    const learner = { node, storageId, address: address === '' ? joiner.address : address, voter: false };
    this.#propose(withMember(raft.configuration, learner), done);
  }

  #remove(node: string, done: Done): void {
    const { raft } = this.#options;
    const member = findMember(raft.configuration, node);
    if (member === null) return this.#whenCommitted(raft.log.configurationIndex, done);
    if (member.voter && votersOf(raft.configuration).length === 1) return done('last-voter');
    const next = withoutMember(raft.configuration, node);
    if (member.voter && !this.#hearsMajorityOf(next)) return done('too-few-left');
    this.#propose(next, done);
  }

  /**
   * Whether a majority of the voters in `next` answers. Voters that could not commit the change would leave a cluster
   * that can commit nothing.
   */
  #hearsMajorityOf(next: Configuration): boolean {
    const { self, policy } = this.#options;
    const voters = votersOf(next);
    const heard = voters.filter(({ node, storageId }) => {
      // This member asks to join with another disk, so the voter with the old disk is gone.
      if ((policy.joiner(node)?.storageId ?? storageId) !== storageId) return false;
      return node === self || this.#hears(node);
    });
    return heard.length >= majority(voters.length);
  }

  #hears(node: string): boolean {
    return this.#options.patience.since(this.#reportedAt(node)) < HEARD_MS;
  }

  /** When the newest heartbeat was sent that this member has answered, on the real clock. */
  #reportedAt(node: string): number {
    return this.#options.raft.progress(node)?.reportedAt ?? Number.NEGATIVE_INFINITY;
  }

  #propose(next: Configuration, done: Done): void {
    const { raft, logger } = this.#options;
    const index = raft.proposeConfiguration(next);
    if (typeof index !== 'number') return done('change-under-way');
    logger.log('info', 'changing the configuration', {
      members: next.members.map((member) => member.node).join(','),
      version: next.version,
    });
    this.#whenCommitted(index, done);
  }

  #whenCommitted(index: number, done: Done): void {
    this.#waiting.push({ index, done });
    this.tick();
  }

  #transfer(node: string, done: Done): void {
    const { raft, policy, clock, self } = this.#options;
    if (node === self) return done(null);
    const successor = node === '' ? policy.bestSuccessor({ needsRoom: false }) : node;
    if (successor === null) return done('no-successor');
    const refused = raft.transferTo(successor, clock.now(), { atOnce: false });
    if (refused === 'not-a-voter') return done('no-such-member');
    // The client may have asked for the transfer that is already under way. It is then told the outcome.
    const isUnderWay = refused === 'transferring' && (node === '' || node === raft.successor);
    if (refused !== null && !isUnderWay) return done('change-under-way');
    this.#handingOver.push(done);
  }

  /** Called regularly: answers the changes that are committed by now, and the transfers that have failed. */
  tick(): void {
    const { raft } = this.#options;
    const ready = this.#waiting.filter((one) => one.index <= raft.commitIndex);
    this.#waiting = this.#waiting.filter((one) => one.index > raft.commitIndex);
    for (const { done } of ready) done(null);
    if (raft.role === 'leader' && !raft.transferring) {
      for (const done of this.#handingOver.splice(0)) done('no-successor');
    }
  }

  /**
   * This server no longer leads, so a transfer has succeeded. Clients that wait for other changes ask the next leader.
   */
  stopServing(): void {
    this.#waiting = [];
    for (const done of this.#handingOver.splice(0)) done(null);
  }
}
