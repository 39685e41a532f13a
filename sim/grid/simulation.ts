/** Runs one seed of one cell of the grid, with the servers and clients of one release. The search shares its steps. */

import { CODES } from '../../core/base/codes.ts';
import { RESERVE_BYTES_MAX } from '../../core/base/limits.ts';
import type { ClusterPlan } from '../api/incarnation.ts';
import { Runner, type RunOptions, type Steps } from '../runner.ts';
import type { Release } from '../world/server-process.ts';
import {
  CLIENT_LINKS,
  type Condition,
  EXTRA_FAULTS,
  EXTRA_LOADS,
  FAULTS,
  LOADS,
  SERVER_LINKS,
} from './conditions.ts';
import { Scene } from './scene.ts';

const ALL_LOADS = { ...LOADS, ...EXTRA_LOADS };
const ALL_FAULTS = { ...FAULTS, ...EXTRA_FAULTS };

export type Cell = readonly [
  serverLinks: keyof typeof SERVER_LINKS,
  clientLinks: keyof typeof CLIENT_LINKS,
  load: keyof typeof ALL_LOADS,
  fault: keyof typeof ALL_FAULTS,
];

export interface Measured {
  readonly lostLocks: number;
  readonly stoppedJobs: number;
  readonly failedCalls: number;
  readonly leaseLeftMs: number;
  /** The longest call of the load, and of the occasional writer beside it. */
  readonly loadWaitMs: number;
  readonly writeWaitMs: number;
  readonly elections: number;
  readonly callsPerSecond: number;
  readonly datagrams: number;
}

export interface Setup {
  readonly load: Condition;
  /** The links and faults. */
  readonly conditions: readonly Condition[];
  readonly holders: number;
  /** The pause of the occasional writer. */
  readonly writePauseMs: number;
  readonly measureMs: number;
}

const CELL_SETUP = { holders: 10, writePauseMs: 100, measureMs: 5_000 };
/** The servers and clients get this long to measure their links. */
const SETTLE_MS = 1_500;
/** The calls that are pending at the end get this long to return. */
const DRAIN_MS_MAX = 5_000;
const RUN_MS_MAX = 600_000;
/** An eighth of the real size, which is slow to write. Only a runaway writer uses so much of it that the size matters. */
export const RESERVE_BYTES = 1_048_576;

export async function measure(scene: Scene, setup: Setup): Promise<Measured> {
  const { cluster, calls, writes } = scene;
  const [writer] = await scene.clients(1);
  const starts = [await setup.load(scene)];
  await scene.startHolders(setup.holders);
  for (const prepare of setup.conditions) starts.push(await prepare(scene));
  await scene.pause(SETTLE_MS);
  const before = { leaders: cluster.terms.size, datagrams: cluster.network.sent };
  for (const start of starts) start();
  // A deletion is a write that full disks accept too.
  const write = () =>
    writer!.kv.delete('absent').catch((error) => error.code === CODES.notFound || Promise.reject(error));
  void writes.repeat(write, setup.writePauseMs);
  await scene.pause(setup.measureMs);
  scene.isRunning = false;
  const datagrams = cluster.network.sent - before.datagrams;
  await cluster.waitUntil(() => calls.isIdle && writes.isIdle, DRAIN_MS_MAX);
  return {
    lostLocks: scene.lostLocks,
    stoppedJobs: scene.stoppedJobs,
    failedCalls: calls.failed + writes.failed,
    leaseLeftMs: Math.round(Math.min(...scene.leftMs)),
    loadWaitMs: Math.round(calls.longestMs),
    writeWaitMs: Math.round(writes.longestMs),
    elections: cluster.terms.size - before.leaders,
    callsPerSecond: (1_000 * (calls.completed + writes.completed)) / setup.measureMs,
    datagrams,
  };
}

/** Runs `script` once the cluster has a leader. `release` is null for today's code. */
export function* simulateScene<T>(
  release: Release | null,
  options: RunOptions,
  plan: Partial<ClusterPlan>,
  script: (scene: Scene) => Promise<T>,
): Steps<T> {
  const runner = new Runner(options);
  const cast = { servers: release, clients: release, isMixed: false, releases: [] };
  const scene = new Scene(runner, cast, 3, plan);
  const { cluster } = scene;
  let result: T | undefined;
  const { failure } = yield* runner.run(
    runner.script(RUN_MS_MAX, async () => {
      for (const server of cluster.servers) server.release = release;
      cluster.start();
      await scene.until(() => cluster.leader !== null);
      result = await script(scene);
    }),
  );
  if (failure === null) return result!;
  throw new Error(failure);
}

export function simulateCell(cell: Cell, release: Release | null, options: RunOptions): Steps<Measured> {
  const [serverLinks, clientLinks, load, fault] = cell;
  const reserveBytes = fault === 'runaway-writer' ? RESERVE_BYTES_MAX : RESERVE_BYTES;
  const conditions = [ALL_FAULTS[fault], SERVER_LINKS[serverLinks], CLIENT_LINKS[clientLinks]];
  return simulateScene(release, options, { disks: 'full', reserveBytes }, (scene) =>
    measure(scene, { ...CELL_SETUP, load: ALL_LOADS[load], conditions }),
  );
}
