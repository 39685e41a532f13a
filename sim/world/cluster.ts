/**
 * A cluster of production servers on the simulated network, and the sockets of its clients. Every simulation, the
 * playground and the tests in simulated time build on it.
 */

import { SILENT_LOGGER } from '../../core/base/ports.ts';
import type { Prng } from '../../core/base/prng.ts';
import type { Raft } from '../../core/raft/raft.ts';
import type { Endpoint } from '../../core/transport/interface.ts';
import { type ClientRole, type Key, newClusterKey } from '../../core/wire/keys.ts';
import { type ClientLibrary, CURRENT_LIBRARY } from './client-library.ts';
import { DriftingClock } from './clock.ts';
import type { Events, Life } from './events.ts';
import { Network } from './network.ts';
import { type Release, ServerProcess, type World } from './server-process.ts';

export interface ClusterOptions extends Omit<World, 'network' | 'key'> {
  readonly prng: Prng;
  /** By default, the cluster creates its network and its key from `prng`. */
  readonly network?: Network;
  readonly key?: Key;
  /** The number of initial members. */
  readonly size: number;
  /** Adds a server that can join later. */
  readonly hasSpare?: boolean;
  /** The ranges of the one-way network latency and of the fsync latency, in milliseconds. */
  readonly latencyMs?: readonly [number, number];
  readonly syncMs?: readonly [number, number];
  /** The initial cluster version; the newest by default. */
  readonly version?: number;
  /** The release that the servers run at first; today's code by default. */
  readonly release?: Release;
  readonly drawClockRate?: () => number;
}

/** What a client is constructed from. */
export interface ClientPorts {
  readonly endpoint: Endpoint;
  readonly clock: DriftingClock;
  readonly entropy: Prng;
  readonly servers: readonly string[];
}

export interface SocketOptions extends Partial<Pick<ClientPorts, 'clock' | 'entropy'>> {
  /** The name of the process by default. */
  readonly host?: string;
  readonly address?: string;
  readonly role?: ClientRole;
  /** Today's by default. */
  readonly library?: ClientLibrary;
}

export class SimulatedCluster {
  readonly events: Events;
  readonly prng: Prng;
  readonly network: Network;
  /** The initial members, followed by the spare server. */
  readonly servers: readonly ServerProcess[];
  /** The addresses of the initial members. */
  readonly addresses: readonly string[];
  readonly #key: Key;
  #sockets = 0;

  constructor(options: ClusterOptions) {
    const { events, prng, size } = options;
    const { network = new Network(events, prng.fork()), key = newClusterKey(prng.fork()) } = options;
    this.events = events;
    this.prng = prng;
    this.network = network;
    this.#key = key;
    network.latencyMs = options.latencyMs ?? network.latencyMs;
    const all = Array.from({ length: options.hasSpare ? size + 1 : size }, (_, at) => ({
      id: `n${at + 1}`,
      address: `10.0.0.${at + 1}:7700`,
    }));
    const peers = all.slice(0, size);
    this.addresses = peers.map(({ address }) => address);
    this.servers = all.map(({ id, address }, at) => {
      const server = new ServerProcess({
        world: { ...options, network, key },
        node: id,
        address,
        peers: at < size ? peers : [],
        join: at < size ? [] : this.addresses,
        prng: prng.fork(),
        rate: options.drawClockRate?.() ?? 1,
      });
      server.disk.syncMs = options.syncMs ?? server.disk.syncMs;
      server.foundingVersion = options.version ?? server.foundingVersion;
      server.release = options.release ?? null;
      return server;
    });
  }

  /** Starts the initial members. */
  start(): void {
    for (const server of this.servers.slice(0, this.addresses.length)) server.start();
  }

  /** The serving leader of the newest term, or null. */
  get leader(): ServerProcess | null {
    return this.newest((raft) => raft.serving);
  }

  /** The leader of the newest term, even if it does not serve yet. */
  get elected(): ServerProcess | null {
    return this.newest((raft) => raft.role === 'leader');
  }

  /** Returns the running server that matches and has the highest term. */
  protected newest(matches: (raft: Raft, server: ServerProcess) => boolean): ServerProcess | null {
    let newest: ServerProcess | null = null;
    for (const server of this.servers) {
      const { raft } = server;
      if (raft && matches(raft, server) && raft.term > (newest?.raft?.term ?? -1)) newest = server;
    }
    return newest;
  }

  /** Partitions a host from all servers. A server still reaches its clients. Returns the function that heals it. */
  isolate(host: string): () => void {
    return this.network.partition([host], this.servers);
  }

  /** Opens a socket in a client's process. */
  ports(life: Life, options: SocketOptions = {}): ClientPorts {
    const { host = life.name, address = `10.1.0.1:${10_000 + this.#sockets++}`, role } = options;
    const { clock = new DriftingClock(this.events, life), entropy = this.prng.fork() } = options;
    const { createEndpoint, clientKeyRing, simulatedCrypto } = options.library ?? CURRENT_LIBRARY;
    const endpoint = createEndpoint({
      clock,
      entropy,
      logger: SILENT_LOGGER,
      crypto: simulatedCrypto,
      role: 'client',
      isLocal: () => true,
      socket: this.network.bind(address, host, life),
      keys: clientKeyRing(simulatedCrypto, this.#key, role),
    });
    return { endpoint, clock, entropy, servers: this.addresses };
  }
}
