import test from 'ava';
import type { Client, WorkHandler } from '#core/index.ts';
import { forever, inCluster, reasonOf, startNode } from '../../../support/simulated.ts';
import { copy, counts, createLogs, drain, numbers, parked, results, startWorker, submit } from './kit.ts';

/** Counts the client's refused transactions. */
function countRefusals(client: Client, refusals: string[]): Client {
  const write = client.write.bind(client);
  client.write = (...args) =>
    write(...args).catch((error) => {
      refusals.push(error.reason);
      throw error;
    });
  return client;
}

test('sixteen workers commit each job once, without a conflict and faster than one', async (t) => {
  const refusals: string[] = [];
  const simulatedMs = (workers: number): Promise<number> =>
    inCluster(
      async ({ cluster, a }) => {
        await createLogs(a, numbers(160));
        const clients = Array.from({ length: workers }, () =>
          countRefusals(cluster.connect().client, refusals),
        );
        const startedAt = cluster.events.now;
        let lastAt = 0;
        const handler: WorkHandler = async (...job) => {
          await copy(...job);
          lastAt = cluster.events.now;
        };
        await Promise.all(clients.map((client) => drain(client, handler)));
        t.deepEqual(await results(a), numbers(160));
        t.is(await counts(a), '0 0 0 ok');
        return lastAt - startedAt;
      },
      { syncMs: [5, 5], latencyMs: [0.2, 0.2] },
    );
  const [one, sixteen] = [await simulatedMs(1), await simulatedMs(16)];
  t.true(sixteen < one / 1.5);
  // Only the creation of the queue can conflict.
  t.true(refusals.length < 16);
});

test('a few jobs are spread over the workers, each of which runs several at once', async (t) => {
  await inCluster(async ({ cluster, a, pause }) => {
    await createLogs(a, []);
    for (const name of ['pi1', 'pi2', 'pi3'])
      startWorker(startNode(cluster, name).client, forever, { concurrency: 4 });
    const running = async (count: number): Promise<string[] | undefined> => {
      await pause(1_000);
      await submit(a, numbers(count));
      await pause(1_000);
      return (await a.queues.list())[0]?.workers.map(({ name, jobs }) => `${name} ${jobs.length}`).sort();
    };
    t.deepEqual(await running(3), ['pi1 1', 'pi2 1', 'pi3 1']);
    t.deepEqual(await running(11), ['pi1 4', 'pi2 4', 'pi3 4']);
    t.is(await counts(a), '2 12 0 ok');
  });
});

test('an idle queue writes nothing and only renews its long polls', async (t) => {
  await inCluster(async ({ cluster, a, b, pause }) => {
    await createLogs(a, 'a');
    let reads = 0;
    for (const client of [a, b]) {
      const snapshot = client.kv.snapshot.bind(client.kv);
      client.kv.snapshot = (...args) => {
        reads += 1;
        return snapshot(...args);
      };
      startWorker(client, copy, { concurrency: 2 });
    }
    await pause(3_000);
    const activity = () => [cluster.leader?.raft?.log.lastIndex, reads];
    const before = activity();
    await pause(60_000);
    t.deepEqual(activity(), before);
    await submit(a, 'b');
    await pause(100);
    t.deepEqual(await results(a), ['a', 'b']);
  });
});

for (const fault of ['kill', 'pause', 'cutOff'] as const) {
  test(`after a ${fault} the job goes to another worker, and the late one is refused`, async (t) => {
    await inCluster(async ({ cluster, a, b, pause }) => {
      await createLogs(a, 'a');
      const node = startNode(cluster, 'pi1');
      const outcomes: string[] = [];
      let heal: (() => void) | undefined;
      startWorker(node.client, async (_record, { commit }) => {
        heal = node[fault]();
        await new Promise<void>((resolve) => node.client.clock.after(12_000, resolve));
        outcomes.push(await commit([{ append: 'out', data: 'late' }]).catch(({ name }) => name));
      });
      await pause(1_000);
      await drain(b, (_record, { attempt, commit }) =>
        commit([{ append: 'out', data: `attempt ${attempt}` }]),
      );
      heal?.();
      await pause(15_000);
      t.deepEqual(await results(a), ['attempt 2']);
      t.deepEqual(outcomes, fault === 'kill' ? [] : ['LockLostError']);
      t.is((await a.queues.list())[0]?.workers.length, fault === 'kill' ? 0 : 1);
    });
  });
}

test('a job that kills its workers is parked, and a graceful stop is no attempt', async (t) => {
  await inCluster(async ({ cluster, a, pause }) => {
    await createLogs(a, 'a');
    const attempts: number[] = [];
    for (const end of ['stop', 'kill', 'stop', 'kill']) {
      const node = startNode(cluster, 'pi1');
      const handler: WorkHandler = async (_record, { attempt }) => {
        attempts.push(attempt);
        if (end === 'kill') await new Promise(node.kill);
        void stop();
        throw new Error('stopping');
      };
      const stop = startWorker(node.client, handler, { attempts: 2 });
      await pause(15_000);
    }
    const failures: unknown[] = [];
    await drain(a, copy, { onFailure: (failure) => failures.push(failure) });
    t.deepEqual(attempts, [1, 1, 2, 2]);
    t.like(await parked(a), [{ offset: 0, cause: 'lost', attempts: 2, worker: 'pi1' }]);
    t.like(failures, [{ offset: 0, parked: true }]);
  });
});

test('a stopped worker finishes its running jobs and claims no more', async (t) => {
  await inCluster(async ({ a, pause }) => {
    await createLogs(a, 'abc');
    const stop = startWorker(a, (...job) => pause(2_000).then(() => copy(...job)), { concurrency: 2 });
    await pause(1_000);
    await stop();
    t.deepEqual([await results(a), await counts(a)], [['a', 'b'], '1 0 0 ok']);
  });
});

