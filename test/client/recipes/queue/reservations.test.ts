// Quick jobs are claimed without a turn, which must change nothing but the speed.

import test from 'ava';
import type { Client, WorkHandler } from '#core/index.ts';
import { forever, inCluster, startNode } from '../../../support/simulated.ts';
import {
  copy,
  counts,
  createLogs,
  drain,
  joinSteps,
  numbers,
  PREFIX,
  parked,
  results,
  startWorker,
} from './kit.ts';

const countReserved = async (client: Client): Promise<number> =>
  (await client.kv.snapshot(PREFIX)).entries.filter(({ value }) => value.includes('reservedFor')).length;

const hangAt12: WorkHandler = (record, context) => (record.offset === 12 ? forever() : copy(record, context));

test('a quick job costs little more than two entries, and one worker keeps the order', async (t) => {
  await inCluster(async ({ cluster, a }) => {
    await createLogs(a, numbers(200));
    const lastIndex = (): number => cluster.leader?.raft?.log.lastIndex as number;
    const before = lastIndex();
    await drain(a);
    t.true(lastIndex() - before < 2.5 * 200, `${lastIndex() - before} entries`);
    t.deepEqual(
      (await a.read('out')).records.map(({ text }) => text),
      numbers(200),
    );
  });
});

test('jobs that are reserved behind a slow one count as waiting, and any free worker takes them', async (t) => {
  await inCluster(async ({ a, b, pause }) => {
    await createLogs(a, numbers(40));
    startWorker(a, hangAt12);
    await pause(1_000);
    t.true((await countReserved(a)) > 0);
    t.like(await a.queues.list(), [{ offset: 13, waiting: 27, running: 1 }]);
    startWorker(b);
    await pause(500);
    t.is(await counts(a), '0 1 0 ok');
  });
});

test('the reserved jobs of a dead worker use no attempt, and trimmed ones are parked', async (t) => {
  await inCluster(async ({ cluster, a, pause }) => {
    await createLogs(a, numbers(40));
    const node = startNode(cluster, 'pi1');
    startWorker(node.client, hangAt12, { attempts: 1, ttlMs: 2_000 });
    await pause(1_000);
    node.kill();
    await a.logs.trim('jobs', 14);
    await pause(3_000);
    await drain(a, copy, { attempts: 1 });
    t.like(await parked(a), [
      { offset: 12, cause: 'lost' },
      { offset: 13, cause: 'trimmed', attempts: 0 },
      undefined,
    ]);
    t.is((await results(a)).length, 38);
  });
});

test('a slot that has reserved jobs at one gateway gets the same job at another', async (t) => {
  await inCluster(async ({ a, b }) => {
    await createLogs(a, numbers(60));
    const { steps, token } = await joinSteps(a);
    const other = b.queues.steps('jobs', 'render');
    for (let offset = 0; offset < 30; offset++) {
      if (offset === 10) t.true((await countReserved(a)) > 0);
      const job = await (offset % 20 === 10 ? other : steps).claim(token);
      if (job.type !== 'job') return t.fail();
      if (offset > 0 && offset % 10 === 0)
        t.deepEqual([await steps.claim(token), await other.claim(token)], [job, job]);
      t.is(job.record.offset, offset);
      await steps.complete(job.claim);
    }
  });
});
