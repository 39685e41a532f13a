// Reads since a time, in logs whose older records are trimmed or have no time.

import test from 'ava';
import type { Client } from '#core/client/client.ts';
import type { ReadOptions } from '#core/client/options/types.ts';
import { isRefusal } from '#core/client/request/outcome.ts';
import { collect } from '#sim/api/user.ts';
import { loadRelease } from '#sim/cli/releases.ts';
import { PREVIOUS_RELEASE } from '#sim/release-list.ts';
import { EPOCH_MS } from '#sim/world/server-process.ts';
import { inCluster, reasonOf, type Scene, startNode } from '../support/simulated.ts';

const YEAR_MS = 31_536_000_000;
const release = await loadRelease(PREVIOUS_RELEASE);

const nowOf = ({ cluster }: Scene): number => Math.floor(EPOCH_MS + cluster.events.now);

/** Appends a record between two pauses, with this error of the leader's clock. Resolves to its time. */
async function append(scene: Scene, errorMs = 0): Promise<number> {
  const setError = (ms: number): void => {
    for (const server of scene.cluster.servers) server.wallClockErrorMs = () => ms;
  };
  await scene.pause(100);
  setError(errorMs);
  const { offset } = await scene.a.append('a', 'x');
  setError(0);
  const [record] = (await scene.a.read('a', { from: offset })).records;
  await scene.pause(100);
  return Number(record?.time);
}

/** Resolves to the offsets of a read, or to the time that its refusal names. */
const read = (client: Client, options: ReadOptions): Promise<number[] | Date> =>
  client.read('a', options).then(
    ({ records }) => records.map(({ offset }) => offset),
    (error: Error) => {
      if (!isRefusal(error, 'trimmed-away')) throw error;
      return new Date(/complete only since ([^;]+);/.exec(error.message)?.[1] ?? Number.NaN);
    },
  );

async function restart({ cluster, until }: Scene): Promise<void> {
  for (const server of cluster.servers) {
    server.kill();
    server.release = null;
    server.start();
  }
  await until(() => cluster.leader !== null);
}

function withLog(
  settings: Parameters<typeof inCluster>[1] & object,
  scenario: (scene: Scene) => Promise<void>,
) {
  return inCluster(
    async (scene) => {
      await scene.a.logs.create('a');
      await scenario(scene);
    },
    { size: 1, ...settings },
  );
}

for (const [name, settings] of Object.entries({
  'at version 7': { version: 7 },
  'at version 6': { version: 6 },
  'with the previous release': { version: 6, release },
})) {
  test(`${name}, a read fails if its period may have trimmed records, and names a time that works`, (t) =>
    withLog(settings, async (scene) => {
      const { a } = scene;
      const times = [await append(scene), await append(scene), await append(scene), await append(scene)];
      await a.logs.trim('a', 2);
      const complete = await read(a, { since: times[1] });
      t.deepEqual(complete, new Date(times[settings.version === 7 ? 1 : 2]! + 1));
      t.deepEqual(await read(a, { since: complete as Date }), settings.version === 7 ? [2, 3] : [3]);
      t.is(await reasonOf(collect(a.tail('a', { since: 0, follow: true }))), 'trimmed-away');
      t.deepEqual(await read(a, { until: times[3] }), [2]);
      t.deepEqual(await read(a, { since: 0, from: 2 }), [2, 3]);
      const gaps: string[] = [];
      const onGap = ({ reason }: { reason: string }) => void gaps.push(reason);
      for (const start of [{ since: 0 }, { from: 0 }, { since: times[3] }])
        t.is(((await read(a, { ...start, onGap })) as number[]).at(-1), 3);
      t.deepEqual(gaps, ['trimmed-away', 'trimmed-away']);
    }));

  test(`${name}, a period as long as the retention works on a sparse log, and on an emptied one`, (t) =>
    withLog(settings, async (scene) => {
      const { a, cluster, pause, until } = scene;
      const ageMs = 80_000;
      const { client } = startNode(cluster, 'reader', new Date(nowOf(scene)).toISOString());
      const machine = () => cluster.leader?.server?.inside.machine;
      await a.logs.keep('a', { ageMs });
      const first = await append(scene);
      await pause(0.9 * ageMs);
      await append(scene);
      for (const [start, offsets] of [
        [1, [1]],
        [2, []],
      ] as const) {
        await until(() => machine()?.log('a')?.start === start, ageMs);
        await pause(10);
        t.deepEqual(await read(client, { since: nowOf(scene) - ageMs }), offsets);
      }
      t.true((await read(client, { since: first })) instanceof Date);
    }));
}