test('without follow, a worker ends when all jobs have, even while an idle worker has the turn', async (t) => {
  await inCluster(async ({ a, b, pause }) => {
    await createLogs(a, 'a');
    startWorker(a, (...job) => pause(5_000).then(() => copy(...job)), { concurrency: 2 });
    await pause(1_000);
    await drain(b);
    t.deepEqual(await results(a), ['a']);
  });
});

test('a claim or a commit whose response is lost for longer than the timeout counts once', async (t) => {
  for (const lostWrite of ['job@0.0","value', '"add":"count']) {
    await inCluster(async ({ cluster, a, pause }) => {
      await createLogs(a, 'ab');
      const { client } = startNode(cluster, 'pi1');
      const write = client.write.bind(client);
      const dropResponses = (change: 1 | -1): void => {
        for (const { node } of cluster.servers) cluster.network.cut(node, 'pi1', change);
      };
      let isLost = false;
      client.write = (writes, options) => {
        if (!isLost && JSON.stringify(writes).includes(lostWrite)) {
          isLost = true;
          dropResponses(1);
          void pause(12_000).then(() => dropResponses(-1));
        }
        return write(writes, options);
      };
      const attempts: number[] = [];
      const handler: WorkHandler = (_record, { attempt, commit }) => {
        attempts.push(attempt);
        return commit([{ add: 'count' }]);
      };
      await drain(client, handler, { ttlMs: 60_000 });
      t.deepEqual([isLost, attempts, (await a.kv.get('count'))?.value], [true, [1, 1], '2']);
    });
  }
});

test('the time limit fails the attempt, and refuses its later commit', async (t) => {
  await inCluster(async ({ a, pause }) => {
    await createLogs(a, 'ab');
    const handler: WorkHandler = (record, context) =>
      pause(record.text === 'a' ? 3_000 : 1).then(() => copy(record, context));
    await drain(a, handler, { timeLimitMs: 500, attempts: 1 });
    await pause(3_000);
    t.deepEqual(await results(a), ['b']);
    t.like(await parked(a), [{ offset: 0, cause: 'failed', exitCode: 124 }]);
  });
});

test('a refused commit fails the attempt, unless the handler commits again', async (t) => {
  await inCluster(async ({ a }) => {
    await createLogs(a, 'ab');
    const handler: WorkHandler = (record, context) =>
      context
        .commit([{ put: 'k', value: '', ifRevision: 9 }])
        .catch(() => record.text === 'a' && copy(record, context));
    await drain(a, handler, { attempts: 1 });
    t.deepEqual(await results(a), ['a']);
    t.regex((await parked(a))[0]?.error ?? '', /operation 2 failed/);
  });
});

test('a named lease takes the steps through any client, and an idle long poll writes nothing', async (t) => {
  await inCluster(async ({ cluster, a, b, pause }) => {
    await createLogs(a, []);
    const [first, second] = [a.queues.steps('jobs', 'render'), b.queues.steps('jobs', 'render')];
    const join = async (): Promise<{ lease: string; token: number }> => {
      const { lease, token } = await a.leases.acquire(first.lock, { slots: first.slots, ttlMs: 60_000 });
      t.is(await reasonOf(first.claim(token as number)), 'token-not-current');
      for (const steps of [first, second]) await steps.join(token as number, { holder: 'curl' });
      return { lease, token: token as number };
    };
    const { lease, token } = await join();
    const poll = () => Promise.all([first, second].map((steps) => steps.claim(token, { waitMs: 2_000 })));
    await poll();
    const index = cluster.leader?.raft?.log.lastIndex;
    for (const _ of 'abc') t.deepEqual(await poll(), [{ type: 'timeout' }, { type: 'timeout' }]);
    t.is(cluster.leader?.raft?.log.lastIndex, index);
    await submit(a, 'ab');
    const [job, again] = await poll();
    if (job?.type !== 'job') return t.fail();
    t.deepEqual(again, job);
    await second.complete(job.claim, [{ append: 'out', data: 'a' }]);
    t.is(await reasonOf(first.complete(job.claim, [{ append: 'out', data: 'twice' }])), 'revision-differs');
    const next = await second.claim(token, { waitMs: 0 });
    if (next.type !== 'job') return t.fail();
    await b.leases.release(lease);
    t.is(await reasonOf(first.complete(next.claim)), 'token-not-current');
    t.is(await reasonOf(first.fail(next.claim)), 'token-not-current');
    const successor = (await join()).token;
    t.like(await first.claim(successor), { attempt: 2 });
    await second.leave(successor);
    t.is(await reasonOf(first.claim(successor)), 'token-not-current');
    await first.join(successor);
    t.like(await first.claim(successor), { attempt: 2 });
    await pause(2_000);
    t.deepEqual([await results(a), await a.locks.find('jobs:claims:render')], [['a'], null]);
  });
});

test('wrong arguments and an old cluster are reported', async (t) => {
  await inCluster(async ({ a }) => {
    await t.throwsAsync(drain(a), { message: /^Cannot read "jobs": there is no such log/ });
    await createLogs(a, 'a');
    for (const options of [{ concurrency: 0 }, { attempts: 1.5 }, { retryDelay: 5 }, { from: 3 }])
      await t.throwsAsync(drain(a, copy, options as object), { name: 'UsageError' });
    for (const name of ['a/b', 'x'.repeat(52)])
      t.is(await reasonOf(a.queues.work('jobs', name, copy)), 'bad-name');
  });
});
