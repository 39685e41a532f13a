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
  readonly #requests: ClientService;
  readonly #responseSender: ResponseSender;
  readonly #notServing: NotServingResponder;
  readonly #trimmer: Trimmer;
  readonly #timekeeper: Timekeeper;
  readonly #compactor: Compactor;
  readonly #guard: RequestGuard;
  readonly #usedLeases = new UsedLeases();

  constructor(options: ServiceOptions) {
    this.#options = options;
    const { server, replica, counters, pauseAwareClock: clock } = options;
    const memory = new SessionMemory(replica.activity);
    const time = new ClusterTime(replica.servingClock);
    time.begin(replica.machine.timeMs);
    const sender = new ResponseSender(server.endpoint, counters);
    // Each component's options name the parts that it uses. Most timeouts here must not count this server's pauses.
    const base = {
      ...server,
      ...options,
      ...replica,
      self: server.node,
      clock,
      memory,
      time,
      sender,
      names: this.#names,
      audit: new AuditLog(server.logger, server.clock),
    };
    const deferredReleases = new DeferredReleases(base);
    const proposer = new ServiceProposer(replica.proposals, deferredReleases);
    const leaseKeeper = new LeaseKeeper({ ...base, proposer });
    const serving = new Serving({ ...base, leaseKeeper });
    const guard = new RequestGuard({ ...base, clock: server.clock });
    const parts = { ...base, deferredReleases, proposer, leaseKeeper, serving, guard };
    const realTime = { ...parts, clock: server.clock };
    this.#time = time;
    this.#responseSender = sender;
    this.#guard = guard;
    this.deferredReleases = deferredReleases;
    this.leaseKeeper = leaseKeeper;
    this.serving = serving;
    this.#notServing = new NotServingResponder(realTime);
    this.#incidents = new Incidents(parts);
    const injectors = server.faultInjectors ?? null;
    this.#faults = new Faults({ ...realTime, injectors, configuration: () => replica.raft.configuration });
    this.reads = new Reads({ ...parts, leases: leaseKeeper.leases });
    this.#trimmer = new Trimmer(parts);
    this.#timekeeper = new Timekeeper(parts);
    this.#compactor = new Compactor(parts);
    const responder = new Responder(parts);
    const handling = { ...parts, responder, sessions: new SessionActivity(parts) };
    const administration = new Administration(handling);
    const handlers: RequestHandlers = {
      diagnostics: new Diagnostics({
        ...realTime,
        responder,
        incidents: this.#incidents,
        faults: this.#faults,
      }),
      sessionOpens: new SessionOpens(handling),
      operations: new Operations({
        ...handling,
        administration,
        quotas: new Quotas(replica, clock),
        trimmer: this.#trimmer,
      }),
      renewals: new Renewals(handling),
      namedLeases: new NamedLeases({ ...handling, usedLeases: this.#usedLeases }),
      administration,
      backups: new Backups(parts),
      reads: this.reads,
    };
    this.#requests = new ClientService({ ...handling, handlers });
    const tasks = [this.#trimmer, this.#timekeeper, this.#compactor, replica.membership, replica.snapshots];
    serving.register([deferredReleases, this.reads, this.#requests, ...tasks, replica.activity]);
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
    this.serving.syncWithRaft(this.#options.replica.machine.index > 0);
  }

  onLeaving(): void {
    this.deferredReleases.flush();
    if (this.serving.leadership.serving) this.#timekeeper.checkpoint();
  }

  stop(): void {
    this.leaseKeeper.stopServing();
    this.deferredReleases.stopServing();
    this.reads.stopServing();
    this.#trimmer.stopServing();
    this.#timekeeper.stopServing();
    this.#compactor.stopServing();
    this.#faults.stop();
  }
}
