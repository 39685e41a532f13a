/** Runs a queue's batch while its workers, and what its jobs need, fail and recover. */

import { Prng } from '../../core/base/prng.ts';
import type { Client } from '../../core/client/client.ts';
import type { Scene } from '../grid/scene.ts';
import { simulateScene } from '../grid/simulation.ts';
import { CLIENT_HOST } from '../liveness/stage.ts';
import type { RunOptions, Steps } from '../runner.ts';
import { CURRENT_LIBRARY } from '../world/client-library.ts';
import type { Life } from '../world/events.ts';
import type { Release } from '../world/server-process.ts';
import { type Change, conditionOf, type Period } from './changes.ts';

/** An attempt fails at once if it starts on a broken worker, or on any worker during an outage of what the jobs need. */
export interface Incident extends Period {
  readonly type: 'broken-worker' | 'outage' | 'killed-worker' | 'deleted-log';
}

export interface BatchSituation {
  readonly type: 'batch';
  /** A slow job takes SLOW_JOB_MS more than `ms`, and a bad one always fails. */
  readonly jobs: Readonly<Record<'count' | 'ms' | 'slow' | 'bad', number>>;
  readonly workers: Readonly<Record<'count' | 'concurrency' | 'attempts' | 'retryDelayMs', number>>;
  readonly incidents: readonly Incident[];
  readonly changes: readonly Change[];
}

export interface BatchMeasured {
  readonly parkedGoodJobs: number;
  /** The attempts that started after their log was deleted. */
  readonly cancelledStarts: number;
  /** The workers that ended with an error although their log existed. */
  readonly failedCalls: number;
  /** When the last good job ended, and when the last of all did. */
  readonly goodJobsMs: number;
  readonly batchMs: number;
}

export const SLOW_JOB_MS = 20_000;
const [LOG, QUEUE] = ['jobs', 'queue'];
const FAILURE_MS = 10;
/** The releases have different defaults. */
const TTL_MS = 10_000;
const BATCH_MS_MAX = 500_000;

class BatchRun {
  readonly #scene: Scene;
  readonly #situation: BatchSituation;
  readonly #jobs: { readonly ms: number; readonly isBad: boolean; endedAt: number | null }[];
  readonly #incidentShiftMs: number;
  readonly #active = new Set<Incident['type']>();
  readonly #workers: Life[] = [];
  readonly #counts = { cancelledStarts: 0, failedCalls: 0 };

  constructor(scene: Scene, situation: BatchSituation) {
    this.#scene = scene;
    this.#situation = situation;
    // With a generator of their own, the jobs of a seed are the same in each release.
    const prng = new Prng(scene.runner.seed);
    const { count, ms, slow, bad } = situation.jobs;
    const drawOffsets = (size: number): Set<number> => {
      const offsets = new Set<number>();
      while (offsets.size < size) offsets.add(prng.between(0, count));
      return offsets;
    };
    const [slowOffsets, badOffsets] = [drawOffsets(slow), drawOffsets(bad)];
    this.#jobs = Array.from({ length: count }, (_, offset) => ({
      ms: ms * (0.5 + prng.fraction()) + (slowOffsets.has(offset) ? SLOW_JOB_MS : 0),
      isBad: badOffsets.has(offset),
      endedAt: null,
    }));
    this.#incidentShiftMs = ms * prng.fraction();
  }

  async measure(): Promise<BatchMeasured> {
    const [scene, jobs, { workers, incidents, changes }] = [this.#scene, this.#jobs, this.#situation];
    const owner = scene.newClient();
    await owner.logs.create(LOG);
    await owner.write(jobs.map(() => ({ append: LOG, data: 'job' })));
    const startedAt = scene.now;
    for (const change of changes) (await conditionOf(change)(scene))();
    for (let number = 0; number < workers.count; number++) void this.#work(number);
    for (const incident of incidents) void this.#inject(incident, owner);
    const hasEnded = () => this.#workers.every(({ dead }) => dead) && !this.#active.has('killed-worker');
    await scene.until(() => hasEnded() || scene.now > startedAt + BATCH_MS_MAX, 200);
    scene.isRunning = false;
    const endOf = (some: typeof jobs): number =>
      Math.round(Math.max(startedAt, ...some.map(({ endedAt }) => endedAt ?? scene.now)) - startedAt);
    const times = { goodJobsMs: endOf(jobs.filter(({ isBad }) => !isBad)), batchMs: endOf(jobs) };
    let parkedGoodJobs = 0;
    if (!this.#active.has('deleted-log'))
      for await (const { offset } of owner.queues.parked(LOG, QUEUE))
        if (!jobs[offset]!.isBad) parkedGoodJobs += 1;
    return { ...this.#counts, ...times, parkedGoodJobs };
  }

  /** The first worker is the one that breaks, and the last the one that is killed. */
  async #inject({ type, atMs, forMs }: Incident, owner: Client): Promise<void> {
    const last = this.#workers.length - 1;
    if (atMs > 0) await this.#scene.pause(atMs + this.#incidentShiftMs);
    if (!this.#scene.isRunning) return;
    if (type === 'deleted-log') await owner.logs.delete(LOG);
    if (type === 'killed-worker') this.#workers[last]!.dead = true;
    this.#active.add(type);
    if (forMs === undefined) return;
    await this.#scene.pause(forMs);
    this.#active.delete(type);
    if (type === 'killed-worker') await this.#work(last);
  }

  async #work(number: number): Promise<void> {
    const [scene, active] = [this.#scene, this.#active];
    const library = scene.cast.clients?.library ?? CURRENT_LIBRARY;
    const life = scene.cluster.newLife(CLIENT_HOST);
    this.#workers[number] = life;
    const ports = scene.cluster.ports(life, { library });
    const handle = async ({ offset }: { readonly offset: number }): Promise<void> => {
      const job = this.#jobs[offset]!;
      if (active.has('deleted-log')) this.#counts.cancelledStarts += 1;
      const fails = job.isBad || active.has('outage') || (number === 0 && active.has('broken-worker'));
      scene.runner.log?.(`worker ${number} ${fails ? 'fails' : 'runs'} job ${offset}`);
      await ports.clock.pause(fails ? FAILURE_MS : job.ms);
      if (fails) throw new Error('the job failed');
      job.endedAt = scene.now;
    };
    const { concurrency, attempts, retryDelayMs } = this.#situation.workers;
    try {
      await new library.Client(ports).queues.work(LOG, QUEUE, handle, {
        concurrency,
        attempts,
        retryDelayMs,
        ttlMs: TTL_MS,
        follow: false,
        onOutage: () => {},
        onFailure: ({ offset, parked }) => {
          if (parked) this.#jobs[offset]!.endedAt = scene.now;
        },
      });
    } catch (error) {
      // Each release has its own error classes.
      if (!(error instanceof Error && 'definite' in error)) throw error;
      if (!('reason' in error && error.reason === 'no-such-log')) this.#counts.failedCalls += 1;
    }
    life.dead = true;
  }
}

/** A batch lasts minutes, and a single server keeps those cheap. */
export function simulateBatch(
  situation: BatchSituation,
  release: Release | null,
  options: RunOptions,
): Steps<BatchMeasured> {
  return simulateScene(release, options, { servers: 1 }, (scene) => new BatchRun(scene, situation).measure());
}
