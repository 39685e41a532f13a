// A queue whose cluster has a full disk or a full table of keys.

import test from 'ava';
import { KEYS_MAX } from '#core/base/limits.ts';
import type { WorkHandler } from '#core/index.ts';
import { inCluster } from '../../../support/simulated.ts';
import {
  copy,
  counts,
  createLogs,
  drain,
  failing,
  numbers,
  parked,
  results,
  startWorker,
  submit,
} from './kit.ts';

test('on full disks a worker keeps its finished job, and commits it when there is room', async (t) => {
  await inCluster(
    async ({ cluster, a, pause }) => {
      await createLogs(a, 'ab');
      const attempts: number[] = [];
      const outages: string[] = [];
      const handler: WorkHandler = async (record, context) => {
        if (attempts.push(context.attempt) === 1) {
          for (const { disk } of cluster.servers) disk.capacityBytes = disk.usedBytes;
          await pause(3_000);
        }
        await copy(record, context);
      };
      const working = drain(a, handler, { onOutage: ({ message }) => outages.push(message) });
      await pause(90_000);
      t.is(await counts(a), '1 1 0 ok');
      for (const { disk } of cluster.servers) disk.capacityBytes = Number.POSITIVE_INFINITY;
      await working;
      t.deepEqual([attempts, await results(a), outages.length], [[1, 1], ['a', 'b'], 1]);
      t.regex(outages[0] ?? '', /the disk is full/);
    },
    { reserveBytes: 1_048_576 },
  );
});

test('with a full table a worker says so and waits, and one free key lets it run and park jobs', async (t) => {
  await inCluster(async ({ cluster, a, b, pause }) => {
    await createLogs(a, []);
    const outages: string[] = [];
    const handler: WorkHandler = (record, context) => (record.text === '2' ? failing : copy)(record, context);
    const failedAt: number[] = [];
    const onFailure = (): unknown => failedAt.push(cluster.events.now);
    startWorker(b, handler, {
      concurrency: 4,
      retryDelayMs: 10_000,
      onFailure,
      onOutage: ({ message }) => outages.push(message),
    });
    await pause(1_000);
    const fill = numbers(KEYS_MAX - 4).map((key) => ({ put: key, value: '' }));
    for (let at = 0; at < fill.length; at += 128) await a.write(fill.slice(at, at + 128));
    await submit(a, numbers(6));
    await pause(10_000);
    t.is(await counts(a), '6 0 0 ok');
    t.is(outages.length, 1);
    t.regex(outages[0] ?? '', /queue "render" of "jobs": it needs a new key, .*; delete keys/);
    await t.throwsAsync(drain(a), { message: /it needs a new key/ });
    await a.kv.delete('0');
    t.like(await a.queues.wait('jobs', 'render'), { parked: 1 });
    t.deepEqual(await results(a), [...'01345']);
    t.like(await parked(a), [{ offset: 2, attempts: 3 }]);
    // The delays had no room for their keys.
    t.true(Number(failedAt[2]) - Number(failedAt[0]) >= 30_000);
  });
});
