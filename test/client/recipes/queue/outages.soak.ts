// A worker that breaks, an outage of what all jobs need, and a cancelled batch.

import test from 'ava';
import type { Client, WorkHandler } from '#core/index.ts';
import { forever, inCluster, reasonOf } from '../../../support/simulated.ts';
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

for (const concurrency of [1, 2]) {
  test(`a worker with ${concurrency} slots that breaks during a successful job parks none while the other is busy`, async (t) => {
    await inCluster(async ({ a, b, pause }) => {
      await createLogs(a, numbers(15));
      const good = drain(a, (...job) => pause(job[0].offset === 0 ? 60_000 : 0).then(() => copy(...job)));
      await pause(500);
      const handler: WorkHandler = (...job) =>
        job[0].offset === 1 ? pause(2_000).then(() => copy(...job)) : failing(...job);
      await Promise.all([good, drain(b, handler, { concurrency })]);
      t.deepEqual(await results(a), numbers(15));
    });
  });
}

test('a worker that has succeeded since a failure soon retries that job, also after it has failed elsewhere', async (t) => {
  await inCluster(async ({ a, b, pause }) => {
    await createLogs(a, ['endless']);
    startWorker(a, forever);
    await pause(500);
    await submit(a, ['flaky', 'good']);
    startWorker(b, (...job) => (job[0].text === 'flaky' && job[1].attempt < 3 ? failing : copy)(...job));
    await pause(500);
    startWorker(a, failing);
    await pause(6_000);
    t.deepEqual(await results(a), ['flaky', 'good']);
  });
});

for (const [workers, concurrency, jobMs] of [
  [1, 1, 5],
  [3, 1, 2_000],
  [3, 4, 100],
  [8, 1, 100],
] as const) {
  test(`an outage parks about one job per second, with ${workers} workers, ${concurrency} slots and jobs of ${jobMs} ms`, async (t) => {
    await inCluster(async ({ cluster, a, pause }) => {
      await createLogs(a, numbers(200));
      let [starts, isOver] = [0, false];
      const handler: WorkHandler = (...job) => {
        if (++starts === 30) void pause(20_000).then(() => (isOver = true));
        const isEarly = starts < 30;
        return pause(isEarly ? jobMs : 10).then(() => (starts < 30 || isOver ? copy : failing)(...job));
      };
      for (const _ of numbers(workers)) startWorker(cluster.connect().client, handler, { concurrency });
      while (!isOver)
        t.like(await pause(1_000).then(() => a.queues.list('jobs', { detectStalls: true })), [
          { problem: null },
        ]);
      await pause(8_000);
      const { length } = await parked(a);
      t.true(length <= 40 + workers * concurrency, `${length} jobs are parked`);
      t.is(await counts(a), `0 0 ${length} ok`);
    });
  });
}

test('a throttled queue is drained only at its end, and so are the retries of its parked jobs', async (t) => {
  await inCluster(async ({ a, b, pause }) => {
    await createLogs(a, numbers(30));
    for (const _ of ['batch', 'retries']) {
      const workers = [a, b].map((client) => drain(client, failing, { retryDelayMs: 10, concurrency: 2 }));
      await pause(5_000);
      t.true(Math.abs((await parked(a)).length - 25) <= 3);
      await Promise.race(workers);
      t.is(await counts(a), '0 0 30 ok');
      await Promise.all(workers);
      await a.queues.retry('jobs', 'render', 'all');
    }
  });
});

for (const cause of ['a retry', 'a new worker', 'a pause'] as const) {
  test(`the throttle of a failed batch ends with ${cause}`, async (t) => {
    await inCluster(async ({ a, b, pause }) => {
      await createLogs(a, numbers(32));
      await drain(a, failing, { concurrency: 32 });
      if (cause === 'a pause') await pause(20_000);
      await (cause === 'a retry' ? a.queues.retry('jobs', 'render', 'all') : submit(a, numbers(32)));
      startWorker(cause === 'a new worker' ? b : a, forever, { concurrency: 32 });
      await pause(2_000);
      t.like(await a.queues.list(), [{ running: 32, throttled: undefined }]);
    });
  });
}

