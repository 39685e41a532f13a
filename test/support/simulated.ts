// Production servers and their clients in simulated time, where measurements do not depend on the machine or its load.
// A test either awaits its steps (`inCluster`), or advances the time itself inside `simulated`.

import { CLIENT_BOOTS_MAX } from '#core/base/limits.ts';
import { Prng } from '#core/base/prng.ts';
import { Client } from '#core/client/client.ts';
import { inMacrotask, settle } from '#sim/cli/run-seed.ts';
import { type ClusterOptions, SimulatedCluster } from '#sim/world/cluster.ts';
import { Events, Life } from '#sim/world/events.ts';
import type { ServerProcess } from '#sim/world/server-process.ts';

export { inMacrotask as simulated };
export type Settings = Partial<ClusterOptions>;

export class Cluster extends SimulatedCluster {
  /** The servers' log messages, each as `n1: message`. */
  readonly logged: string[] = [];
  /** What `until` waits for. */
  readonly #conditions = new Map<() => unknown, () => void>();
  #clients = 0;

  /** Starts three servers by default. */
  constructor(seed = 1, settings: Settings = {}) {
    super({
      events: new Events(settle),
      prng: new Prng(seed),
      size: 3,
      latencyMs: [0.1, 0.5],
      syncMs: [0.5, 5],
      bootsMax: CLIENT_BOOTS_MAX,
      log: (who, message) => this.logged.push(`${who}: ${message}`),
      onFailure: (_server, error) => {
        throw error;
      },
      ...settings,
    });
    this.start();
  }

  /** Returns a cluster that has elected its first leader. */
  static formed(seed = 1, settings: Settings = {}): Cluster {
    const cluster = new Cluster(seed, settings);
    cluster.pass(() => cluster.leader !== null);
    return cluster;
  }

  get term(): number {
    return this.newest(() => true)?.raft?.term ?? 0;
  }

  /** The serving leader, as a majority knows it. */
  override get leader(): ServerProcess | null {
    return this.newest((raft, { life }) => raft.serving && !life?.paused);
  }

  get followers(): ServerProcess[] {
    return this.servers.filter((server) => server !== this.leader);
  }

  /** Connects a client on its own host. The hosts are `client-1`, `client-2` and so on. */
  connect(options: Partial<ConstructorParameters<typeof Client>[0]> = {}): { client: Client; life: Life } {
    const number = ++this.#clients;
    const life = new Life(options.host?.name ?? `client-${number}`);
    const ports = this.ports(life, { address: `10.1.${number >> 8}.${number & 255}:10000` });
    return { client: new Client({ ...ports, ...options }), life };
  }

  /** Starts a new client with `work` as its workload. */
  client(
    work: (client: Client, life: Life) => Promise<unknown>,
    servers = this.addresses,
  ): { isDone: boolean } {
    const { client, life } = this.connect({ servers });
    const running = { isDone: false };
    this.events.soon(life, () => void work(client, life).then(() => (running.isDone = true)));
    return running;
  }

  /** Runs a new client, and stops at the event in which it finishes. Throws if it fails or takes too long. */
  run<T>(work: (client: Client, life: Life) => Promise<T>, withinMs = 10_000): T {
    let outcome: PromiseSettledResult<T> | undefined;
    this.client(async (client, life) => ([outcome] = await Promise.allSettled([work(client, life)])));
    this.pass(() => outcome !== undefined, withinMs);
    if (outcome?.status === 'fulfilled') return outcome.value;
    throw outcome?.reason ?? new Error(`the client did not finish within ${withinMs} ms`);
  }

  /** Advances time until `done` returns true, for at most `forMs`. */
  pass(done: () => boolean, forMs = Number.POSITIVE_INFINITY): void {
    const until = this.events.now + forMs;
    let isOver = false;
    if (Number.isFinite(forMs)) this.events.after(forMs, null, () => (isOver = true));
    while (!isOver && !done()) {
      this.events.step(until);
      for (const [holds, resolve] of this.#conditions) if (holds()) resolve();
    }
  }

  advance(ms: number): void {
    this.pass(() => false, ms);
  }

  /** Resolves after `ms`. Something else must advance the time, as for `until`. */
  readonly pause = (ms: number): Promise<void> =>
    new Promise((resolve) => this.events.after(ms, null, resolve));

  /** Resolves right after the event that makes `holds` true, and rejects if none does in time. */
  readonly until = (holds: () => unknown, withinMs = 60_000): Promise<void> =>
    new Promise((resolve, reject) => {
      const timer = this.events.after(withinMs, null, () => reject(new Error(`not in time: ${holds}`)));
      this.#conditions.set(holds, () => {
        this.#conditions.delete(holds);
        timer.cancel();
        resolve();
        settle();
      });
    });
}

export interface Scene extends Pick<Cluster, 'pause' | 'until' | 'logged'> {
  readonly cluster: Cluster;
  readonly a: Client;
  readonly b: Client;
}

/**
 * Resolves to the scenario's result, and rejects if it throws, a server fails, or two simulated hours pass. A number
 * as `settings` is the cluster version.
 */
export function inCluster<T>(
  scenario: (scene: Scene) => Promise<T>,
  settings: number | Settings = {},
): Promise<T> {
  return inMacrotask(() => {
    const given = typeof settings === 'number' ? { version: settings } : settings;
    const cluster = new Cluster(1, { syncMs: [0.5, 2], ...given });
    const [a, b] = [cluster.connect().client, cluster.connect().client];
    const { pause, until, logged } = cluster;
    return cluster.run(() => scenario({ cluster, a, b, pause, until, logged }), 7_200_000);
  });
}

/** Starts a client whose wall clock now shows `time`. `pause` and `cutOff` return the function that ends the fault. */
export function startNode(cluster: Cluster, name: string, time = '2027-01-10T03:00:00Z', zone = 'UTC') {
  const { events } = cluster;
  const offsetMs = Date.parse(time) - events.now;
  const { client, life } = cluster.connect({
    host: { name, now: () => events.now + offsetMs, timeZone: () => zone },
  });
  return {
    client,
    kill: () => void (life.dead = true),
    pause() {
      life.paused = true;
      return () => events.resume(life);
    },
    cutOff: () => cluster.isolate(name),
  };
}

export const forever = (): Promise<never> => new Promise(() => {});

/** 'done', or the reason with which the call fails. */
export function reasonOf(call: Promise<unknown>): Promise<string> {
  return call.then(
    () => 'done',
    (error) => error.reason ?? String(error),
  );
}
