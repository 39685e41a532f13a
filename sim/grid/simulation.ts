/** Runs one seed of one cell of the grid, with the servers and clients of one release. */

import { CODES } from '../../core/base/codes.ts';
import { RESERVE_BYTES_MAX } from '../../core/base/limits.ts';
import { Runner, type RunOptions, type Steps } from '../runner.ts';
import type { Release } from '../world/server-process.ts';
import { CLIENT_LINKS, EXTRA_FAULTS, EXTRA_LOADS, FAULTS, LOADS, SERVER_LINKS } from './conditions.ts';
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
  readonly leaseLeftMs: number;
  /** The longest call of the load, and of the occasional writer beside it. */
  readonly loadWaitMs: number;
  readonly writeWaitMs: number;
  readonly elections: number;
  readonly callsPerSecond: number;
  readonly datagrams: number;
}

/** The servers and clients get this long to measure their links. */
const SETTLE_MS = 1_500;
const MEASURE_MS = 5_000;
/** The calls that are pending at the end get this long to return. */
const DRAIN_MS_MAX = 5_000;
const RUN_MS_MAX = 120_000;
/** An eighth of the real size, which is slow to write. Only a runaway writer uses so much of it that the size matters. */
const RESERVE_BYTES = 1_048_576;

async function measure(scene: Scene, [serverLinks, clientLinks, load, fault]: Cell): Promise<Measured> {
  const { cluster, calls, writes } = scene;
  for (const server of cluster.servers) server.release = scene.cast.servers;
  cluster.start();
  await scene.until(() => cluster.leader !== null);
  const [writer] = await scene.clients(1);
  const starts = [await ALL_LOADS[load](scene)];
  await scene.startHolders();
  for (const prepare of [ALL_FAULTS[fault], SERVER_LINKS[serverLinks], CLIENT_LINKS[clientLinks]])
    starts.push(await prepare(scene));
  await scene.pause(SETTLE_MS);
  const before = { leaders: cluster.terms.size, datagrams: cluster.network.sent };
  for (const start of starts) start();
  // A deletion is a write that full disks accept too.
  const write = () =>
    writer!.kv.delete('absent').catch((error) => error.code === CODES.notFound || Promise.reject(error));
  void writes.repeat(write, 100);
  await scene.pause(MEASURE_MS);
  scene.isRunning = false;
  const datagrams = cluster.network.sent - before.datagrams;
  await cluster.waitUntil(() => calls.isIdle && writes.isIdle, DRAIN_MS_MAX);
  return {
    lostLocks: scene.lostLocks,
    stoppedJobs: scene.stoppedJobs,
    leaseLeftMs: Math.round(Math.min(...scene.leftMs)),
    loadWaitMs: Math.round(calls.longestMs),
    writeWaitMs: Math.round(writes.longestMs),
    elections: cluster.terms.size - before.leaders,
    callsPerSecond: (1_000 * (calls.completed + writes.completed)) / MEASURE_MS,
    datagrams,
  };
}

/** `release` is null for today's code. */
export function* simulateCell(cell: Cell, release: Release | null, options: RunOptions): Steps<Measured> {
  const runner = new Runner(options);
  const cast = { servers: release, clients: release, isMixed: false, releases: [] };
  const reserveBytes = cell.includes('runaway-writer') ? RESERVE_BYTES_MAX : RESERVE_BYTES;
  const scene = new Scene(runner, cast, 3, { disks: 'full', reserveBytes });
  let measured: Measured | undefined;
  const { failure } = yield* runner.run(
    runner.script(RUN_MS_MAX, async () => {
      measured = await measure(scene, cell);
    }),
  );
  if (failure === null) return measured!;
  throw new Error(`seed ${options.seed} of ${cell} failed on ${release?.name ?? 'this checkout'} ${failure}`);
}
