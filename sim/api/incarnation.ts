/**
 * One incarnation of a simulated cluster: its servers and the connections to them. A restore starts a new incarnation.
 */

import { CLIENT_BOOTS_MAX, RESERVE_BYTES_MAX } from '../../core/base/limits.ts';
import { Prng } from '../../core/base/prng.ts';
import { makeClockWrong } from '../checks/record-times.ts';
import type { Observer, Runner } from '../runner.ts';
import { DriftingClock } from '../world/clock.ts';
import { type ClientPorts, SimulatedCluster, type SocketOptions } from '../world/cluster.ts';
import { Life } from '../world/events.ts';
import type { Plan } from './plan.ts';

export type ClusterPlan = Pick<
  Plan,
  'servers' | 'version' | 'upgrade' | 'features' | 'disks' | 'syncMs' | 'snapshotAfterEntries'
> & { readonly reserveBytes?: number };

export class Incarnation extends SimulatedCluster {
  /** The clock of the simulation itself, which no fault affects. */
  readonly clock: DriftingClock;
  /** The terms that had a leader. */
  readonly terms = new Set<number>();
  /** Only then can a check tell which trimmed records a read by time must report. */
  readonly hasRightClocks: boolean;
  readonly #observer: Observer;
  readonly #lives: Life[] = [];
  #version: number;

  constructor(runner: Runner, plan: ClusterPlan) {
    super({
      ...runner.clusterOptions,
      size: plan.servers,
      hasSpare: plan.features.includes('members'),
      version: plan.version,
      syncMs: plan.syncMs,
      snapshotAfterEntries: plan.snapshotAfterEntries,
      streams: true,
      bootsMax: CLIENT_BOOTS_MAX,
      allowsFaults: plan.features.includes('injected-faults'),
      ...(plan.disks === 'ample' ? {} : { reserveBytes: plan.reserveBytes ?? RESERVE_BYTES_MAX }),
      afterEvent: ({ raft }) => {
        if (raft?.role === 'leader') this.terms.add(raft.term);
      },
    });
    this.#observer = runner.observer;
    this.#version = plan.version;
    this.clock = new DriftingClock(this.events, this.newLife('simulation'));
    this.hasRightClocks = runner.seed % 2 === 0;
    for (const [at, server] of this.servers.entries())
      if (!this.hasRightClocks) makeClockWrong(server, new Prng(runner.seed + at).fork());
    if (plan.upgrade !== 'done') for (const server of this.servers) server.versionMax = plan.version;
  }

  /** The highest cluster version that a server has seen committed. */
  get version(): number {
    for (const { server } of this.servers) {
      if (server === null) continue;
      const { log, commitIndex } = server.inside.raft;
      this.#version = Math.max(this.#version, log.configurationAt(commitIndex).version);
    }
    return this.#version;
  }

  /** Creates a process that is killed with this cluster. Its name is also its host name. */
  newLife(name: string): Life {
    const life = new Life(name);
    this.#lives.push(life);
    return life;
  }

  /** Each client tries a random server first. */
  override ports(life: Life, options: SocketOptions = {}): ClientPorts {
    const { servers, ...ports } = super.ports(life, options);
    this.#observer.onClientEndpoint?.(ports.endpoint);
    const first = this.prng.between(0, servers.length);
    return { ...ports, servers: [...servers.slice(first), ...servers.slice(0, first)] };
  }

  /** Waits until `isDone` returns true, for at most `forMs`. Returns whether it did. */
  async waitUntil(isDone: () => boolean, forMs: number): Promise<boolean> {
    const untilMs = this.clock.now() + forMs;
    while (!isDone()) {
      if (this.clock.now() >= untilMs) return false;
      await this.clock.pause(20);
    }
    return true;
  }

  /** Kills all servers and clients. */
  end(): void {
    for (const server of this.servers) server.kill();
    for (const life of this.#lives) life.dead = true;
  }
}
