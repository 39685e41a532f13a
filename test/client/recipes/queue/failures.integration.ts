import test from 'ava';
import { queueOf } from '#core/client/recipes/queue/layout.ts';
import type { BatchProgress, WorkHandler } from '#core/index.ts';
import { forever, inCluster, reasonOf, startNode } from '../../../support/simulated.ts';
import {
  copy,
  counts,
  createLogs,
  drain,
  failing,
  numbers,
  PREFIX,
  parked,
  results,
  startWorker,
  submit,
} from './kit.ts';

const failOn =
  (texts: string): WorkHandler =>
  (record, context) =>
    (texts.includes(record.text as string) ? failing : copy)(record, context);

test('a failed job is retried after a growing delay, blocks no other, and is then parked', async (t) => {
  await inCluster(async ({ cluster, a }) => {
    await createLogs(a, 'abc');
    const starts: string[] = [];
    const startedAt = cluster.events.now;
    const handler: WorkHandler = (record, context) => {
      starts.push(`${record.text}${Math.round((cluster.events.now - startedAt) / 10_000)}`);
      return failOn('a')(record, context);
    };
    await drain(a, handler, { retryDelayMs: 10_000, holder: 'pi1' });
    t.deepEqual(starts, ['a0', 'b0', 'c0', 'a1', 'a3']);
    t.deepEqual(await parked(a), [
      { offset: 0, count: 1, cause: 'failed', attempts: 3, exitCode: 7, error: 'bad a', worker: 'pi1' },
    ]);
    t.is(await counts(a), '0 0 1 ok');
  });
});

test('a worker that fails every job backs off and parks none, although the good worker is slow', async (t) => {
  await inCluster(async ({ a, b, pause }) => {
    await createLogs(a, numbers(20));
    let failures = 0;
    const good = drain(a, (...job) => pause(5_000).then(() => copy(...job)));
    await pause(100);
    await drain(b, failing, { onFailure: () => (failures += 1) });
    await good;
    t.deepEqual([await results(a), await parked(a)], [numbers(20), []]);
    t.true(failures > 5 && failures < 20, `${failures} failures`);
  });
});

test('parked jobs are retried and dropped, singly or all, without a key for each', async (t) => {
  await inCluster(async ({ a }) => {
    const offsets = async (): Promise<number[]> =>
      (await parked(a)).map(({ offset }) => offset).sort((x, y) => x - y);
    await createLogs(a, numbers(140));
    await drain(a, failing, { attempts: 1, retryDelayMs: 0, concurrency: 20 });
    t.is(await reasonOf(a.queues.retry('jobs', 'render', [1, 140])), 'no-such-key');
    t.deepEqual(await a.queues.retry('jobs', 'render', [1, 2]), { count: 2, gone: 0 });
    t.deepEqual(await a.queues.drop('jobs', 'render', [0]), { count: 1 });
    t.is(await counts(a), '2 0 137 ok');
    await drain(a, failOn('2'), { attempts: 1 });
    t.deepEqual([await results(a), await offsets()], [['1'], numbers(140).slice(2).map(Number)]);
    t.deepEqual(await a.queues.retry('jobs', 'render', 'all'), { count: 138, gone: 0 });
    t.is((await a.kv.snapshot(PREFIX)).entries.length, 3);
    t.deepEqual(await a.queues.drop('jobs', 'render', 'all'), { count: 0 });
    t.is(await counts(a), '138 0 0 ok');
    await drain(a, failOn('5'), { attempts: 1, concurrency: 20 });
    t.deepEqual([(await results(a)).length, await offsets()], [138, [5]]);
    t.deepEqual(await a.queues.drop('jobs', 'render', 'all'), { count: 1 });
    t.deepEqual([await counts(a), (await a.read('jobs.parked.render')).records], ['0 0 0 ok', []]);
  });
});

test('a deleted log of parked jobs is a gap only for the retries that it held', async (t) => {
  await inCluster(async ({ a }) => {
    await createLogs(a, 'ab');
    await drain(a, failing, { attempts: 1 });
    await a.queues.retry('jobs', 'render', [0]);
    await a.logs.delete('jobs.parked.render');
    t.is(await counts(a), '1 0 0 ok');
    await t.throwsAsync(drain(a), { message: /1 of its retries were removed/ });
    await submit(a, 'c');
    await drain(a, failing, { attempts: 1, onGap() {} });
    await a.queues.retry('jobs', 'render', 'all');
    await drain(a);
    t.deepEqual([await results(a), await counts(a)], [['c'], '0 0 0 ok']);
  });
});

for (const command of ['retry', 'drop'] as const)
  test(`a ${command} that stalls and loses its lock keeps the retries that another client has requested`, async (t) => {
    await inCluster(async ({ a, b }) => {
      await createLogs(a, 'ab');
      await drain(a, failing, { attempts: 1 });
      const read = a.read.bind(a);
      a.read = async (...request) => {
        a.read = read;
        await b.locks.forceRelease(queueOf(b, 'jobs', 'render', 'retry jobs of').locks.parked);
        t.like(await b.queues.retry('jobs', 'render', 'all'), { count: 2 });
        return read(...request);
      };
      t.is(await reasonOf(a.queues[command]('jobs', 'render', 'all')), 'token-not-current');
      await drain(a);
      t.deepEqual([await results(a), await counts(a)], [['a', 'b'], '0 0 0 ok']);
    });
  });

