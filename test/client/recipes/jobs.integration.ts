import test from 'ava';
import type { JobOptions, JobResult } from '#core/index.ts';
import type { Cluster } from '../../support/simulated.ts';
import { forever, inCluster, startNode } from '../../support/simulated.ts';

const DAILY = { everyMs: 86_400_000 };

const outcome = (call: Promise<JobResult<unknown>>): Promise<string> =>
  call.then(
    (result) => (result.type === 'ran' ? `ran ${result.attempt}` : result.reason),
    (error: Error) => error.name,
  );

/** Calls a job that succeeds, from one node for each of the times in turn. */
async function callAt(
  cluster: Cluster,
  times: readonly string[],
  options: JobOptions = DAILY,
): Promise<string[]> {
  const outcomes: string[] = [];
  for (const time of times) {
    const { client } = startNode(cluster, 'pi', time);
    outcomes.push(await outcome(client.jobs.once('backup', options, () => {})));
    await client.close();
  }
  return outcomes;
}

test('a run that crosses midnight counts for the day on which it was called', async (t) => {
  await inCluster(async ({ cluster, pause }) => {
    const nodes = ['pi1', 'pi2'].map((name) => startNode(cluster, name, '2027-01-10T23:59:50Z'));
    const calls = nodes.map(({ client }) => outcome(client.jobs.once('backup', DAILY, () => pause(20_000))));
    t.deepEqual((await Promise.all(calls)).sort(), ['ran 1', 'succeeded']);
    t.deepEqual(await callAt(cluster, ['2027-01-11T00:00:11Z', '2027-01-10T23:59:58Z']), [
      'ran 1',
      'succeeded',
    ]);
  });
});

test('waiting nodes repeat a failed run a bounded number of times, and the job becomes overdue', async (t) => {
  await inCluster(async ({ cluster }) => {
    const fail = (): Promise<never> => Promise.reject(Object.assign(new Error('no disk'), { exitCode: 7 }));
    const calls = [1, 2, 3, 4].map((n) =>
      outcome(startNode(cluster, `pi${n}`).client.jobs.once('backup', DAILY, fail)),
    );
    t.deepEqual((await Promise.all(calls)).sort(), ['Error', 'Error', 'Error', 'attempts-exhausted']);
    const listAt = async (time: string) => (await startNode(cluster, 'admin', time).client.jobs.list())[0];
    const lastRun = { period: '2027-01-10T00:00:00', attempt: 3, status: 'failed', exitCode: 7 };
    t.like(await listAt('2027-01-11T14:00:00Z'), {
      name: 'backup',
      lastRun,
      lastSuccessAt: null,
      overdue: false,
    });
    t.like(await listAt('2027-01-11T16:00:00Z'), { overdue: true });
    await callAt(cluster, ['2027-01-11T16:00:00Z']);
    t.like(await listAt('2027-01-11T17:00:00Z'), { lastRun: { node: 'pi', exitCode: 0 }, overdue: false });
  });
});

test('a run whose node dies is listed as lost, and is repeated unless atMostOnce is set', async (t) => {
  await inCluster(async ({ cluster, a, pause }) => {
    const node = startNode(cluster, 'pi1');
    void node.client.jobs.once('backup', DAILY, forever);
    await pause(2_000);
    t.is((await a.jobs.list())[0]?.lastRun.status, 'running');
    const today = ['2027-01-10T03:00:00Z'];
    t.deepEqual(await callAt(cluster, today, { ...DAILY, waitMs: 0 }), ['busy']);
    node.kill();
    await pause(2_100);
    t.is((await a.jobs.list())[0]?.lastRun.status, 'lost');
    t.deepEqual(await callAt(cluster, today, { ...DAILY, atMostOnce: true }), ['attempts-exhausted']);
    t.deepEqual(await callAt(cluster, today), ['ran 2']);
    await a.jobs.delete('backup');
    await t.throwsAsync(a.jobs.delete('backup'), {
      message: /^Cannot delete job "backup": it does not exist/,
    });
    t.deepEqual(await callAt(cluster, today), ['ran 1']);
  });
});

