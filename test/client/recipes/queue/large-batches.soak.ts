// The limits of a queue's keys and transactions.

import test from 'ava';
import { DELAYED_JOBS_MAX } from '#core/client/recipes/queue/admission.ts';
import type { WorkHandler } from '#core/index.ts';
import { inCluster } from '../../../support/simulated.ts';
import { copy, createLogs, drain, failing, numbers, results, startWorker } from './kit.ts';

test('a retry delay holds for any number of failures; at the limit no new job starts, and that is reported', async (t) => {
  await inCluster(async ({ cluster, a, pause }) => {
    const [count, concurrency] = [DELAYED_JOBS_MAX + 100, 24];
    await createLogs(a, numbers(count));
    let isSiteDown = true;
    startWorker(a, (...job) => (isSiteDown ? failing : copy)(...job), { retryDelayMs: 60_000, concurrency });
    await pause(30_000);
    isSiteDown = false;
    const index = cluster.leader?.raft?.log.lastIndex;
    await pause(25_000);
    // Only idle sessions end meanwhile.
    t.true(Number(cluster.leader?.raft?.log.lastIndex) < Number(index) + 10);
    const [queue] = await a.queues.list();
    t.like(queue, { waiting: count, parked: 0, problem: 'too-many-delayed' });
    t.true(Number(queue?.delayed) < DELAYED_JOBS_MAX + concurrency);
    t.like(await a.queues.wait('jobs', 'render'), { parked: 0 });
    t.deepEqual(await results(a), numbers(count));
  });
});

test('workers with many slots share quick and flaky jobs, and commit each once', async (t) => {
  await inCluster(async ({ a, b }) => {
    await createLogs(a, numbers(1_500));
    const handler: WorkHandler = (record, context) =>
      (record.offset % 37 === 0 && context.attempt === 1 ? failing : copy)(record, context);
    await Promise.all([drain(a, handler, { concurrency: 40 }), drain(b, handler, { concurrency: 3 })]);
    t.deepEqual(await results(a), numbers(1_500));
  });
});

test('new workers of a slow cluster list the keys a few times each, and not while they wait for their turns', async (t) => {
  await inCluster(
    async ({ cluster, a }) => {
      await createLogs(a, numbers(4_000));
      let [listings, starts] = [0, 0];
      for (const _ of numbers(16)) {
        const { client } = cluster.connect();
        const snapshot = client.kv.snapshot.bind(client.kv);
        client.kv.snapshot = (...args) => {
          listings += 1;
          return snapshot(...args);
        };
        startWorker(client, () => (starts += 1));
      }
      await cluster.until(() => starts >= 400);
      t.true(listings <= 3 * 16, `${listings} listings`);
    },
    { syncMs: [50, 50] },
  );
});
