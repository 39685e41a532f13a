/**
 * Membership changes, one server at a time, and leadership transfers that an operator requests.
 *
 * The leader responds when the change is committed. If it loses leadership first, it does not respond, and the client
 * retries on the next leader. Changes are idempotent.
 */

import { canonicalAddress } from '../../../base/addresses.ts';
import type { Reason } from '../../../base/codes.ts';
import type { Logger } from '../../../base/ports.ts';
import { RESPONSIVE_MS } from '../../../base/timeouts.ts';
import { type Configuration, findMember, votersOf, withMember } from '../../../raft/configuration.ts';
import { hasMajority } from '../../../raft/quorum.ts';
import type { Raft } from '../../../raft/raft.ts';
import type { ClusterChange } from '../../../state-machine/commands.ts';
import type { RealTime } from '../../pause-aware-clock.ts';
import type { Policy } from '../policy.ts';

type ChangeCallback = (refused: Reason | null) => void;

export interface MembershipOptions {
  readonly self: string;
  readonly raft: Raft;
  readonly policy: Policy;
  readonly clock: RealTime;
  readonly logger: Logger;
}

export class Membership {
  readonly #options: MembershipOptions;
  #uncommittedChanges: { readonly index: number; readonly done: ChangeCallback }[] = [];
  #transferCallbacks: ChangeCallback[] = [];

  constructor(options: MembershipOptions) {
    this.#options = options;
  }

  request(request: ClusterChange, done: ChangeCallback): void {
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
   * Raises the cluster version to the highest that all members support. An unresponsive member blocks the change, since
   * an operator may be downgrading it. A downgrade continues while this server is paused, so responsiveness is measured
   * on the real clock.
   */
  #raiseVersion(done: ChangeCallback): void {
    const { raft, self, clock } = this.#options;
    const { configuration, versionMax } = raft;
    const isResponsiveInRealTime = (node: string): boolean =>
      clock.now() - this.#reportedAt(node) < RESPONSIVE_MS;
    const supportedVersions = configuration.members.map(({ node }) =>
      node === self ? versionMax : isResponsiveInRealTime(node) ? (raft.progress(node)?.versionMax ?? 0) : 0,
    );
    const version = Math.min(...supportedVersions);
    if (version > configuration.version) return this.#propose({ ...configuration, version }, done);
    if (Math.max(...supportedVersions) > configuration.version) return done('version-not-supported');
    this.#whenCommitted(raft.log.configurationIndex, done);
  }

  #add(node: string, address: string, done: ChangeCallback): void {
    const { raft, policy } = this.#options;
    const member = findMember(raft.configuration, node);
    if (member !== null && (address === '' || member.address === address)) {
      return this.#whenCommitted(raft.log.configurationIndex, done);
    }
    if (member !== null) return this.#propose(withMember(raft.configuration, { ...member, address }), done);
    // Only the new server knows its storage id, so it must have sent a join request.
    const joiner = policy.joiner(node);
    if (joiner === null) return done('server-not-heard');
    const { storageId } = joiner;
    const learner = { node, storageId, address: address === '' ? joiner.address : address, voter: false };
    this.#propose(withMember(raft.configuration, learner), done);
  }

  #remove(node: string, done: ChangeCallback): void {
    const { raft } = this.#options;
    const member = findMember(raft.configuration, node);
    if (member === null) return this.#whenCommitted(raft.log.configurationIndex, done);
    if (member.voter && votersOf(raft.configuration).length === 1) return done('last-voter');
    const next = { ...raft.configuration, members: raft.configuration.members.filter((it) => it !== member) };
    if (member.voter && !this.#hasResponsiveMajority(next)) return done('too-few-left');
    this.#propose(next, done);
  }

  /**
   * Whether a majority of the voters in `next` responds and accepts entries. Otherwise the change would leave a cluster
   * without a quorum.
   */
  #hasResponsiveMajority(next: Configuration): boolean {
    const { self, policy, raft, clock } = this.#options;
    return hasMajority(next, ({ node, storageId }) => {
      // This node requests to join with a different storage id, so the voter's disk is lost.
      if ((policy.joiner(node)?.storageId ?? storageId) !== storageId) return false;
      const liveness = raft.health.liveness(this.#reportedAt(node), clock.now());
      return node === self || (liveness === 'responsive' && this.#acceptsEntries(node));
    });
  }

  /** A member acknowledges heartbeats but no entries while it needs a snapshot, or has fallen behind on a full disk. */
  #acceptsEntries(node: string): boolean {
    const { raft } = this.#options;
    const progress = raft.progress(node);
    if (progress === null || progress.state === 'snapshot') return false;
    return progress.disk.roomy || progress.matchIndex >= raft.commitIndex;
  }

  /** When the reply to the latest heartbeat that this member acknowledged was due, on the real clock. */
  #reportedAt(node: string): number {
    const { reportedAt = Number.NEGATIVE_INFINITY, roundTripMs = 0 } =
      this.#options.raft.progress(node) ?? {};
    return reportedAt + roundTripMs;
  }

  #propose(next: Configuration, done: ChangeCallback): void {
    const { raft, logger } = this.#options;
    const index = raft.proposeConfiguration(next);
    if (typeof index !== 'number') return done('change-under-way');
    logger.log('info', 'changing the configuration', {
      members: next.members.map((member) => member.node).join(','),
      version: next.version,
    });
    this.#whenCommitted(index, done);
  }

  #whenCommitted(index: number, done: ChangeCallback): void {
    this.#uncommittedChanges.push({ index, done });
    this.tick();
  }

  #transfer(node: string, done: ChangeCallback): void {
    const { raft, policy, self } = this.#options;
    if (node === self) {
      raft.stayAsNamed();
      return done(null);
    }
    const refused = policy.handOver({ type: 'operator', to: node === '' ? null : node });
    if (refused === 'no-successor') return done(refused);
    if (refused === 'not-a-voter') return done('no-such-member');
    // A request for the transfer already in progress waits for its outcome.
    const isInProgress = refused === 'transferring' && (node === '' || node === raft.successor);
    if (refused !== null && !isInProgress) return done('change-under-way');
    this.#transferCallbacks.push(done);
  }

  /** Called periodically. Completes committed changes and failed transfers. */
  tick(): void {
    const { raft } = this.#options;
    const committed = this.#uncommittedChanges.filter((change) => change.index <= raft.commitIndex);
    this.#uncommittedChanges = this.#uncommittedChanges.filter((change) => change.index > raft.commitIndex);
    for (const { done } of committed) done(null);
    if (raft.role === 'leader' && !raft.transferring) {
      for (const done of this.#transferCallbacks.splice(0)) done('no-successor');
    }
  }

  /** Called on loss of leadership, which completes a transfer. Clients of other changes retry on the next leader. */
  stopServing(): void {
    this.#uncommittedChanges = [];
    for (const done of this.#transferCallbacks.splice(0)) done(null);
  }
}
