// The Raft log in memory is bounded by bytes, without costing a follower that lags one snapshot after another.

import test from 'ava';
import { LARGE_ENTRIES_AWAIT_MEMBER_MS } from '#core/base/timeouts.ts';
import type { ServerProcess } from '#sim/world/server-process.ts';
import { inCluster, type Scene } from '../support/simulated.ts';

const BOUND_BYTES = 4 * 1_048_576;
const RECORD = new Uint8Array(131_072);

function bytesInMemory({ raft }: ServerProcess): number {
  const { log } = raft!;
  return log.slice(log.snapshotIndex + 1, log.lastIndex + 1).reduce((sum, { data }) => sum + data.length, 0);
}

const withLog = (scenario: (scene: Scene) => Promise<void>): Promise<void> =>
  inCluster(async (scene) => {
    await scene.a.logs.create('bulk');
    await scenario(scene);
  });

/** Appends 6 MiB. */
async function burst({ a }: Scene): Promise<void> {
  for (let count = 0; count < 48; count++) await a.append('bulk', RECORD);
}

/** An idle server would shorten its log anyway. */
async function keepBusy({ a, pause }: Scene, forMs: number): Promise<void> {
  for (let ms = 0; ms < forMs; ms += 250) await Promise.all([a.append('bulk', 'x'), pause(250)]);
}

function caughtUp({ cluster, until }: Scene, follower: ServerProcess): Promise<void> {
  const wanted = cluster.leader!.server!.inside.appliedIndex;
  return until(() => (follower.server?.inside.appliedIndex ?? 0) >= wanted, 120_000);
}

const countSnapshots = ({ logged }: Scene): number =>
  logged.filter((line) => /needs a snapshot/.test(line)).length;

test.serial('busy servers keep at most 4 MiB of large entries', (t) =>
  withLog(async (scene) => {
    await burst(scene);
    await keepBusy(scene, 1_000);
    for (const server of scene.cluster.servers) t.true(bytesInMemory(server) <= BOUND_BYTES);
  }),
);

test.serial('a slow follower that lags by more needs no snapshot', (t) =>
  withLog(async (scene) => {
    const { leader, followers, network } = scene.cluster;
    network.links.set(`${leader!.host}>${followers[0]!.host}`, { delayMs: 5, loss: 0, bytesPerMs: 150 });
    await burst(scene);
    await keepBusy(scene, 2_000);
    t.true(bytesInMemory(leader!) > BOUND_BYTES);
    await caughtUp(scene, followers[0]!);
    t.is(countSnapshots(scene), 0);
  }),
);

test.serial('a follower that is cut off or restarts for ten seconds needs no snapshot', (t) =>
  withLog(async (scene) => {
    const away = scene.cluster.followers[0]!;
    const restart = () => {
      away.kill();
      return () => away.start();
    };
    for (const leave of [() => scene.cluster.isolate(away.host), restart]) {
      const comeBack = leave();
      await burst(scene);
      await keepBusy(scene, 10_000);
      comeBack();
      await caughtUp(scene, away);
    }
    t.is(countSnapshots(scene), 0);
  }),
);

test.serial(
  'a follower that stays away holds no memory, and needs one snapshot although the load continues',
  (t) =>
    withLog(async (scene) => {
      const away = scene.cluster.followers[0]!;
      away.kill();
      await burst(scene);
      await keepBusy(scene, LARGE_ENTRIES_AWAIT_MEMBER_MS + 3_000);
      t.true(bytesInMemory(scene.cluster.leader!) <= BOUND_BYTES);
      away.start();
      await burst(scene);
      await caughtUp(scene, away);
      t.is(countSnapshots(scene), 1);
    }),
);