test('jobs that trickle in during an outage are throttled, which is listed while some wait', async (t) => {
  await inCluster(async ({ a, pause }) => {
    await createLogs(a, []);
    startWorker(a, failing, { retryDelayMs: 10 });
    for (const _ of numbers(5)) await submit(a, numbers(4)).then(() => pause(5_000));
    t.like(await a.queues.list(), [{ parked: 20, throttled: undefined }]);
    await submit(a, numbers(15)).then(() => pause(2_800));
    t.like(await a.queues.list(), [{ parked: 23, state: 'ok', problem: null, throttled: true }]);
  });
});

test('a success of a job that began before an outage lets 20 more jobs fail', async (t) => {
  await inCluster(async ({ a, pause }) => {
    await createLogs(a, numbers(100));
    const failed = new Set<number>();
    startWorker(a, (...job) => (job[0].offset === 0 ? pause(3_000) : failing(...job)), {
      concurrency: 2,
      onFailure: ({ offset }) => failed.add(offset),
    });
    await pause(6_000);
    t.true(failed.size >= 40 && failed.size <= 48, `${failed.size} jobs have failed`);
  });
});

for (const options of [{ attempts: 1 }, { retryDelayMs: 0 }, { retryDelayMs: 60_000 }]) {
  test(`a worker with ${JSON.stringify(options)} is not throttled, even after another one was`, async (t) => {
    await inCluster(async ({ a, pause }) => {
      await createLogs(a, numbers(80));
      const failed = new Set<number>();
      const stop = startWorker(a, failing, { onFailure: ({ offset }) => failed.add(offset) });
      await pause(900).then(stop);
      t.is(failed.size, 20);
      startWorker(a, failing, { ...options, onFailure: ({ offset }) => failed.add(offset) });
      await pause(5_000);
      t.is(failed.size, 80);
    });
  });
}

test('a remote worker is throttled although it claims at one gateway and fails at another', async (t) => {
  await inCluster(async ({ a, b, pause }) => {
    await createLogs(a, numbers(60));
    const { steps, token } = await joinSteps(a);
    let [failures, isOver] = [0, false];
    void pause(10_000).then(() => (isOver = true));
    while (!isOver) {
      const job = await steps.claim(token, { confirm: true, follow: false, waitMs: 300 });
      t.not(job.type, 'drained');
      if (job.type !== 'job') continue;
      ({ failures } = await b.queues.steps('jobs', 'render').fail(job.claim, { failures }));
    }
    t.true(failures >= 27 && failures <= 30, `${failures} jobs have started`);
  });
});

const CANCELLATIONS: Record<string, (client: Client) => Promise<unknown>> = {
  deleted: ({ logs }) => logs.delete('jobs'),
  trimmed: ({ logs }) => logs.trim('jobs', 600),
  async recreated(client) {
    await client.logs.delete('jobs');
    await client.logs.create('jobs');
    await submit(client, numbers(600));
  },
};

for (const [how, cancel] of Object.entries(CANCELLATIONS)) {
  test(`no reserved job starts more than a second after its log was ${how}`, async (t) => {
    await inCluster(async ({ a, b, pause }) => {
      await createLogs(a, numbers(600));
      let starts = 0;
      const handler: WorkHandler = () => {
        starts += 1;
        return pause(200);
      };
      const workers = [a, b].map((client) => reasonOf(drain(client, handler)));
      await pause(8_000);
      await cancel(a);
      const startsInTime = await pause(1_000).then(() => starts);
      for (const worker of workers) t.is(await worker, how === 'trimmed' ? 'trimmed-away' : 'no-such-log');
      t.is(starts, startsInTime);
    });
  });
}

test('a reserved job does not start if its log was deleted during a slow claim', async (t) => {
  await inCluster(async ({ a, b, pause }) => {
    await createLogs(a, numbers(60));
    const write = a.write.bind(a);
    a.write = async (writes, options) => {
      if (writes.length === 1 && JSON.stringify(writes).includes('job@0.3"')) {
        a.write = write;
        await b.logs.delete('jobs').then(() => pause(1_500));
      }
      return write(writes, options);
    };
    t.is(await reasonOf(drain(a)), 'no-such-log');
    t.deepEqual(await results(a), numbers(3));
  });
});
