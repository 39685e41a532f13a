/** The cluster of one liveness or load run, its clients, and the deadlines for their progress. */

import { CLUSTER_VERSION } from '../../core/base/cluster-version.ts';
import { BrambleError } from '../../core/base/errors.ts';
import type { Prng } from '../../core/base/prng.ts';
import { Client } from '../../core/client/client.ts';
import { type ClusterPlan, Incarnation } from '../api/incarnation.ts';
import { PREVIOUS_RELEASE } from '../release-list.ts';
import type { Runner } from '../runner.ts';
import type { Life } from '../world/events.ts';
import type { Release } from '../world/server-process.ts';

export const CLIENT_HOST = 'clients';
export const FAST_SYNC_MS = [0.5, 5] as const;
export const SNAPSHOT_AFTER_ENTRIES = 40;

export class Stage {
  readonly runner: Runner;
  readonly prng: Prng;
  readonly cluster: Incarnation;
  readonly releases: readonly Release[];

  /** Instead of a plan, it may get the cluster of another stage. */
  constructor(
    runner: Runner,
    releases: readonly Release[] = [],
    plan: Partial<ClusterPlan> | Incarnation = {},
  ) {
    this.releases = releases;
    this.runner = runner;
    this.prng = runner.prng;
    this.cluster =
      plan instanceof Incarnation
        ? plan
        : new Incarnation(runner, {
            servers: this.prng.chance(0.25) ? 5 : 3,
            version: releases.length === 0 ? CLUSTER_VERSION : PREVIOUS_RELEASE.clusterVersion,
            upgrade: 'done',
            features: [],
            disks: 'ample',
            syncMs: FAST_SYNC_MS,
            snapshotAfterEntries: SNAPSHOT_AFTER_ENTRIES,
            ...plan,
          });
  }

  get now(): number {
    return this.runner.events.now;
  }

  pause(ms: number): Promise<void> {
    return this.cluster.clock.pause(ms);
  }

  recordFault(kind: string, details = ''): void {
    this.runner.countFault(kind);
    this.runner.log?.(`fault ${kind} ${details}`);
  }

  /** Starts a client in its own process. By default it knows all servers. */
  connect(options: { readonly servers?: readonly string[]; readonly timeoutMs?: number } = {}): {
    client: Client;
    life: Life;
  } {
    const life = this.cluster.newLife(CLIENT_HOST);
    return { client: new Client({ ...this.cluster.ports(life), ...options }), life };
  }

  /** Repeats a call until it succeeds, as a program does after a timeout. */
  async retry<T>(call: () => Promise<T>): Promise<T> {
    for (; ; await this.pause(100)) {
      this.runner.results.operations += 1;
      try {
        return await call();
      } catch (error) {
        if (!(error instanceof BrambleError)) throw error;
        this.runner.log?.(error.message);
      }
    }
  }

  /** Starts writers that never stop. By default they make about 300 writes per second on a fast cluster. */
  startLoad(pauseMs = 8): void {
    this.recordFault('steady-load');
    const { client } = this.connect();
    for (const key of ['load/1', 'load/2', 'load/3', 'load/4'])
      void (async () => {
        for (; ; await this.pause(pauseMs)) await this.retry(() => client.kv.put(key, 'value'));
      })();
  }

  /** Fails the run unless `progress` resolves in time. */
  async require<T>(what: string, withinMs: number, progress: Promise<T>): Promise<T> {
    const { fail, log } = this.runner;
    const startedAt = this.now;
    const timer = this.cluster.clock.after(withinMs, () =>
      fail(`not within ${Math.round(withinMs)} ms: ${what}`),
    );
    const result = await progress;
    timer.cancel();
    log?.(`after ${Math.round(this.now - startedAt)} of ${Math.round(withinMs)} ms: ${what}`);
    return result;
  }

  async until(isDone: () => boolean, everyMs = 50): Promise<void> {
    while (!isDone()) await this.pause(everyMs);
  }
}
