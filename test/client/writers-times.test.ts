// Times that writers give their records, and the reads that go with them, in a simulated cluster.

import test from 'ava';
import type { Client } from '#core/client/client.ts';
import type { TailOptions } from '#core/client/options/types.ts';
import { collect } from '#sim/api/user.ts';
import { EPOCH_MS } from '#sim/world/server-process.ts';
import { inCluster, reasonOf, type Scene, startNode } from '../support/simulated.ts';

const HOUR_MS = 3_600_000;
const PAST_MS = EPOCH_MS - 1_000 * HOUR_MS;

const nowOf = ({ cluster }: Scene): number => Math.floor(EPOCH_MS + cluster.events.now);

/** Each record's text is its time after PAST_MS. */
const timed = (times: readonly number[]) => times.map((ms) => ({ data: String(ms), time: PAST_MS + ms }));

const texts = async (client: Client, log: string | string[], options: TailOptions = {}): Promise<string> =>
  (await collect(client.tail(log, options))).map(({ text }) => text).join(' ');

const timesOf = async (client: Client): Promise<number[]> =>
  (await client.read('a')).records.map(({ time }) => Number(time));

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

async function restart({ cluster, until }: Scene): Promise<void> {
  for (const server of cluster.servers) {
    server.kill();
    server.start();
  }
  await until(() => cluster.leader !== null);
}

test('every kind of append takes a time, which survives a restart from a snapshot', (t) =>
  withLog({ snapshotAfterEntries: 3 }, async (scene) => {
    const { a } = scene;
    await a.append('a', '50', { time: new Date(PAST_MS + 50) });
    await a.write(timed([10, 40]).map((record) => ({ append: 'a', ...record })));
    await a.appendAll('a', [...timed([30]), 'now', ...timed([20])]);
    await a.write([
      { append: 'a', data: 'now' },
      ...timed(Array(200).fill(99)).map((record) => ({ append: 'a', ...record })),
    ]);
    await restart(scene);
    const period = { since: PAST_MS + 20, until: PAST_MS + 99 };
    t.is(await texts(a, 'a', period), '50 40 30 20');
    t.is(await texts(a, 'a', { since: EPOCH_MS }), 'now now');
    t.is(await texts(a, 'a', { ...period, last: 3 }), '40 30 20');
    t.is(await texts(a, 'a', { ...period, last: 3, reverse: true }), '20 30 40');
    t.is(await texts(a, 'a', { from: 2, reverse: true }), '40 10 50');
    const { records } = await a.read('a', { limit: 8 });
    t.deepEqual(
      records.map((record) => record.toJSON().time),
      records.map(({ time }) => time?.toJSON()),
    );
    t.like(await a.read('a', { from: 1, reverse: true }), { next: -1, count: 207 });
    t.like(await a.logs.list({ name: 'a', times: true }), [{ lastTime: new Date(PAST_MS + 99) }]);
  }));

test('a time before 1970 or far ahead is refused, and the bulk writer appends the records before it', (t) =>
  withLog({}, async (scene) => {
    const { a } = scene;
    const late = nowOf(scene) + 2 * HOUR_MS;
    for (const time of [-1, late, EPOCH_MS / 1_000, new Date(Number.NaN)])
      t.is(await reasonOf(a.append('a', 'x', { time })), 'bad-time');
    await t.throwsAsync(
      a.write([
        { put: 'k', value: '' },
        { append: 'a', data: 'x', time: late },
      ]),
      { message: /operation 2 failed.*an hour ahead/ },
    );
    t.is(await reasonOf(a.appendAll('a', [...timed([1, 2, 3]), { data: 'x', time: late }, 'y'])), 'bad-time');
    t.is(await texts(a, 'a'), '1 2 3');
  }));

test('a rerun with an idempotency key is refused if only its times differ', (t) =>
  withLog({}, async ({ a }) => {
    const run = (time: number) => a.appendAll('a', [{ data: 'x', time }], { idempotencyKey: 'k' });
    await run(PAST_MS);
    t.like(await run(PAST_MS), { skipped: 1 });
    t.is(await reasonOf(run(PAST_MS + 1)), 'key-of-another-request');
  }));

test('before the raise a time is refused, unless the caller accepts its loss', (t) =>
  withLog({ version: 6 }, async ({ a }) => {
    t.is(await reasonOf(a.append('a', 'x', { time: PAST_MS })), 'version-too-low');
    t.is(await reasonOf(a.appendAll('a', timed([1]))), 'version-too-low');
    let warnings = 0;
    await a.appendAll('a', timed([1, 2]), { backdate: true, onTimesDropped: () => warnings++ });
    t.deepEqual([warnings, await texts(a, 'a', { since: EPOCH_MS })], [1, '1 2']);
  }));

const OUTAGES: Readonly<Record<string, (scene: Scene) => () => void>> = {
  'are down': ({ cluster }) => {
    for (const server of cluster.servers) server.kill();
    return () => cluster.servers.map((server) => server.start());
  },
  'are stalled with a request in their socket': ({ cluster }) => {
    const lives = cluster.servers.flatMap(({ life }) => life ?? []);
    for (const life of lives) life.paused = true;
    return () => lives.map((life) => cluster.events.resume(life));
  },
};

