/**
 * All that answers clients, from what the replica has applied: requests, sessions, reads, and locks' leases.
 *
 * Invariant: an answer to a request that changes something leaves only after the request's entry was applied. Only the
 * acknowledgement of an early release comes before.
 */

import { isVoter } from '../../raft/configuration.ts';
import type { Command, Effects } from '../../state-machine/commands.ts';
import type { Remote } from '../../transport/interface.ts';
import type { ServerStatus } from '../../wire/client-messages.ts';
import { requestHead } from '../../wire/message-head.ts';
import type { Counters } from '../counters.ts';
import type { Patience } from '../pause-aware-clock.ts';
import type { Replicated } from '../replica/offer.ts';
import type { Proposed } from '../replica/proposals.ts';
import type { Replica } from '../replica/replica.ts';
import type { ServerOptions } from '../server-options.ts';
import type { Telemetry } from '../telemetry.ts';
import { Backups } from './backups.ts';
import { ClientNames } from './client-names.ts';
import { ClientService } from './client-service.ts';
import { Compactor } from './compactor.ts';
import { EarlyReleases } from './deferred-releases.ts';
import { Faults } from './faults.ts';
import { Incidents } from './incidents.ts';
import { LongAnswers } from './large-responses.ts';
import { TimeWithLeaders } from './leader-time.ts';
import { LeaseKeeper } from './lease-keeper.ts';
import { Reads } from './reads.ts';
import { TurnedAway } from './rejected-clients.ts';
import { RequestGuard } from './request-guard.ts';
import { Serving } from './serving.ts';
import { SessionMemory } from './session-memory.ts';
import { Timekeeper } from './timekeeper.ts';
import { Trimmer } from './trimmer.ts';
import { UsedLeases } from './used-leases.ts';

export interface ServiceOptions {
  readonly server: ServerOptions;
  readonly replica: Replica;
  readonly counters: Counters;
  readonly telemetry: Telemetry;
  readonly patience: Patience;
  readonly status: () => ServerStatus;
}

export class Service {
  readonly keeper: LeaseKeeper;
  readonly reads: Reads;
  readonly serving: Serving;
  readonly early: EarlyReleases;
  readonly #options: ServiceOptions;
  /** What the replica offers, but with early releases ahead of every command. */
  readonly #offer: Replicated;
  readonly #memory = new SessionMemory();
  readonly #names = new ClientNames();
  readonly #incidents: Incidents;
  readonly #time: TimeWithLeaders;
  readonly #faults: Faults;
  readonly #requests: ClientService;
  readonly #longAnswers: LongAnswers;
  readonly #turnedAway: TurnedAway;
  readonly #trimmer: Trimmer;
  readonly #timekeeper: Timekeeper;
  readonly #compactor: Compactor;
  readonly #guard: RequestGuard;
  readonly #usedLeases = new UsedLeases();