test('trimmed jobs are parked, and unclaimed ones only if the worker skips gaps', async (t) => {
  await inCluster(async ({ cluster, a, pause }) => {
    await createLogs(a, 'abcde');
    const node = startNode(cluster, 'pi1');
    startWorker(node.client, forever, { ttlMs: 2_000 });
    await pause(1_000);
    node.kill();
    await a.logs.trim('jobs', 3);
    await pause(3_000);
    t.is(await counts(a), '5 0 0 trimmed');
    await t.throwsAsync(drain(a), { message: /records 1 to 2 were trimmed/ });
    t.is(await reasonOf(a.queues.wait('jobs', 'render')), 'trimmed-away');
    const gaps: string[] = [];
    await drain(a, copy, { onGap: ({ reason }) => gaps.push(reason) });
    t.deepEqual([gaps, await results(a)], [['trimmed-away'], ['d', 'e']]);
    t.like(await parked(a), [
      { offset: 1, count: 2, cause: 'trimmed', error: 'records 1 to 2 were trimmed unread' },
      { offset: 0, count: 1, cause: 'trimmed', attempts: 1 },
    ]);
    t.like(await a.queues.wait('jobs', 'render'), { parked: 3 });
    t.deepEqual(await a.queues.retry('jobs', 'render', 'all'), { count: 0, gone: 3 });
  });
});

test('a recreated log is a gap, and its offsets are not confused with those of the earlier log', async (t) => {
  await inCluster(async ({ a, b, pause }) => {
    await createLogs(a, 'abc');
    await drain(a, failing, { attempts: 1 });
    await a.queues.retry('jobs', 'render', [0, 1]);
    const running = reasonOf(drain(b, (...job) => pause(5_000).then(() => copy(...job))));
    const waiting = reasonOf(b.queues.wait('jobs', 'render'));
    await pause(1_000);
    await a.logs.delete('jobs');
    t.is(await counts(a), '1 1 1 log-deleted');
    await a.logs.create('jobs');
    await submit(a, 'wxyz');
    t.is(await counts(a), '5 1 1 log-replaced');
    await t.throwsAsync(drain(a), { message: /earlier log of this name/ });
    await drain(a, copy, { onGap() {} });
    t.deepEqual([await results(a), await running, await waiting], [[...'awxyz'], 'done', 'no-such-log']);
    t.like(await parked(a), [{ offset: 2 }, { offset: 1, cause: 'log-replaced' }]);
    t.deepEqual(await a.queues.retry('jobs', 'render', 'all'), { count: 0, gone: 2 });
    t.like(await a.queues.wait('jobs', 'render'), { total: 4, parked: 0 });
  });
});

test('an imported queue continues only on a true copy of its log, even if a worker has an old token', async (t) => {
  await inCluster(async ({ a, pause }) => {
    await createLogs(a, 'abc');
    const stop = startWorker(a, (record, context) =>
      pause(record.text === 'b' ? 2_000 : 0).then(() => copy(record, context)),
    );
    await pause(1_000);
    const { entries } = await a.kv.snapshot(PREFIX);
    await stop();
    for (const records of ['abc', 'Abc']) {
      for (const log of ['jobs', 'out']) await a.logs.delete(log);
      await createLogs(a, records);
      const { token } = await a.lock('next-token', { slots: 9 });
      for (const { key, value } of entries.filter(({ key }) => !key.includes('@worker@')))
        await a.kv.put(
          key,
          value.replace(/@[\w.]+/, '@other.7').replace(/"token":\d+/, `"token":${token + 1}`),
        );
      t.is(await reasonOf(drain(a)), records === 'abc' ? 'done' : 'no-such-log');
      t.deepEqual(await results(a), records === 'abc' ? ['b', 'c'] : []);
    }
  });
});

test('a wait reports the progress and the parked jobs of its own batch', async (t) => {
  await inCluster(async ({ a, b, pause }) => {
    await createLogs(a, 'ab');
    const seen: BatchProgress[] = [];
    const first = b.queues.wait('jobs', 'render', { onProgress: (progress) => seen.push(progress) });
    await pause(1_000);
    startWorker(a, (...job) => pause(1_000).then(() => failOn('b')(...job)));
    const batch = { from: 0, to: 2, total: 2 };
    t.deepEqual(await first, { ...batch, waiting: 0, running: 0, parked: 1, workers: 1 });
    t.deepEqual(seen[0], { ...batch, waiting: 2, running: 0, parked: 0, workers: 0 });
    t.true(seen.some(({ running }) => running === 1));
    await submit(a, 'cd');
    t.like(await b.queues.wait('jobs', 'render', { from: 2 }), { total: 2, parked: 0 });
    t.deepEqual(await results(a), [...'acd']);
    t.like(await b.queues.wait('jobs', 'render'), { total: 4, parked: 1 });
  });
});

test('a queue without workers can be deleted, and a foreign value hides only its own queue', async (t) => {
  await inCluster(async ({ a, pause }) => {
    await createLogs(a, 'ab');
    await a.queues.work('jobs', 'other', copy, { follow: false, from: 'end' });
    await drain(a, failing, { attempts: 1 });
    await submit(a, 'c');
    const stop = startWorker(a, failing, { retryDelayMs: 60_000 });
    await pause(1_000);
    t.is(await reasonOf(a.queues.delete('jobs', 'render')), 'lock-is-held');
    await stop();
    await a.kv.put(`${PREFIX}job@0.9`, 'foreign');
    t.is(await reasonOf(drain(a)), 'bad-value');
    t.like(await a.queues.list(), [{ name: 'other', waiting: 1 }, undefined]);
    await a.queues.delete('jobs', 'render');
    t.deepEqual((await a.kv.snapshot(PREFIX)).entries, []);
    t.is(await reasonOf(a.read('jobs.parked.render')), 'no-such-log');
    for (const call of [a.queues.delete('jobs', 'render'), parked(a)].map(reasonOf))
      t.is(await call, 'no-such-key');
  });
});
