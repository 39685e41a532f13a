/**
 * The client-facing half of a server. Creates the request handlers and the leader's background tasks, passes requests
 * to the router, and distributes the replica's notifications.
 *
 * Invariant: the response to a write is sent only after its entry is applied. The only exception is the
 * acknowledgement of a deferred release.
 */

import { AuditLog } from '../../base/audit.ts';
import type { Command, Effects } from '../../state-machine/commands.ts';
import type { Remote } from '../../transport/interface.ts';
import { requestHead } from '../../wire/client-codec.ts';
import type { SessionAges } from '../../wire/peer-messages.ts';
import type { Counters } from '../counters.ts';
import type { PauseAwareClock } from '../pause-aware-clock.ts';
import type { ReplicaListener } from '../replica/interface.ts';
import type { Replica } from '../replica/replica.ts';
import type { ServerOptions } from '../server-options.ts';
import type { Telemetry } from '../telemetry.ts';
import { Administration } from './admin/administration.ts';
import { Backups } from './admin/backups.ts';
import { Diagnostics, type StatusSource } from './admin/diagnostics.ts';
import { Faults } from './admin/faults.ts';
import { MemberNotices } from './admin/member-notices.ts';
import { Incidents } from './leases/incidents.ts';
import { LeaseKeeper } from './leases/lease-keeper.ts';
import { NamedLeases, UsedLeases } from './leases/named-leases.ts';
import { Renewals } from './leases/renewals.ts';
import { DeferredReleases } from './proposals/deferred-releases.ts';
import { ServiceProposer } from './proposals/service-proposer.ts';
import { Reads } from './reads/reads.ts';
import { ClientService, type RequestHandlers } from './requests/client-service.ts';
import { NotServingResponder } from './requests/not-serving-responder.ts';
import { RequestGuard } from './responses/request-guard.ts';
import { Responder } from './responses/responder.ts';
import { ResponseSender } from './responses/response-sender.ts';
import { ClusterTime } from './retention/cluster-time.ts';
import { Compactor } from './retention/compactor.ts';
import { TimeGaps } from './retention/time-gaps.ts';
import { Timekeeper } from './retention/timekeeper.ts';
import { Trimmer } from './retention/trimmer.ts';
import { Serving } from './serving.ts';
import { ClientNames } from './sessions/client-names.ts';
import { SessionActivity } from './sessions/session-activity.ts';
import { SessionMemory } from './sessions/session-memory.ts';
import { Operations } from './writes/operations.ts';
import { Quotas } from './writes/quotas.ts';
import { SessionOpens } from './writes/session-opens.ts';

export interface ServiceOptions {
  readonly server: ServerOptions;
  readonly replica: Replica;
  readonly counters: Counters;
  readonly telemetry: Telemetry;
  readonly pauseAwareClock: PauseAwareClock;
  readonly statusSource: StatusSource;
}

export class Service implements ReplicaListener {
  readonly leaseKeeper: LeaseKeeper;
  readonly reads: Reads;
  readonly serving: Serving;
  readonly deferredReleases: DeferredReleases;
  readonly #options: ServiceOptions;
  readonly #names = new ClientNames();
  readonly #incidents: Incidents;
  readonly #time: ClusterTime;
  readonly #faults: Faults;
  readonly #memberNotices: MemberNotices;
  readonly #requests: ClientService;
  readonly #responseSender: ResponseSender;
  readonly #notServing: NotServingResponder;
  readonly #gaps: TimeGaps;
  readonly #trimmer: Trimmer;
  readonly #timekeeper: Timekeeper;
  readonly #compactor: Compactor;
  readonly #guard: RequestGuard;
  readonly #usedLeases = new UsedLeases();