for (const [name, begin] of Object.entries(OUTAGES))
  for (const startsAt of [0, 3])
    test(`a backdated reading keeps its time while the servers ${name} from reading ${startsAt} on`, (t) =>
      withLog({}, async (scene) => {
        const { client } = startNode(scene.cluster, 'sensor', '1999-01-01T00:00:00Z');
        const expected: number[] = [];
        async function* readings(): AsyncGenerator<string> {
          let end = (): void => {};
          for (let at = 0; at < 70; at++) {
            if (at === startsAt) end = begin(scene);
            if (at === startsAt + 60) end();
            expected.push(nowOf(scene));
            yield String(at);
            await scene.pause(1_000);
          }
        }
        await client.appendAll('a', readings(), { backdate: true, onOutage: () => {} });
        const times = await timesOf(scene.a);
        t.is(times.length, expected.length);
        t.deepEqual(times, times.toSorted());
        const errors = times.map((timeMs, at) => Math.abs(timeMs - expected[at]!));
        t.true(errors.every((ms) => ms <= 1_000) && errors.filter((ms) => ms > 20).length <= 1, `${errors}`);
      }));

test('a reading that has waited is not dated before one that has not', (t) =>
  withLog({ syncMs: [600, 700] }, async (scene) => {
    async function* readings(): AsyncGenerator<string> {
      for (let at = 0; at < 100; at++) {
        yield String(at);
        await scene.pause(100);
      }
    }
    await scene.a.appendAll('a', readings(), { backdate: true });
    const times = await timesOf(scene.a);
    t.deepEqual(times, times.toSorted());
  }));

test('retention goes by arrival, and a gap by the times of the trimmed records', (t) =>
  withLog({}, async (scene) => {
    const { a, cluster, pause, until } = scene;
    await a.appendAll('a', timed([10, 70, 20, 5, 90, 80]));
    await a.logs.trim('a', 3);
    await t.throwsAsync(a.read('a', { since: PAST_MS + 70 }), { message: /were trimmed/ });
    t.is(await reasonOf(collect(a.tail('a', { since: PAST_MS + 70, reverse: true }))), 'trimmed-away');
    t.is(await texts(a, 'a', { since: PAST_MS + 71 }), '90 80');
    t.is(await texts(a, 'a', { since: PAST_MS, last: 2 }), '90 80');
    t.is(await reasonOf(a.read('a', { since: PAST_MS, last: 4 })), 'trimmed-away');

    await a.logs.keep('a', { ageMs: 8_000 });
    const aheadMs = nowOf(scene) + HOUR_MS / 2;
    await a.append('a', 'ahead', { time: aheadMs });
    await pause(7_000);
    t.is(await texts(a, 'a'), '5 90 80 ahead');
    await until(() => cluster.leader?.server?.inside.machine.log('a')?.start === 7);
    await a.appendAll('a', timed([1]));
    t.is(await reasonOf(a.read('a', { since: aheadMs })), 'trimmed-away');
    t.is(await texts(a, 'a', { since: aheadMs + 1 }), '');
  }));

test('a trim whose bound is lost with its leader still leaves a gap', (t) =>
  withLog({}, async (scene) => {
    const { a, cluster } = scene;
    await a.appendAll('a', timed([70, 10, 20]));
    const raft = cluster.leader!.raft!;
    const propose = raft.propose.bind(raft);
    const BOUND_TAG = 14;
    raft.propose = (type, data) => propose(type, data[0] === BOUND_TAG ? Uint8Array.of(12) : data);
    await a.logs.trim('a', 1);
    await restart(scene);
    t.is(await reasonOf(a.read('a', { since: PAST_MS + 70 })), 'trimmed-away');
    t.is(await texts(a, 'a', { since: PAST_MS + 71 }), '');
  }));

test('large records and distant ones are read whole, in both directions', (t) =>
  withLog({}, async ({ a }) => {
    const sizes = [1, 200_000, 1, 1, 1_048_576, 1, 100_000, 100_000, 100_000, 1];
    await a.appendAll(
      'a',
      sizes.map((size, at) => ({ data: new Uint8Array(size), time: PAST_MS + (at % 2) })),
    );
    const offsets = async (options: TailOptions) =>
      (await collect(a.tail('a', options))).map(({ offset }) => offset).join('');
    t.is(await offsets({ reverse: true }), '9876543210');
    t.is(await offsets({ until: PAST_MS + 1 }), '02468');
    t.is(await offsets({ since: PAST_MS + 1, reverse: true }), '97531');
  }));

test('several logs are merged by time, each in its own order, and a quiet one delays no other', (t) =>
  withLog({}, async ({ a, b, until }) => {
    for (const log of ['b', 'quiet']) await a.logs.create(log);
    await a.appendAll('a', timed([1, 5, 2, 8]));
    await a.appendAll('b', timed([3, 4, 6]));
    const logs = ['a', 'b', 'quiet'];
    t.is(await texts(a, logs), '1 3 4 5 2 6 8');
    t.is(await texts(a, logs, { reverse: true, limit: 3 }), '8 6 4');
    t.is(await texts(a, logs, { last: 2 }), '6 8');
    t.is(await texts(a, logs, { since: PAST_MS + 3, until: PAST_MS + 8, last: 9 }), '3 4 5 6');
    t.is(await reasonOf(collect(a.tail([...logs, 'absent']))), 'no-such-log');
    const seen: unknown[] = [];
    const following = collect(b.tail(logs, { last: 1, follow: true }), seen, 2);
    await until(() => seen.length === 1, 500);
    await a.append('b', 'new');
    await until(() => seen.length === 2, 500);
    t.like(await following, [
      { log: 'a', offset: 3 },
      { log: 'b', offset: 3 },
    ]);
  }));
