// Slow, flaky and bad jobs hold up no others, and a broken worker uses up no batch.

import test from 'ava';
import type { WorkHandler } from '#core/index.ts';
import { forever, inCluster } from '../../../support/simulated.ts';
import {
  copy,
  counts,
  createLogs,
  drain,
  failing,
  joinSteps,
  numbers,
  parked,
  results,
  startWorker,
  submit,
} from './kit.ts';

for (const [what, every] of [
  ['every third job fails', 3],
  ['all jobs fail', 1],
] as const) {
  test(`a free worker finishes the batch beside an endless job, although ${what} once`, async (t) => {
    await inCluster(async ({ a, b, pause }) => {
      await createLogs(a, ['endless']);
      startWorker(a, forever);
      await pause(1_000);
      await submit(a, numbers(30));
      const handler: WorkHandler = (record, context) =>
        (record.offset % every === 0 && context.attempt === 1 ? failing : copy)(record, context);
      startWorker(b, handler, { attempts: 2 });
      await pause(15_000);
      t.deepEqual(await results(a), numbers(30));
    });
  });
}

for (const others of ['no other', 'a busy', 'an equal'] as const) {
  test(`fifteen bad jobs do not hold up the good ones, beside ${others} worker`, async (t) => {
    await inCluster(async ({ a, b, pause }) => {
      await createLogs(a, ['bad']);
      const handler: WorkHandler = (record, context) =>
        (record.text === 'bad' ? failing : copy)(record, context);
      if (others !== 'no other') startWorker(a, others === 'a busy' ? forever : handler);
      await pause(500);
      startWorker(b, handler);
      await submit(a, [...Array(15).fill('bad'), ...numbers(5)]);
      await pause(2_000);
      t.deepEqual(await results(a), numbers(5));
    });
  });
}

test('a worker that fails every job parks none while the good worker is busy, and the stall is reported', async (t) => {
  await inCluster(async ({ a, b, pause }) => {
    await createLogs(a, numbers(10));
    const good = drain(a, (record, context) =>
      pause(record.offset === 0 ? 100_000 : 0).then(() => copy(record, context)),
    );
    await pause(500);
    const bad = drain(b, failing);
    await pause(20_000);
    t.like(await a.queues.list('jobs', { detectStalls: true }), [{ state: 'ok', problem: 'stalled' }]);
    await Promise.all([good, bad]);
    t.deepEqual([await results(a), await parked(a)], [numbers(10), []]);
  });
});

test('a job that a healthy worker leaves to a busy one is no stall, unless an idle worker has not tried it', async (t) => {
  await inCluster(async ({ a, b, pause }) => {
    await createLogs(a, ['endless']);
    startWorker(a, forever);
    await pause(500);
    await submit(a, ['good', 'bad']);
    startWorker(b, (...job) => (job[0].text === 'bad' ? failing : copy)(...job));
    await pause(15_000);
    t.like(await a.queues.list('jobs', { detectStalls: true }), [{ waiting: 1, delayed: 0, problem: null }]);
    await joinSteps(a);
    t.like(await a.queues.list('jobs', { detectStalls: true }), [{ problem: 'stalled' }]);
  });
});

test('a queue is stalled only while a job is due and a worker without one takes none', async (t) => {
  await inCluster(async ({ a, pause }) => {
    const problem = async () => (await a.queues.list('jobs', { detectStalls: true }))[0]?.problem;
    await createLogs(a, []);
    const { steps, token } = await joinSteps(a);
    t.is(await problem(), null);
    await submit(a, 'ab');
    t.is(await problem(), 'stalled');
    void pause(1_000).then(() => steps.claim(token));
    t.deepEqual([await problem(), await problem(), await counts(a)], [null, null, '1 1 0 ok']);
  });
});

test('records that are older than the queue do not count as finished', async (t) => {
  await inCluster(async ({ a, pause }) => {
    await createLogs(a, 'abc');
    const early = a.queues.wait('jobs', 'render');
    await pause(500);
    startWorker(a, copy, { from: 'end' });
    t.like(await early, { total: 3, skipped: 3 });
    await submit(a, 'd');
    t.like(await a.queues.wait('jobs', 'render'), { from: 3, total: 1, skipped: undefined });
    t.like(await a.queues.wait('jobs', 'render', { from: 1 }), { total: 3, skipped: 2 });
  });
});