  constructor(options: ServiceOptions) {
    this.#options = options;
    const { server, replica, counters, telemetry, pauseAwareClock: clock } = options;
    const { node: self, storage, logger, clusterId, clock: realClock } = server;
    const { raft, peers, proposals, diskAdmission } = replica;
    const names = this.#names;
    const memory = new SessionMemory(replica.activity);
    const time = new ClusterTime(replica.servingClock);
    time.begin(replica.machine.timeMs);
    const sender = new ResponseSender(server.endpoint, counters);
    const deferredReleases = new DeferredReleases({ replica, proposals, clock });
    const proposer = new ServiceProposer(proposals, deferredReleases);
    const leaseKeeper = new LeaseKeeper({ replica, memory, pauseAwareClock: clock, proposer });
    const serving = new Serving({
      self,
      raft,
      peers,
      leaseKeeper,
      memory,
      telemetry,
      clock,
      logger,
      replica,
    });
    const guard = new RequestGuard({ sender, counters, logger, clock: realClock });
    this.#time = time;
    this.#responseSender = sender;
    this.#guard = guard;
    this.deferredReleases = deferredReleases;
    this.leaseKeeper = leaseKeeper;
    this.serving = serving;
    this.#notServing = new NotServingResponder({ serving, replica, sender, counters, clock: realClock });
    this.#incidents = new Incidents({ replica, names, clock });
    this.#memberNotices = new MemberNotices({ statusSource: options.statusSource, sender, clock: realClock });
    this.#faults = new Faults({
      self,
      peers,
      logger,
      clock: realClock,
      injectors: server.faultInjectors ?? null,
      configuration: () => raft.configuration,
    });
    const gaps = (this.#gaps = new TimeGaps({
      replica,
      proposer,
      storage,
      time,
      wallClock: server.wallClock,
    }));
    this.reads = new Reads({
      replica,
      storage,
      guard,
      clusterId,
      leases: leaseKeeper.leases,
      deferredReleases,
      memory,
      names,
      clock,
      time,
      gaps,
      counters,
      logger,
    });
    this.#trimmer = new Trimmer({ replica, proposer, storage, clock, time, gaps });
    this.#timekeeper = new Timekeeper({ replica, proposer, clock, time });
    this.#compactor = new Compactor({ replica, proposer, clock, diskAdmission });
    this.#requests = this.#createRouter(memory, proposer);
    const tasks = [this.#trimmer, this.#timekeeper, this.#compactor, replica.membership, replica.snapshots];
    serving.register([deferredReleases, gaps, this.reads, this.#requests, ...tasks, replica.activity]);
  }

  #createRouter(memory: SessionMemory, proposer: ServiceProposer): ClientService {
    const { server, replica, counters, telemetry, statusSource, pauseAwareClock: clock } = this.#options;
    const { node, storage, crypto, logger, clock: realClock } = server;
    const { trace, membership, snapshots } = replica;
    const { serving, leaseKeeper, deferredReleases, reads } = this;
    const [names, guard, usedLeases] = [this.#names, this.#guard, this.#usedLeases];
    const audit = new AuditLog(logger, realClock);
    const responder = new Responder({ replica, serving, sender: this.#responseSender, guard, counters });
    const sessions = new SessionActivity({ replica, memory, names, clock, counters });
    const administration = new Administration({ membership, deferredReleases, responder, audit });
    const handlers: RequestHandlers = {
      diagnostics: new Diagnostics({
        repair: replica.repair,
        node,
        statusSource,
        memberNotices: this.#memberNotices,
        trace,
        responder,
        incidents: this.#incidents,
        faults: this.#faults,
        clock: realClock,
      }),
      sessionOpens: new SessionOpens({ replica, proposer, leaseKeeper, responder, sessions }),
      operations: new Operations({
        replica,
        proposer,
        deferredReleases,
        responder,
        sessions,
        memory,
        names,
        audit,
        leaseKeeper,
        administration,
        quotas: new Quotas(replica, clock),
        trimmer: this.#trimmer,
        time: this.#time,
        wallClock: server.wallClock,
        clock,
        crypto,
        counters,
        telemetry,
      }),
      renewals: new Renewals({ replica, leaseKeeper, responder, clock }),
      namedLeases: new NamedLeases({ replica, memory, leaseKeeper, usedLeases, clock, responder }),
      administration,
      backups: new Backups({ replica, clock, storage, snapshots }),
      reads,
    };
    return new ClientService({
      handlers,
      serving,
      responder,
      sessions,
      deferredReleases,
      gaps: this.#gaps,
      guard,
      counters,
    });
  }

  receive(remote: Remote, message: Uint8Array): void {
    if (this.#responseSender.acknowledgeIfInFlight(remote, message)) return;
    if (this.#notServing.refuses(remote, message)) return;
    try {
      this.#requests.receive(remote, message);
    } catch (error) {
      this.#guard.failed({ remote, request: 0, attempt: 0, ...requestHead(message) }, error);
    }
  }

  onLeading(index: number): void {
    const { machine } = this.#options.replica;
    this.#names.retain((session) => machine.hasSession(session));
    this.serving.begin(index);
    this.#gaps.startServing();
    this.#trimmer.startServing();
    this.#compactor.startServing();
    this.#timekeeper.checkpoint();
    this.#timekeeper.schedule();
  }

  onInherited(sessions: readonly SessionAges[]): void {
    this.leaseKeeper.inherit(sessions);
  }

  onReplaced(): void {
    this.#time.begin(this.#options.replica.machine.timeMs);
  }

  onApplied(index: number, term: number, command: Command, effects: Effects): void {
    const serving = this.serving.term;
    if (term !== serving && 'timeMs' in command) this.#time.begin(this.#options.replica.machine.timeMs);
    if (serving !== 0) {
      if (term === serving) this.#options.telemetry.committed();
      this.#incidents.applied(command, effects);
      this.#names.applied(effects);
      this.#requests.applied(index, command, effects);
      this.leaseKeeper.applied(effects);
      this.#gaps.applied(effects);
      this.#trimmer.applied(effects);
      this.deferredReleases.applied(index, command);
      this.#timekeeper.schedule();
    }
    this.#usedLeases.add(effects.endedLeases);
    this.reads.applied(effects);
  }

  onNonCommandApplied(): void {
    this.reads.applied(null);
  }

  onStepped(): void {
    const { machine, raft } = this.#options.replica;
    this.serving.syncWithRaft(machine.index > 0);
    this.#memberNotices.observe(raft.configuration);
  }

  onLeaving(): void {
    this.deferredReleases.flush();
    if (this.serving.leadership.serving) this.#timekeeper.checkpoint();
  }

  stop(): void {
    this.leaseKeeper.stopServing();
    this.deferredReleases.stopServing();
    this.reads.stopServing();
    this.#gaps.stopServing();
    this.#trimmer.stopServing();
    this.#timekeeper.stopServing();
    this.#compactor.stopServing();
    this.#faults.stop();
    this.#memberNotices.stop();
  }
}
