/** The cluster of one load run: which release each process runs, the clients that load it, and the goals. */

import { SNAPSHOT_AFTER_ENTRIES } from '../../core/base/limits.ts';
import type { Client } from '../../core/client/client.ts';
import type { LockHandle } from '../../core/client/options/lock-handle.ts';
import type { ClusterPlan } from '../api/incarnation.ts';
import { FAST_SYNC_MS, Stage } from '../liveness/stage.ts';
import type { Runner } from '../runner.ts';
import { CURRENT_LIBRARY } from '../world/client-library.ts';
import type { Release, ServerProcess } from '../world/server-process.ts';

/** Which releases run. Null is today's code. */
export interface Cast {
  readonly servers: Release | null;
  readonly clients: Release | null;
  /** If true, the followers and some of the clients run the previous release. */
  readonly isMixed: boolean;
  readonly releases: readonly Release[];
}

const RELEASED_CLIENTS_FRACTION = 0.25;
/** A call waits this long, so that a slow response counts as slow and not as failed. */
const CALL_TIMEOUT_MS = 30_000;

export class LoadStage extends Stage {
  readonly cast: Cast;
  /** The goals that the run has missed. It continues, so that it reports all of them. */
  readonly missed: string[] = [];
  #clients = 0;

  constructor(runner: Runner, cast: Cast, servers: number, plan: Partial<ClusterPlan> = {}) {
    const syncMs = [FAST_SYNC_MS[0], 2] as const;
    super(runner, cast.releases, { servers, syncMs, snapshotAfterEntries: SNAPSHOT_AFTER_ENTRIES, ...plan });
    this.cluster.network.latencyMs = [0.1, 0.5];
    this.cast = cast;
  }

  get term(): number {
    return Math.max(...this.cluster.servers.map(({ raft }) => raft?.term ?? 0));
  }

  /** Starts the servers, and makes the first of `current` the leader. Those run today's code in a mixed cluster. */
  async form(current: readonly ServerProcess[] = [this.prng.pick(this.cluster.servers)]): Promise<void> {
    const { cluster, cast, prng } = this;
    for (const server of cluster.servers)
      server.release = cast.isMixed && !current.includes(server) ? prng.pick(cast.releases) : cast.servers;
    cluster.start();
    const { client } = this.connect();
    while (cluster.leader !== current[0]) {
      await this.retry(() => client.members.transferLeader(current[0]?.node));
      await this.pause(500);
    }
    await client.close();
  }

  /** Connects a client, by default on a host of its own. */
  newClient(host = `client-${++this.#clients}`, timeoutMs = CALL_TIMEOUT_MS): Client {
    const { cluster, cast, prng } = this;
    const isReleased = cast.isMixed && prng.chance(RELEASED_CLIENTS_FRACTION);
    const library = (isReleased ? prng.pick(cast.releases) : cast.clients)?.library ?? CURRENT_LIBRARY;
    const ports = cluster.ports(cluster.newLife(host), { library });
    return new library.Client({ ...ports, host: { name: host, now: () => this.now }, timeoutMs });
  }

  /** Repeats `work` while `isWanted` returns true. A call that fails is no violation, since the rates show it. */
  async repeat(work: () => Promise<unknown>, isWanted = (): boolean => true): Promise<void> {
    while (isWanted()) {
      try {
        await work();
        this.runner.results.operations += 1;
      } catch (error) {
        // Each release has its own error classes.
        if (!(error instanceof Error && 'definite' in error)) throw error;
        this.runner.log?.(error.message);
        await this.pause(100);
      }
    }
  }

  /** Sets the CPU time that each server spends on a datagram. */
  slowServers(datagramMs: number): void {
    this.recordFault('slow-servers', `${datagramMs} ms per datagram`);
    for (const { life } of this.cluster.servers) if (life !== null) life.datagramMs = datagramMs;
  }

  /** Lets clients hold locks with the default TTL. The returned function requires that they and the leader remain. */
  async holdLocks(count: number): Promise<() => void> {
    const locks: LockHandle[] = [];
    for (; locks.length < count; await this.pause(50))
      locks.push(await this.newClient().lock(`held-${locks.length}`));
    const { term } = this;
    return () => {
      this.atMost('locks lost', locks.filter(({ held }) => !held).length, 0);
      this.atMost('elections', this.term - term, 0);
    };
  }

  report(what: string, value: number): void {
    const { results, log } = this.runner;
    const line = `${what}: ${round(value)}`;
    results.measured = [...(results.measured ?? []), line];
    log?.(line);
  }

  atMost(what: string, value: number, limit: number): void {
    this.report(what, value);
    if (!(value <= limit))
      this.missed.push(`${what}: ${round(value)}, and the goal is at most ${round(limit)}`);
  }

  atLeast(what: string, value: number, limit: number): void {
    this.report(what, value);
    if (!(value >= limit))
      this.missed.push(`${what}: ${round(value)}, and the goal is at least ${round(limit)}`);
  }
}

const round = (value: number): number => Math.round(10 * value) / 10;