test('a job that returns after losing its lock records no success', async (t) => {
  await inCluster(async ({ cluster, pause }) => {
    const node = startNode(cluster, 'pi1');
    const paused = node.client.jobs.once('backup', DAILY, async () => {
      const resume = node.pause();
      await pause(5_000);
      resume();
    });
    t.is(await outcome(paused), 'LockLostError');
    t.deepEqual(await callAt(cluster, ['2027-01-10T03:00:00Z']), ['ran 2']);
  });
});

test('a success is recorded after an outage that outlasts the lock', async (t) => {
  await inCluster(async ({ cluster, pause }) => {
    const node = startNode(cluster, 'pi1');
    const call = node.client.jobs.once('backup', DAILY, () => void pause(25_000).then(node.cutOff()));
    t.is(await outcome(call), 'ran 1');
    t.deepEqual(await callAt(cluster, ['2027-01-10T03:00:00Z']), ['succeeded']);
  });
});

test('a wrong clock neither repeats a period nor blocks the job', async (t) => {
  await inCluster(async ({ cluster }) => {
    const days = [
      '1970-01-01',
      '2027-01-10',
      '2038-01-19',
      '2027-01-11',
      '2027-01-10',
      '2027-01-09',
      '2106-02-07',
    ];
    const expected = ['ClockError', 'ran 1', 'ran 1', 'ran 1', 'succeeded', 'superseded', 'ClockError'];
    t.deepEqual(await callAt(cluster, days), expected);
    await callAt(
      cluster,
      Array.from({ length: 16 }, (_, index) => `2027-02-${10 + index}`),
    );
    t.deepEqual(await callAt(cluster, ['2027-01-10']), ['ClockError']);
  });
});

test('with a time zone, a daily job runs on the days on which daylight saving time changes', async (t) => {
  await inCluster(async ({ cluster }) => {
    // 00:30 in London on 28 and 29 March is the same day in UTC. 01:30 occurs twice on 31 October.
    const times = [
      '2027-03-28T00:30+00:00',
      '2027-03-29T00:30+01:00',
      '2027-10-31T01:30+01:00',
      '2027-10-31T01:30+00:00',
    ];
    const london = { timeZone: 'Europe/London' };
    t.deepEqual(await callAt(cluster, times, { ...DAILY, ...london }), [
      'ran 1',
      'ran 1',
      'ran 1',
      'succeeded',
    ]);
    const repeatedHour = ['2028-10-29T01:30+01:00', '2028-10-29T01:30+00:00'];
    t.deepEqual(await callAt(cluster, repeatedHour, { everyMs: 3_600_000, ...london }), ['ran 1', 'ran 1']);
    const sundayAndMonday = ['2029-01-01T12:00Z', '2029-01-07T23:59Z', '2029-01-08T00:00Z'];
    t.deepEqual(await callAt(cluster, sundayAndMonday, { everyMs: 7 * DAILY.everyMs }), [
      'ran 1',
      'succeeded',
      'ran 1',
    ]);
  });
});

test('calls that queued behind a hung run do not run their past periods', async (t) => {
  await inCluster(async ({ cluster, pause }) => {
    const { jobs } = startNode(cluster, 'pi1').client;
    const calls: Promise<string>[] = [];
    for (let minute = 0; minute < 3; minute++, await pause(60_000))
      calls.push(
        outcome(
          jobs.once('poll', { everyMs: 60_000, ttlMs: 60_000 }, () => pause(minute === 0 ? 150_000 : 0)),
        ),
      );
    t.deepEqual(await Promise.all(calls), ['ran 1', 'superseded', 'ran 1']);
  });
});

test('a standby silently repeats a run that fails after midnight', async (t) => {
  await inCluster(async ({ cluster, pause }) => {
    const [first, second] = ['pi1', 'pi2'].map((name) => startNode(cluster, name, '2027-01-10T23:59:00Z'));
    const failing = first!.client.jobs.once('backup', DAILY, () =>
      pause(600_000).then(() => Promise.reject(new Error())),
    );
    await pause(1_000);
    const [, standby] = await Promise.all([
      outcome(failing),
      second!.client.jobs.once('backup', DAILY, () => 'done'),
    ]);
    t.deepEqual(standby, { type: 'ran', period: '2027-01-10T00:00:00', attempt: 2, value: 'done' });
  });
});

