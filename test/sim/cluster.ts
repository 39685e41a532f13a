// Three production servers and their clients on the simulated network. Measurements in simulated time do not depend on
// the machine or its load.

import { CLIENT_BOOTS_MAX, SEGMENT_BYTES } from '#core/base/limits.ts';
import { SILENT_LOGGER } from '#core/base/ports.ts';
import { Prng } from '#core/base/prng.ts';
import { Client } from '#core/client/client.ts';
import { createEndpoint } from '#core/transport/endpoint.ts';
import { clientKeyRing, newClusterKey } from '#core/wire/keys.ts';
import { settle } from '#sim/cli/run-seed.ts';
import { DriftingClock } from '#sim/world/clock.ts';
import { simulatedCrypto } from '#sim/world/crypto.ts';
import { Events, Life } from '#sim/world/events.ts';
import { Network } from '#sim/world/network.ts';
import { ServerProcess } from '#sim/world/server-process.ts';

export interface Times {
  /** The ranges of the one-way network latency and of the fsync latency, in milliseconds. */
  readonly latencyMs: readonly [number, number];
  readonly syncMs: readonly [number, number];
  /** The default is 100,000. */
  readonly snapshotAfterEntries?: number;
  /** Receives the servers' log messages. */
  readonly log?: (who: string, message: string) => void;
}

export class Cluster {
  readonly prng: Prng;
  readonly events = new Events(settle);
  readonly network: Network;
  readonly addresses: readonly string[];
  readonly servers: readonly ServerProcess[];
  readonly key: ReturnType<typeof newClusterKey>;
  #clients = 0;

  constructor(seed: number, times: Times) {
    const { latencyMs, syncMs, snapshotAfterEntries = 100_000, log = () => {} } = times;
    this.prng = new Prng(seed);
    const { events, prng } = this;
    this.network = new Network(events, prng.fork());
    this.network.latencyMs = latencyMs;
    this.key = newClusterKey(prng.fork());
    const world = {
      events,
      network: this.network,
      key: this.key,
      files: 1,
      bootsMax: CLIENT_BOOTS_MAX,
      log,
      segmentBytes: SEGMENT_BYTES,
      snapshotAfterEntries,
    };
    const peers = [1, 2, 3].map((number) => ({ id: `n${number}`, address: `10.0.0.${number}:7700` }));
    this.addresses = peers.map(({ address }) => address);
    const fail = (error: unknown): never => {
      throw error;
    };
    const ignore = (): void => {};
    this.servers = peers.map(({ id, address }) => {
      const server = new ServerProcess({
        world,
        peers,
        node: id,
        address,
        join: [],
        rate: 1,
        prng: prng.fork(),
        onDamage: fail,
        onFailure: fail,
        onRecovered: ignore,
        afterEvent: ignore,
        onEndpoint: ignore,
        onServer: ignore,
      });
      server.disk.syncMs = syncMs;
      server.start();
      return server;
    });
  }

  get term(): number {
    return Math.max(...this.servers.map((one) => one.server?.inside.raft.term ?? 0));
  }

  /** The serving leader, as a majority knows it. */
  get leader(): ServerProcess | null {
    const leaders = this.servers.filter(({ life, server }) => !life?.paused && server?.inside.raft.serving);
    return leaders.toSorted((a, b) => termOf(b) - termOf(a))[0] ?? null;
  }

  get followers(): ServerProcess[] {
    return this.servers.filter((server) => server !== this.leader);
  }

  /** Starts a client on its own host, with `run` as its workload. */
  client(
    run: (client: Client) => Promise<void>,
    servers = this.addresses,
  ): { readonly isDone: boolean; readonly life: Life } {
    const { events, prng, network } = this;
    const host = `client-${++this.#clients}`;
    const life = new Life(host);
    const clock = new DriftingClock(events, life, { rate: 1, origin: 0 });
    const entropy = prng.fork();
    const endpoint = createEndpoint({
      clock,
      entropy,
      logger: SILENT_LOGGER,
      crypto: simulatedCrypto,
      role: 'client' as const,
      socket: network.bind(`10.1.${this.#clients >> 8}.${this.#clients & 255}:10000`, host, life),
      keys: clientKeyRing(simulatedCrypto, this.key),
    });
    const client = new Client({ endpoint, clock, entropy, servers });
    const running = { isDone: false, life };
    events.soon(life, () => {
      void run(client).then(() => {
        running.isDone = true;
      });
    });
    return running;
  }

  /** Partitions a server from the other servers, but not from clients. */
  isolate(node: string): void {
    for (const { node: other } of this.servers) {
      if (other === node) continue;
      this.network.cut(node, other, 1);
      this.network.cut(other, node, 1);
    }
  }

  /** Advances time until `done` returns true, or by the given number of milliseconds. */
  pass(done: () => boolean, forMs = Number.POSITIVE_INFINITY): void {
    const until = this.events.now + forMs;
    let isOver = false;
    if (Number.isFinite(forMs)) {
      this.events.after(forMs, null, () => {
        isOver = true;
      });
    }
    while (!isOver && !done()) this.events.step(until);
  }
}

const termOf = ({ server }: ServerProcess): number => server?.inside.raft.term ?? 0;

/** Runs in a new macrotask, because a microtask cannot drain the microtask queue. */
export function simulated<T>(run: () => T): Promise<T> {
  return new Promise((resolve, reject) => {
    setImmediate(() => {
      try {
        resolve(run());
      } catch (error) {
        reject(error);
      }
    });
  });
}
