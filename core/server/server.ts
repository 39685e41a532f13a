/**
 * The server: one loop that takes in what has arrived and lets the replica and the service work on it, each at its own
 * pace.
 *
 * A request's way: datagram → inbox → service (session table) → replica (log entry → disk and followers → state machine)
 * → service → answer. The loop never waits: the disk reports when a write is durable, the network when a message has
 * come, the clock when a time is over.
 */

import type { Raft } from '../raft/raft.ts';
import type { Machine } from '../state-machine/machine.ts';
import type { Remote } from '../transport/interface.ts';
import { Counters } from './counters.ts';
import { Inbox } from './inbox.ts';
import { Patience } from './pause-aware-clock.ts';
import { Replica } from './replica/replica.ts';
import type { ServerOptions } from './server-options.ts';
import { Service } from './service/service.ts';
import { buildStatus } from './status.ts';
import { Telemetry } from './telemetry.ts';

export class Server {
  readonly counters = new Counters();
  readonly #options: ServerOptions;
  readonly #startedAt: number;
  readonly #patience: Patience;
  readonly #telemetry: Telemetry;
  readonly #inbox: Inbox;
  readonly #replica: Replica;
  readonly #service: Service;
  #scheduled = false;

  constructor(options: ServerOptions) {
    this.#options = options;
    const { clock, storage, endpoint } = options;
    const { counters } = this;
    this.#startedAt = clock.now();
    this.#inbox = new Inbox(clock);
    const patience = new Patience(clock);
    const telemetry = new Telemetry(clock);
    this.#patience = patience;
    this.#telemetry = telemetry;
    const replica = new Replica({
      server: options,
      counters,
      telemetry,
      patience,
      schedule: () => this.#schedule(),
      turn: () => this.#turn(),
      events: {
        onLeading: (index) => this.#service.begin(index),
        onApplied: (index, term, command, effects) => this.#service.applied(index, term, command, effects),
        onPassed: () => this.#service.reads.applied(null),
        onLeaving: () => void this.#service.early.write(),
        onStepped: () => this.#service.serving.follow(replica.machine.index > 0),
      },
    });
    this.#replica = replica;
    const status = (): ReturnType<typeof buildStatus> => this.status();
    this.#service = new Service({ server: options, replica, counters, telemetry, patience, status });
    storage.onFatal((error) => options.onFatal(error));
    endpoint.onMessage((remote, message) => this.#onMessage(remote, message));
  }

  get role(): Raft['role'] {
    return this.#replica.raft.role;
  }

  /** The simulator checks this after every step. It must not change anything through it. */
  get inside(): { readonly raft: Raft; readonly machine: Machine; readonly appliedIndex: number } {
    const { raft, machine, appliedIndex } = this.#replica;
    return { raft, machine, appliedIndex };
  }

  /** Starts the server. Resolves when it serves clients, or knows the leader. */
  start(): Promise<void> {
    const ready = this.#service.serving.ready();
    this.#replica.start();
    this.#schedule();
    return ready;
  }

  #onMessage(remote: Remote, message: Uint8Array): void {
    if (this.#replica.hasEnded) return;
    if (this.#inbox.add({ remote, message })) this.#schedule();
    else this.counters.add('dropped.inbox-full');
  }

  #schedule(): void {
    if (this.#scheduled || this.#replica.hasEnded) return;
    this.#scheduled = true;
    this.#options.clock.soon(() => {
      this.#scheduled = false;
      if (!this.#replica.hasEnded) this.#turn();
    });
  }

  /** One turn of the loop: other servers' messages, then clients', then what Raft asks for. */
  #turn(): void {
    // No other turn is scheduled meanwhile, since the rest of this one does the work.
    this.#scheduled = true;
    this.#inbox.hearPeers((remote, message) => this.#replica.receive(remote, message));
    if (!this.#replica.snapshots.isStateless)
      this.#inbox.hearClients((remote, message) => this.#service.receive(remote, message));
    this.#scheduled = false;
    this.#replica.pump();
    if (!this.#inbox.isEmpty) this.#schedule();
    this.#replica.snapshots.saveIfDue();
  }

  status(): ReturnType<typeof buildStatus> {
    const { node, address, version, insecure, clock, storage, endpoint, processNumbers } = this.#options;
    const { raft, machine, appliedIndex, peers, lagMs, isStopping } = this.#replica;
    const { reads, keeper, serving } = this.#service;
    const now = clock.now();
    return buildStatus({
      node,
      address,
      version,
      insecure,
      uptimeMs: now - this.#startedAt,
      now,
      raft,
      appliedIndex,
      machine,
      storage,
      endpoint,
      counters: this.counters,
      parkedReads: reads.parkedCount,
      leases: keeper.leases.size,
      leaderChanges: serving.leaderChanges,
      stopping: isStopping,
      loopLagMs: lagMs,
      numbers: [
        ...this.#telemetry.numbers(),
        ...peers.numbers(),
        ['cluster_version', raft.configuration.version],
        ['cluster_version_max', raft.versionMax],
        ...(processNumbers?.() ?? []),
      ],
    });
  }

  /** Hands the leadership over, waits until the present writes are durable, and seals the log. */
  async stop(): Promise<void> {
    if (this.#replica.isStopping) return;
    await this.#replica.resign();
    this.#service.stop();
    this.#patience.stop();
    this.#replica.end();
    await this.#options.storage.close();
    await this.#options.endpoint.close();
  }
}