test('a standby outlasts one period’s length or a minute, and then gives up with a warning', async (t) => {
  await inCluster(async ({ cluster, pause }) => {
    const { jobs } = startNode(cluster, 'pi1', '2027-01-10T23:59:55.100Z').client;
    const waits = [
      [5_000, 60_000],
      [300_000, 300_000],
    ] as const;
    const standBy = async ([everyMs, waitMs]: (typeof waits)[number]): Promise<void> => {
      const call = () => jobs.once(`every-${everyMs}`, { everyMs }, forever);
      void outcome(call());
      await pause(1_000);
      const standby = call();
      t.is(await Promise.race([standby, pause(waitMs - 1_000)]), undefined);
      t.regex(JSON.stringify(await Promise.race([standby, pause(3_000)])), /superseded.*has not ended/);
    };
    await Promise.all(waits.map(standBy));
  });
});

test('with finishesWork, a job that returns after stop has succeeded, but not after its time limit', async (t) => {
  await inCluster(async ({ cluster, pause }) => {
    const { jobs } = startNode(cluster, 'pi1').client;
    const options = { ...DAILY, finishesWork: true };
    t.is(
      await outcome(jobs.once('backup', { ...options, timeLimitMs: 100 }, () => pause(200))),
      'TimeLimitError',
    );
    const stop = new AbortController();
    t.is(await outcome(jobs.once('backup', { ...options, stop: stop.signal }, () => stop.abort())), 'ran 2');
    t.is(await outcome(jobs.once('backup', options, forever)), 'succeeded');
  });
});

test('a call outlasts an outage at its start, but only until its period is over', async (t) => {
  await inCluster(async ({ cluster, pause }) => {
    const node = startNode(cluster, 'pi1');
    void pause(100_000).then(node.cutOff());
    let outages = 0;
    const call = (name: string, everyMs: number) =>
      outcome(node.client.jobs.once(name, { everyMs, onOutage: () => outages++ }, () => {}));
    t.deepEqual(await Promise.all([call('poll', 60_000), call('backup', DAILY.everyMs)]), [
      'UnreachableError',
      'ran 1',
    ]);
    t.is(outages, 2);
  });
});

test('stop and the time limit fail a run, whereas signal only ends the wait', async (t) => {
  await inCluster(async ({ cluster }) => {
    const { jobs } = startNode(cluster, 'pi1').client;
    const abortDuringRun = (option: 'stop' | 'signal'): Promise<string> => {
      const controller = new AbortController();
      return outcome(
        jobs.once('backup', { ...DAILY, [option]: controller.signal }, () => controller.abort()),
      );
    };
    t.is(await abortDuringRun('stop'), 'AbortError');
    t.is(await outcome(jobs.once('backup', { ...DAILY, timeLimitMs: 5_000 }, forever)), 'TimeLimitError');
    t.is(await abortDuringRun('signal'), 'ran 3');
  });
});

test('invalid options and values written by other programs are refused by name', async (t) => {
  await inCluster(async ({ cluster }) => {
    const { jobs, kv } = startNode(cluster, 'pi1').client;
    await kv.put('_bramble/jobs/backup', '{}');
    const cases: [object, RegExp][] = [
      [{ every: '1d' }, /unknown option "every"/],
      [{ everyMs: 1_500 }, /everyMs is 1500/],
      [{ ...DAILY, timeZone: 'Mars/Olympus' }, /timeZone is "Mars\/Olympus"/],
      [{ ...DAILY, atMostOnce: true, attempts: 2 }, /attempts is 2/],
      [{ everyMonths: 13 }, /everyMonths is 13/],
      [{ ...DAILY, everyMonths: 1 }, /mutually exclusive/],
      [{ ...DAILY, timeLimitMs: 0 }, /timeLimitMs is 0/],
      [DAILY, /no recipe wrote/],
    ];
    for (const [options, message] of cases)
      await t.throwsAsync(jobs.once('backup', options as JobOptions, forever), { message });
    t.deepEqual(await jobs.list(), []);
  });
});