for (const version of [6, 7])
  test(`at version ${version}, a trimmed record from the future does not fail later periods`, (t) =>
    withLog({ version }, async (scene) => {
      const { a, cluster, pause } = scene;
      const first = await append(scene);
      await append(scene, YEAR_MS);
      // The leader that trims has the wrong clock too.
      for (const server of cluster.servers) server.wallClockErrorMs = () => YEAR_MS;
      await a.logs.trim('a', 2);
      const [third, fourth] = [await append(scene), await append(scene)];
      for (const start of [2, 3]) {
        await a.logs.trim('a', start);
        await pause(5_000);
        await restart(scene);
        t.true((await read(a, { since: first })) instanceof Date);
        t.deepEqual(
          await read(a, { since: version === 7 ? third + 1 : fourth + 1 }),
          version === 7 ? [3] : [],
        );
      }
    }));

test('a clock that was behind after the trimmed records does not hide them, also after a restart', (t) =>
  withLog({ version: 7, snapshotAfterEntries: 3 }, async (scene) => {
    const first = await append(scene);
    await append(scene, -3_600_000);
    await scene.a.logs.trim('a', 1);
    await append(scene);
    await scene.pause(40_000);
    await restart(scene);
    t.deepEqual(await read(scene.a, { since: first - 60_000 }), new Date(first + 1));
  }));

test('a trim that is refused leaves the bound as it was', (t) =>
  withLog({ version: 7 }, async (scene) => {
    const { a } = scene;
    const [first] = [await append(scene), await append(scene)];
    await a.logs.trim('a', 1);
    t.is(await reasonOf(a.logs.trim('a', 2, { token: { lock: 'x', token: 9 } })), 'token-not-current');
    t.deepEqual(await read(a, { since: first + 1 }), [1]);
  }));

test('records without a time are a gap, which the raise to version 7 bounds whatever times follow', (t) =>
  withLog({ version: 5, release }, async (scene) => {
    const { a, cluster, pause, until } = scene;
    await append(scene);
    const appendedAt = nowOf(scene);
    await restart(scene);
    await pause(5_000);
    const complete = await read(a, { since: appendedAt - 1_000 });
    t.true(complete instanceof Date && +complete > appendedAt && +complete < nowOf(scene) - 1_000);
    t.deepEqual(await read(a, { since: complete as Date }), []);
    await a.members.raiseVersion();
    await until(() => cluster.leader?.server?.inside.machine.timeBound('a'));
    await append(scene, -YEAR_MS / 12);
    await append(scene);
    await t.throwsAsync(a.read('a', { since: appendedAt - 1_000 }), { message: /have no time/ });
    t.deepEqual(await read(a, { since: +complete + 1_000 }), [2]);
    const counts: number[] = [];
    const tailed = await collect(a.tail('a', { since: 0, onUntimed: (count) => void counts.push(count) }));
    t.deepEqual([tailed.length, counts], [2, [1]]);
  }));

test('a consumer’s start and seek fail at a gap, and onGap lets them skip it', (t) =>
  withLog({ version: 7 }, async (scene) => {
    const { client } = startNode(scene.cluster, 'consumer', new Date(nowOf(scene)).toISOString());
    const [first] = [await append(scene), await append(scene)];
    await client.logs.trim('a', 1);
    const seen: unknown[] = [];
    const consume = (name: string, fromMs: number, onGap?: () => void) =>
      client.consumers.consume('a', name, ({ offset }) => void seen.push(offset), {
        from: new Date(fromMs),
        follow: false,
        onGap,
      });
    t.is(await reasonOf(consume('early', first)), 'trimmed-away');
    t.is(await reasonOf(client.consumers.seek('a', 'early', new Date(first))), 'trimmed-away');
    t.deepEqual(await client.consumers.list(), []);
    await consume('early', first, () => void seen.push('gap'));
    await consume('late', first + 1);
    t.deepEqual(seen, ['gap', 1, 1]);
    const gaps: string[] = [];
    for (const timeMs of [first + 1, first])
      await client.consumers.seek('a', 'early', new Date(timeMs), {
        onGap: ({ reason }) => void gaps.push(reason),
      });
    t.deepEqual(gaps, ['trimmed-away']);
    t.like(await client.consumers.list(), [{ name: 'early', offset: 1 }]);
  }));
