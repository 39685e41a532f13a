/**
 * Tracks whether this server serves clients. It serves once it has applied the first entry of its own term, and any
 * necessary raise of the cluster version (version-floor.ts), until it loses leadership. At all other times it redirects
 * clients to the leader.
 */

import type { Logger } from '../../base/ports.ts';
import type { Raft } from '../../raft/raft.ts';
import type { PauseAwareTime } from '../pause-aware-clock.ts';
import type { ReplicatedState } from '../replica/interface.ts';
import type { Peers } from '../replica/peers/peers.ts';
import type { Telemetry } from '../telemetry.ts';
import type { LeaseKeeper } from './leases/lease-keeper.ts';
import type { ServingSource, ServingState } from './responses/serving-state.ts';
import type { SessionMemory } from './sessions/session-memory.ts';

/** A component with state that is valid only while this server is the leader. */
interface LeaderComponent {
  stopServing(): void;
}

export interface ServingOptions {
  readonly self: string;
  readonly raft: Raft;
  readonly peers: Pick<Peers, 'addressOf'>;
  readonly leaseKeeper: LeaseKeeper;
  readonly memory: SessionMemory;

  readonly telemetry: Telemetry;
  readonly clock: PauseAwareTime;
  readonly logger: Logger;
  readonly replica: Pick<ReplicatedState, 'isStopping'>;
}

export class Serving implements ServingSource {
  readonly #options: ServingOptions;
  #term = 0;
  #lastLeader: string | null = null;
  #leaderChanges = 0;
  #readyCallbacks: (() => void)[] = [];
  #components: readonly LeaderComponent[] = [];

  constructor(options: ServingOptions) {
    this.#options = options;
  }

  /** Sets the components to stop when leadership is lost. They stop in this order, after the lease keeper. */
  register(components: readonly LeaderComponent[]): void {
    this.#components = components;
  }

  /** The term in which this server serves clients, 0 while it does not. */
  get term(): number {
    return this.#term;
  }

  get leaderChanges(): number {
    return this.#leaderChanges;
  }

  get leadership(): ServingState {
    const { self, raft, peers, leaseKeeper, replica } = this.#options;
    // Raft may have lost leadership in this turn, before `syncWithRaft` has stopped the lease keeper.
    const isLeading = raft.role === 'leader' && leaseKeeper.serving && !replica.isStopping;
    const serving = isLeading && !raft.transferring;
    if (serving) return { serving, leader: '', reason: 'none' };
    const hasOtherLeader = raft.leader !== null && raft.leader !== self;
    const leader = hasOtherLeader ? (peers.addressOf(raft.leader ?? '') ?? '') : '';
    const reason = hasOtherLeader ? 'not-leader' : replica.isStopping ? 'shutting-down' : 'no-leader';
    return { serving, leader, reason, isTransferring: isLeading };
  }

  /** Resolves when this server serves clients, or knows the leader. */
  ready(): Promise<void> {
    return new Promise((resolve) => this.#readyCallbacks.push(resolve));
  }

  /** Starts serving. `index` is the first entry of this leader's term. */
  begin(index: number): void {
    const { raft, leaseKeeper, logger } = this.#options;
    this.#term = raft.term;
    leaseKeeper.startServing();
    logger.log('info', 'serving', { term: raft.term, index });
  }

  /**
   * Records leader changes, and stops serving if leadership was lost. `isBootstrapped`: the cluster's first command is
   * applied.
   */
  syncWithRaft(isBootstrapped: boolean): void {
    const { self, raft, telemetry, logger } = this.#options;
    const { leader, term } = raft;
    if (this.#term !== 0 && (raft.role !== 'leader' || term !== this.#term)) this.#end();
    telemetry.recordLeaderKnown(leader !== null);
    if (leader !== null && leader !== this.#lastLeader) {
      this.#leaderChanges += 1;
      logger.log('info', `the leader is ${leader}`, { term });
      this.#lastLeader = leader;
    }
    const isFollowing = leader !== null && leader !== self;
    if (isBootstrapped && (isFollowing || this.#term !== 0))
      for (const resolve of this.#readyCallbacks.splice(0)) resolve();
  }

  #end(): void {
    const { raft, leaseKeeper, memory, telemetry, clock, logger } = this.#options;
    logger.log('info', 'no longer the leader', { term: raft.term, leader: raft.leader });
    this.#term = 0;
    telemetry.recordLeadershipLoss();
    leaseKeeper.stopServing();
    for (const component of this.#components) component.stopServing();
    memory.restart(clock.now());
  }
}
