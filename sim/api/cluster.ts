/**
 * One incarnation of a simulated cluster: its servers and the connections to them. A restore starts a new incarnation.
 */

import { CLUSTER_VERSION } from '../../core/base/cluster-version.ts';
import { CLIENT_BOOTS_MAX, RESERVE_BYTES_MAX, SEGMENT_BYTES } from '../../core/base/limits.ts';
import { SILENT_LOGGER } from '../../core/base/ports.ts';
import type { Prng } from '../../core/base/prng.ts';
import { createEndpoint } from '../../core/transport/endpoint.ts';
import type { Endpoint } from '../../core/transport/interface.ts';
import { type ClientRole, clientKeyRing, newClusterKey } from '../../core/wire/keys.ts';
import { DriftingClock } from '../world/clock.ts';
import { simulatedCrypto } from '../world/crypto.ts';
import { type Events, Life } from '../world/events.ts';
import { Network } from '../world/network.ts';
import { ServerProcess, type World } from '../world/server-process.ts';
import type { Plan } from './plan.ts';

/** Hooks that let a test measure a run's coverage. An observer must not influence the run. */
export interface Observer {
  /** Called with each client and each coursework RPC connection before its first use. */
  readonly onApi?: (name: 'client' | 'rpc', api: object) => void;
  readonly onClientEndpoint?: (endpoint: Endpoint) => void;
}

export interface Environment {
  readonly events: Events;
  readonly prng: Prng;
  readonly observer: Observer;
  readonly log: ((line: string) => void) | null;
  readonly fail: (problem: string) => void;
}

/** The endpoint, clock, random source and server addresses from which a client is constructed. */
export interface Ports {
  readonly endpoint: Endpoint;
  readonly clock: DriftingClock;
  readonly entropy: Prng;
  readonly servers: readonly string[];
}

type ClusterPlan = Pick<
  Plan,
  'servers' | 'version' | 'upgrade' | 'features' | 'disks' | 'syncMs' | 'snapshotAfterEntries'
>;

export class Cluster {
  readonly network: Network;
  /** The initial members, followed by a joining server if the plan has membership changes. */
  readonly servers: readonly ServerProcess[];
  /** The clock of the simulation itself, which no fault affects. */
  readonly clock: DriftingClock;
  /** The terms that had a leader. */
  readonly terms = new Set<number>();
  readonly #environment: Environment;
  readonly #world: World;
  readonly #initialMembers: number;
  readonly #lives: Life[] = [];
  #version: number;
  #sockets = 0;

  constructor(environment: Environment, plan: ClusterPlan) {
    const { events, prng, log, fail } = environment;
    this.#environment = environment;
    this.#version = plan.version;
    this.#initialMembers = plan.servers;
    this.network = new Network(events, prng.fork());
    this.clock = new DriftingClock(events, this.newLife('simulation'), { rate: 1, origin: 0 });
    this.#world = {
      events,
      network: this.network,
      key: newClusterKey(prng.fork()),
      snapshotAfterEntries: plan.snapshotAfterEntries,
      segmentBytes: SEGMENT_BYTES,
      files: 1,
      streams: true,
      bootsMax: CLIENT_BOOTS_MAX,
      allowsFaults: plan.features.includes('injected-faults'),
      ...(plan.disks === 'ample' ? {} : { reserveBytes: RESERVE_BYTES_MAX }),
      log: (who, message) => {
        log?.(`${who} ${message}`);
        // The client may never receive the response, so check the server's log.
        if (message.startsWith('internal error')) fail(`${who} reports an ${message}`);
      },
    };
    const count = plan.servers + (plan.features.includes('members') ? 1 : 0);
    const all = Array.from({ length: count }, (_, at) => ({
      id: `n${at + 1}`,
      address: `10.0.0.${at + 1}:7700`,
    }));
    const peers = all.slice(0, plan.servers);
    const ignore = (): void => {};
    this.servers = all.map(({ id, address }, at) => {
      const server: ServerProcess = new ServerProcess({
        world: this.#world,
        node: id,
        address,
        peers: at < plan.servers ? peers : [],
        join: at < plan.servers ? [] : peers.map((peer) => peer.address),
        prng: prng.fork(),
        rate: 1,
        onDamage: (error) => fail(`${id} reports a corrupt disk: ${error.message}`),
        onFailure: (error) => fail(`${id} failed: ${(error as Error).stack ?? String(error)}`),
        onRecovered: ignore,
        afterEvent: () => {
          const raft = server.server?.inside.raft;
          if (raft?.role === 'leader') this.terms.add(raft.term);
        },
        onEndpoint: ignore,
        onServer: ignore,
      });
      server.disk.syncMs = plan.syncMs;
      server.foundingVersion = plan.version;
      server.versionMax = plan.upgrade === 'done' ? CLUSTER_VERSION : plan.version;
      return server;
    });
  }

  /** The serving leader of the newest term, or null. */
  get leader(): ServerProcess | null {
    const termOf = ({ server }: ServerProcess): number => server?.inside.raft.term ?? 0;
    const serving = this.servers.filter(({ server }) => server?.inside.raft.serving);
    return serving.toSorted((a, b) => termOf(b) - termOf(a))[0] ?? null;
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

  /** Opens a socket in a client's process. */
  ports(life: Life, role: ClientRole = 'client'): Ports {
    const { events, prng, observer } = this.#environment;
    const clock = new DriftingClock(events, life, { rate: 1, origin: 0 });
    const entropy = prng.fork();
    const endpoint = createEndpoint({
      clock,
      entropy,
      logger: SILENT_LOGGER,
      crypto: simulatedCrypto,
      role: 'client' as const,
      socket: this.network.bind(`10.1.0.1:${10_000 + this.#sockets++}`, life.name, life),
      keys: clientKeyRing(simulatedCrypto, this.#world.key, role),
    });
    observer.onClientEndpoint?.(endpoint);
    const initialMembers = this.servers.slice(0, this.#initialMembers).map(({ address }) => address);
    const first = prng.between(0, initialMembers.length);
    return {
      endpoint,
      clock,
      entropy,
      servers: [...initialMembers.slice(first), ...initialMembers.slice(0, first)],
    };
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
