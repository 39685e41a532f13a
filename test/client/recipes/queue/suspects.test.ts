// A job does not pay for its worker, or for the jobs beside it.

import test from 'ava';
import type { WorkHandler, WorkOptions } from '#core/index.ts';
import { forever, inCluster, type Scene, startNode } from '../../../support/simulated.ts';
import {
  copy,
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

/** Keeps a worker running that dies of each job "crash". Returns the attempts of those jobs. */
function startCrashingWorker({ cluster, pause }: Scene, options: WorkOptions, handler = copy): number[] {
  const crashes: number[] = [];
  const start = (): void => {
    const { client, kill } = startNode(cluster, 'pi1');
    const run: WorkHandler = async (record, context) => {
      await new Promise<void>((resolve) => client.clock.after(record.text === 'crash' ? 200 : 300, resolve));
      if (record.text !== 'crash') return handler(record, context);
      crashes.push(context.attempt);
      kill();
      return pause(500).then(start).then(forever);
    };
    startWorker(client, run, { ttlMs: 2_000, ...options });
  };
  start();
  return crashes;
}

for (const [attempts, concurrency] of [
  [2, 4],
  [3, 4],
  [2, 25],
] as const) {
  test(`with ${attempts} attempts and ${concurrency} slots, only the job that kills its worker is parked`, async (t) => {
    await inCluster(async (scene) => {
      const { a } = scene;
      await createLogs(a, ['crash', ...numbers(26)]);
      const crashes = startCrashingWorker(scene, { attempts, concurrency });
      await a.queues.wait('jobs', 'render');
      t.like(await parked(a), [{ offset: 0, cause: 'lost', attempts }, undefined]);
      t.deepEqual([await results(a), crashes.length], [numbers(26), attempts]);
    });
  });
}

test('a job that has lost an attempt to its neighbour can still fail once', async (t) => {
  await inCluster(async (scene) => {
    await createLogs(scene.a, ['crash', 'flaky']);
    let runs = 0;
    startCrashingWorker(scene, { attempts: 2, concurrency: 2 }, (...job) =>
      (runs++ === 0 ? failing : copy)(...job),
    );
    await scene.a.queues.wait('jobs', 'render');
    t.deepEqual(await results(scene.a), ['flaky']);
  });
});

test('with one attempt, no job runs again after a crash', async (t) => {
  await inCluster(async (scene) => {
    await createLogs(scene.a, ['crash', 'good']);
    startCrashingWorker(scene, { attempts: 1, concurrency: 2 });
    t.like(await scene.a.queues.wait('jobs', 'render'), { parked: 2 });
  });
});

test('a suspect that waits for a slow job to end does not stop the other slots', async (t) => {
  await inCluster(async ({ a, b, pause }) => {
    await createLogs(a, ['suspect', 'slow']);
    const { steps, token, lock } = await joinSteps(a);
    await steps.claim(token, { attempts: 2 });
    startWorker(
      b,
      (record, context) => pause(record.text === 'slow' ? 20_000 : 0).then(() => copy(record, context)),
      { concurrency: 2, attempts: 2 },
    );
    await pause(500);
    await lock.release();
    await pause(1_000);
    await submit(a, numbers(5));
    await pause(6_000);
    t.deepEqual(await results(a), numbers(5));
    t.like(await a.queues.list(), [{ waiting: 1, suspects: 1 }]);
    t.like(await a.queues.wait('jobs', 'render'), { parked: 0 });
  });
});

test('a slow suspect stops the other slots only briefly, until it has lost another worker', async (t) => {
  await inCluster(async ({ a, b, pause }) => {
    await createLogs(a, ['suspect']);
    const neighbours: string[] = [];
    for (let run = 0; run < 3; run++) {
      const { steps, token, lock } = await joinSteps(b);
      t.like(await steps.claim(token, { attempts: 2 }), { record: { offset: 0 } });
      if (run === 1) await submit(a, ['quick']);
      const next = steps.claim(token, { slot: 1, signal: lock.signal }).then(
        ({ type }) => type,
        () => 'none',
      );
      t.is(await Promise.race([next, pause(8_000)]), undefined);
      await pause(8_000);
      await lock.release();
      neighbours.push(await next);
    }
    t.deepEqual(neighbours, ['none', 'job', 'none']);
    await drain(a, copy);
    t.like(await parked(a), [{ offset: 0, cause: 'lost' }, undefined]);
    t.deepEqual(await results(a), ['quick']);
  });
});

test('a claim times out while its worker runs a suspect, although other jobs wait', async (t) => {
  await inCluster(async ({ a, b }) => {
    await createLogs(a, ['suspect', 'quick']);
    const [dead, { steps, token }] = [await joinSteps(a), await joinSteps(b)];
    await dead.steps.claim(dead.token, { attempts: 2 });
    await dead.lock.release();
    await steps.claim(token, { attempts: 2 });
    t.deepEqual(await steps.claim(token, { slot: 1, waitMs: 1_000 }), { type: 'timeout' });
  });
});

for (const when of ['before', 'after'] as const) {
  test(`a worker that freezes just ${when} its claim uses no attempt, and continues with a new lock`, async (t) => {
    await inCluster(async ({ cluster, a, pause }) => {
      await createLogs(a, 'a');
      const node = startNode(cluster, 'pi1');
      const write = node.client.write.bind(node.client);
      node.client.write = async (writes, options) => {
        if (!JSON.stringify(writes).includes('job@0.0')) return write(writes, options);
        node.client.write = write;
        const result = when === 'after' && (await write(writes, options));
        await pause(5_000).then(node.pause());
        return result || write(writes, options);
      };
      await drain(node.client, copy, { attempts: 1, ttlMs: 2_000 });
      t.deepEqual(await results(a), ['a']);
    });
  });
}

test('with confirm, a remote worker that has frozen during its wait gets no job', async (t) => {
  await inCluster(async ({ a, b, pause }) => {
    await createLogs(a, []);
    const workers = [await joinSteps(a), await joinSteps(b)];
    const claim = ({ steps, token }: (typeof workers)[0]) => steps.claim(token, { confirm: true });
    const waits = workers.map(claim);
    await pause(1_000);
    await submit(a, 'ab');
    t.deepEqual(await Promise.all(waits), [{ type: 'timeout' }, { type: 'timeout' }]);
    t.like(await Promise.all(workers.map(claim)), [{ attempt: 1 }, { attempt: 1 }]);
  });
});