  constructor(options: ServiceOptions) {
    this.#options = options;
    const { server, replica, counters, telemetry, patience } = options;
    const { storage, clock, logger, endpoint, node } = server;
    const { raft } = replica;
    const memory = this.#memory;
    this.#time = new TimeWithLeaders(patience);
    const early = new EarlyReleases({
      ...replica.offer,
      clock: patience,
      // A leader that is removing itself steps down when that is committed, and could not write a release afterwards.
      isFollowed: () => replica.policy.isFollowed() && isVoter(raft.configuration, raft.self),
    });
    this.early = early;
    this.#offer = { ...replica.offer, propose: (command, growing) => this.#propose(command, growing) };
    this.keeper = this.#makeKeeper();
    const { machine } = replica.offer;
    this.#incidents = new Incidents({ machine, names: this.#names, clock: patience });
    this.#longAnswers = new LongAnswers(endpoint, counters);
    const send = (to: Remote, message: Uint8Array): void => this.#longAnswers.reply(to, message);
    this.#guard = new RequestGuard({ send, counters, logger, clock });
    this.reads = this.#makeReads();
    const hands = server.faultHands ?? null;
    this.#faults = new Faults({ hands, clock, logger, self: node, configuration: () => raft.configuration });
    this.#requests = this.#makeRequests();
    this.#trimmer = new Trimmer({ ...this.#offer, storage, clock: patience, time: this.#time });
    this.#timekeeper = new Timekeeper({ ...this.#offer, clock: patience, time: this.#time });
    this.#compactor = new Compactor({
      ...this.#offer,
      clock: patience,
      isAnyDiskShort: () => replica.isAnyDiskShort,
    });
    this.serving = new Serving({
      self: node,
      raft,
      peers: replica.peers,
      keeper: this.keeper,
      memory,
      clock: patience,
      logger,
      parts: [
        early,
        this.reads,
        this.#requests,
        this.#trimmer,
        this.#timekeeper,
        this.#compactor,
        replica.membership,
        replica.snapshots,
      ],
      telemetry,
      isStopping: () => replica.isStopping,
    });
    this.#turnedAway = new TurnedAway({
      leadership: () => this.serving.leadership,
      lagMs: () => replica.lagMs,
      clock,
      send,
      counters,
    });
  }

  #propose(command: Command, growing: boolean): Proposed {
    const proposed = this.early.propose(command, growing);
    if ('index' in proposed) this.#trimmer.proposed(command, proposed.index);
    return proposed;
  }

  #makeReads(): Reads {
    const { server, replica, counters, patience } = this.#options;
    const { storage, logger } = server;
    return new Reads({
      guard: this.#guard,
      ...replica.offer,
      storage,
      clusterId: server.clusterId,
      onDamage: (problem) => replica.policy.handOverDamaged(problem),
      leases: this.keeper.leases,
      isReleased: (token) => this.early.isAcknowledged(token),
      memory: this.#memory,
      names: this.#names,
      clock: patience,
      counters,
      logger,
    });
  }

  #makeKeeper(): LeaseKeeper {
    const { replica, patience } = this.#options;
    const { machine, version, propose } = this.#offer;
    return new LeaseKeeper({
      machine,
      version,
      memory: this.#memory,
      patience,
      propose: (command) => {
        const proposed = propose(command, false);
        return 'refused' in proposed ? null : proposed.index;
      },
      term: () => replica.raft.term,
    });
  }

  #makeRequests(): ClientService {
    const { server, replica, counters, telemetry, patience, status } = this.#options;
    const { raft, membership, snapshots } = replica;
    const offer = this.#offer;
    return new ClientService({
      ...offer,
      node: server.node,
      memory: this.#memory,
      names: this.#names,
      incidents: this.#incidents,
      keeper: this.keeper,
      early: this.early,
      term: () => raft.term,
      reads: this.reads,
      guard: this.#guard,
      usedLeases: this.#usedLeases,
      faults: this.#faults,
      counters,
      telemetry,
      clock: patience,
      time: this.#time,
      crypto: server.crypto,
      backups: new Backups({
        clock: patience,
        storage: server.storage,
        take: () => snapshots.take(),
        confirm: offer.confirm,
      }),
      send: (to, message) => this.#longAnswers.reply(to, message),
      membership: (request, done) => {
        // The change may end this leadership, and the log takes no entry during a transfer.
        this.early.write();
        membership.request(request, done);
      },
      status,
      raftNotes: (since) => ({ type: 'raft-notes', page: replica.notebook.page(since, server.clock.now()) }),
      positions: () => ({ lastIndex: raft.log.lastIndex, appliedIndex: replica.appliedIndex }),
      leadership: () => this.serving.leadership,
    });
  }

  receive(remote: Remote, message: Uint8Array): void {
    if (this.#longAnswers.holdsOff(remote, message)) return;
    if (this.#turnedAway.refuses(remote, message)) return;
    try {
      this.#requests.receive(remote, message);
    } catch (error) {
      this.#guard.failed({ remote, request: 0, attempt: 0, ...requestHead(message) }, error);
    }
  }

  /** This server leads, and has applied the first entry of its own term, at `index`. */
  begin(index: number): void {
    const { machine } = this.#options.replica;
    this.#time.begin(machine.timeMs);
    this.#names.keep((session) => machine.hasSession(session));
    this.serving.begin(index);
    this.#trimmer.startServing();
    this.#compactor.startServing();
    this.#timekeeper.schedule();
  }

  /** The replica has applied a command: answers the clients that wait for it here. */
  applied(index: number, term: number, command: Command, effects: Effects): void {
    const serving = this.serving.term;
    if (serving !== 0) {
      const { telemetry, server } = this.#options;
      if (term === serving) telemetry.committed();
      this.#incidents.applied(command, effects);
      this.#names.applied(effects);
      this.#requests.applied(index, command, effects);
      this.keeper.applied(effects);
      this.early.applied(index, command);
      this.#timekeeper.schedule();
      for (const { lock, token, cause } of effects.ended)
        if (cause === 'forced') server.logger.log('warn', `lock "${lock}" was taken by force`, { token });
    }
    this.#usedLeases.add(effects.endedLeases);
    this.reads.applied(effects);
  }

  stop(): void {
    this.keeper.stopServing();
    this.early.stopServing();
    this.reads.stopServing();
    this.#trimmer.stopServing();
    this.#timekeeper.stopServing();
    this.#compactor.stopServing();
    this.#faults.stop();
  }
}
