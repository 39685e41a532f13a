/**
 * The server: one event loop that passes received messages to the replica and the service, then processes Raft's
 * output. The loop never blocks: the disk, the network and the clock all report through callbacks.
 *
 * docs/internals/architecture.md follows one request through the files.
 */

import type { Raft } from '../raft/raft.ts';
import type { Machine } from '../state-machine/machine.ts';
import type { Remote } from '../transport/interface.ts';
import type { ServerStatus } from '../wire/client-messages.ts';
import { Counters } from './counters.ts';
import { Inbox } from './inbox.ts';
import { PauseAwareClock } from './pause-aware-clock.ts';
import type { EventLoop } from './replica/interface.ts';
import { Replica } from './replica/replica.ts';
import type { ServerOptions } from './server-options.ts';
import type { StatusSource } from './service/admin/diagnostics.ts';
import { Service } from './service/service.ts';
import { buildBriefStatus, buildStatus } from './status.ts';
import { Telemetry } from './telemetry.ts';

export class Server implements EventLoop, StatusSource {
  readonly counters = new Counters();
  readonly #options: ServerOptions;
  readonly #startedAt: number;
  readonly #pauseAwareClock: PauseAwareClock;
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
    const pauseAwareClock = new PauseAwareClock(clock);
    const telemetry = new Telemetry(clock);
    this.#pauseAwareClock = pauseAwareClock;
    this.#telemetry = telemetry;
    const shared = { server: options, counters, telemetry, pauseAwareClock };
    this.#replica = new Replica({ ...shared, loop: this });
    this.#service = new Service({ ...shared, replica: this.#replica, statusSource: this });
    this.#replica.setListener(this.#service);
    storage.onFatal((error) => options.onFatal(error));
    endpoint.onMessage((remote, message) => this.#onMessage(remote, message));
  }

  get role(): Raft['role'] {
    return this.#replica.raft.role;
  }

  /** Read-only access for the simulator, which checks invariants after every step. */
  get inside(): { readonly raft: Raft; readonly machine: Machine; readonly appliedIndex: number } {
    const { raft, machine, appliedIndex } = this.#replica;
    return { raft, machine, appliedIndex };
  }

  /** Starts the server. Resolves when it serves clients, or knows the leader. */
  start(): Promise<void> {
    const ready = this.#service.serving.ready();
    this.#replica.start();
    this.schedule();
    return ready;
  }

  #onMessage(remote: Remote, message: Uint8Array): void {
    if (this.#replica.hasEnded) return;
    if (this.#inbox.add({ remote, message })) this.schedule();
    else this.counters.add('dropped.inbox-full');
  }

  schedule(): void {
    if (this.#scheduled || this.#replica.hasEnded) return;
    this.#scheduled = true;
    this.#options.clock.soon(() => {
      this.#scheduled = false;
      if (!this.#replica.hasEnded) this.turn();
    });
  }

  /** One turn of the loop: peer messages, then client requests, then Raft's output. */
  turn(): void {
    // Suppresses scheduling, since the rest of this turn handles any new work.
    this.#scheduled = true;
    this.#options.endpoint.cork?.();
    const { backlogSince } = this.#inbox;
    this.#replica.beginTurn(backlogSince);
    for (const { remote, message } of this.#inbox.takePeerMessages()) this.#replica.receive(remote, message);
    if (!this.#replica.snapshots.isStateless && !this.#inbox.isEmpty)
      for (const { remote, message } of this.#inbox.takeRequests()) this.#service.receive(remote, message);
    this.#scheduled = false;
    this.#replica.endTurn();
    this.#replica.recordBacklog(backlogSince);
    if (!this.#inbox.isEmpty) this.schedule();
    this.#replica.snapshots.saveIfDue();
  }

  status(): ServerStatus {
    const { reads, leaseKeeper, serving } = this.#service;
    return buildStatus({
      ...this.#options,
      replica: this.#replica,
      uptimeMs: this.#options.clock.now() - this.#startedAt,
      samples: [
        ...this.#telemetry.metrics(),
        ...(this.#options.processMetrics?.() ?? []),
        ['leases', leaseKeeper.leases.size],
        ['leader_changes', serving.leaderChanges],
        ['parked_reads', reads.parkedCount],
        ...this.counters.entries().map(({ name, value }) => [name, value] as const),
      ],
    });
  }

  briefStatus(): ServerStatus {
    const uptimeMs = this.#options.clock.now() - this.#startedAt;
    return buildBriefStatus({ ...this.#options, replica: this.#replica, uptimeMs });
  }

  /** Transfers leadership, waits for pending writes, and closes the storage and the endpoint. */
  async stop(): Promise<void> {
    if (this.#replica.isStopping) return;
    await this.#replica.resign();
    this.#service.stop();
    this.#pauseAwareClock.stop();
    this.#replica.end();
    await this.#options.storage.close();
    await this.#options.endpoint.close();
  }
}
