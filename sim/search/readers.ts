/** Runs idle readers through failovers, as in a rolling restart, and then gives each a change to report. */

import type { Client } from '../../core/client/client.ts';
import { leaderOf } from '../grid/conditions.ts';
import type { Scene } from '../grid/scene.ts';
import { simulateScene } from '../grid/simulation.ts';
import type { RunOptions, Steps } from '../runner.ts';
import type { Release } from '../world/server-process.ts';
import { type Change, conditionOf } from './changes.ts';

export interface ReaderSituation {
  readonly type: 'readers';
  readonly timeoutMs: number;
  /** The leader stops or crashes `count` times, first at `atMs`. It starts again after half of each gap. */
  readonly failovers: { readonly how: 'stop' | 'kill' } & Readonly<
    Record<'count' | 'atMs' | 'gapMs', number>
  >;
  readonly changes: readonly Change[];
}

export interface ReadersMeasured {
  /** How often a reader ended with an error. It then starts again, as it would under systemd. */
  readonly failedCalls: number;
  /** How often the observer of an election reported that it does not know the leader. */
  readonly unknownStates: number;
  /** The time from the final write until the last reader has it. */
  readonly loadWaitMs: number;
}

const [LOG, KEY, ELECTION] = ['log', 'watched', 'election'];
/** After the last failover, a long poll that began before it reaches its deadline within this time. */
const QUIET_MS = 21_000;
const DELIVERY_MS_MAX = 30_000;

/** Each resolves when it has the final write. */
const READERS: readonly ((client: Client) => Promise<unknown>)[] = [
  (client) => client.tail(LOG, { follow: true }).next(),
  (client) => client.tail(LOG, { follow: true, stale: true }).next(),
  (client) => client.kv.watch(KEY, { initial: true }).next(),
];

async function measureReaders(scene: Scene, situation: ReaderSituation): Promise<ReadersMeasured> {
  const { how, count, atMs, gapMs } = situation.failovers;
  const [writer, observer] = await scene.clients(2);
  await writer!.logs.create(LOG);
  const clients = await scene.clients(READERS.length, situation.timeoutMs);
  let [waiting, unknownStates] = [READERS.length, 0];
  for (const [at, read] of READERS.entries())
    void (async () => {
      while (!(await scene.calls.time(read(clients[at]!)))) await scene.pause(100);
      waiting -= 1;
    })();
  void (async () => {
    for await (const { type } of observer!.elections.observe(ELECTION))
      if (type === 'unknown') unknownStates += 1;
  })();
  for (const change of situation.changes) (await conditionOf(change)(scene))();
  // The seed shifts the moment, so that it falls differently among the polls.
  await scene.pause(atMs + scene.prng.between(0, 1_000));
  for (let done = 0; done < count; done++) {
    const leader = leaderOf(scene);
    leader[how]();
    await scene.pause(gapMs / 2);
    if (!leader.isUp) leader.start();
    await scene.pause(gapMs / 2);
  }
  await scene.pause(QUIET_MS);
  const writes = [
    { append: LOG, data: 'record' },
    { put: KEY, value: 'value' },
  ];
  await writer!.write(writes);
  const writtenAt = scene.now;
  await scene.until(() => waiting === 0 || scene.now > writtenAt + DELIVERY_MS_MAX, 10);
  return { failedCalls: scene.calls.failed, unknownStates, loadWaitMs: Math.round(scene.now - writtenAt) };
}

export function simulateReaders(
  situation: ReaderSituation,
  release: Release | null,
  options: RunOptions,
): Steps<ReadersMeasured> {
  return simulateScene(release, options, {}, (scene) => measureReaders(scene, situation));
}
