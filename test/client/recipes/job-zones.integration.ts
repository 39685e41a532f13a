// The default time zone of periodic jobs, beside callers that name UTC and after a machine's zone has changed.

import test from 'ava';
import type { JobContext, JobOptions } from '#core/index.ts';
import { type Cluster, inCluster, startNode } from '../../support/simulated.ts';

const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;
const DAILY = { everyMs: DAY_MS };
const MONTHLY = { everyMonths: 1 };
const RULE = 'TZ=JST-9';
/** With the UTC offset of each in January. */
const ZONES = { 'Europe/Berlin': 1, 'Pacific/Auckland': 13, 'America/New_York': -5, 'Pacific/Honolulu': -10 };

/** `utc` names that zone, and `local` names none. */
type Caller = 'utc' | 'local';

/** A long-running client on a machine in `zone`. `call` resolves to the periods that the callers have run. */
function callersIn(cluster: Cluster, zone: string) {
  let nowMs = 0;
  const host = { name: 'pi', now: () => nowMs, timeZone: () => zone };
  const { client } = cluster.connect({ host });
  const warnings: string[] = [];
  const call = async (job: string, options: JobOptions, timeMs: number, callers: readonly Caller[]) => {
    nowMs = timeMs;
    const periods: string[] = [];
    for (const caller of callers) {
      const result = await client.jobs.once(
        job,
        { ...options, timeZone: caller === 'utc' ? 'UTC' : undefined },
        () => {},
      );
      if (result.type === 'ran') periods.push(result.period.slice(0, 10));
      else if (caller === 'local' && result.warning !== undefined) warnings.push(result.warning);
    }
    return periods;
  };
  return { call, warnings };
}

/** Who calls in each period: the nodes stop naming UTC one by one, and then name it again. */
const ROLLOUT: readonly (readonly Caller[])[] = [
  ['utc'],
  ['local', 'utc'],
  ['utc', 'local'],
  ['local', 'utc', 'local'],
  ['utc'],
  ['local'],
  ['local', 'local'],
  ['utc', 'utc'],
];

for (const [zone, offsetHours] of Object.entries(ZONES)) {
  test(`${zone}: a job that cron calls runs once in each period, whichever zone calls first`, async (t) => {
    await inCluster(async ({ cluster }) => {
      const { call, warnings } = callersIn(cluster, zone);
      for (const hour of [0, 0.5, 12, 19, 23.5])
        for (const days of [1, 7])
          for (const [index, callers] of ROLLOUT.entries()) {
            const timeMs = Date.UTC(2027, 0, 4 + index * days) + (hour - offsetHours) * HOUR_MS;
            const periods = await call(`job-${hour}-${days}`, { everyMs: days * DAY_MS }, timeMs, callers);
            t.is(periods.length, 1, `every ${days} days at ${hour} h, period ${index}`);
          }
      t.deepEqual(warnings, []);
    }, 5);
  });

  test(`${zone}: a job that is called every hour runs each day once, while its callers stop naming UTC`, async (t) => {
    const rollouts: readonly (readonly Caller[])[] = [['local', 'utc'], ['utc', 'local'], ['local']];
    for (const [number, during] of rollouts.entries())
      await inCluster(async ({ cluster }) => {
        const { call } = callersIn(cluster, zone);
        for (const changeHour of [26, 36, 47]) {
          const periods: string[] = [];
          for (let hour = 0; hour <= 6 * 24 + 10; hour++) {
            const callers =
              hour < changeHour ? (['utc'] as const) : hour < 100 ? during : (['local'] as const);
            const timeMs = Date.UTC(2027, 0, 1, hour);
            periods.push(...(await call(`job-${changeHour}`, DAILY, timeMs, callers)));
          }
          const expected = [1, 2, 3, 4, 5, 6, 7].map((day) => `2027-01-0${day}`);
          t.deepEqual(periods, expected, `rollout ${number} from hour ${changeHour}`);
        }
      }, 5);
  });
}

test('in London, a monthly job runs in April although March has run by UTC', async (t) => {
  await inCluster(async ({ cluster }) => {
    const { call } = callersIn(cluster, 'Europe/London');
    for (const [job, march] of Object.entries({ cron: '2027-03-01T00:00:02Z', trial: '2027-03-15T12:00Z' })) {
      const at = (time: string, ...callers: Caller[]) => call(job, MONTHLY, Date.parse(time), callers);
      t.deepEqual(await at(march, 'utc'), ['2027-03-01']);
      t.deepEqual(await at('2027-04-01T00:00:02+01:00', 'utc', 'local', 'utc', 'local'), ['2027-04-01']);
      t.is((await at('2027-05-01T00:00:02+01:00', 'utc', 'local', 'utc')).length, 1);
      t.deepEqual(await at('2027-06-01T00:00:02+01:00', 'local', 'utc'), ['2027-06-01']);
    }
  }, 5);
});

test('in New York, the first call by local time runs although summer time has moved it into the same UTC day', async (t) => {
  await inCluster(async ({ cluster }) => {
    const { call } = callersIn(cluster, 'America/New_York');
    for (const [time, caller] of [
      ['2027-03-13T19:30-05:00', 'utc'],
      ['2027-03-14T19:30-04:00', 'local'],
      ['2027-03-15T19:30-04:00', 'local'],
    ] as const)
      t.is((await call('job', DAILY, Date.parse(time), [caller])).length, 1, time);
  }, 5);
});

test('a call uses its own zone, or else the recorded one unless that is UTC, or else the machine’s', async (t) => {
  await inCluster(async ({ cluster, a }) => {
    let day = 10;
    const zoneAfter = async (machine: string, options: JobOptions = DAILY, job = 'job') => {
      const { client } = startNode(cluster, 'pi', `2027-01-${(day += 2)}T12:00Z`, machine);
      await client.jobs.once(job, options, () => {});
      return (await a.jobs.list()).find(({ name }) => name === job)?.timeZone;
    };
    t.is(await zoneAfter(RULE), 'UTC');
    await t.throwsAsync(zoneAfter('UTC', { ...DAILY, timeZone: RULE }), { message: /not an IANA time zone/ });
    t.is(await zoneAfter('Asia/Tokyo', { ...DAILY, timeZone: 'UTC' }), 'UTC');
    t.is(await zoneAfter('Asia/Tokyo'), 'Asia/Tokyo');
    for (const machine of ['UTC', 'America/Lima', RULE]) t.is(await zoneAfter(machine), 'Asia/Tokyo');
    t.is(await zoneAfter('Asia/Tokyo', { ...DAILY, timeZone: 'America/Lima' }), 'America/Lima');
    t.is(await zoneAfter('Asia/Tokyo', { everyMs: HOUR_MS }, 'hourly'), 'UTC');
  });
});

test('nodes in different zones that start a new job together run it once, and agree on its period', async (t) => {
  await inCluster(async ({ cluster, pause }) => {
    const calls = ['Pacific/Auckland', 'Pacific/Honolulu'].map((zone) =>
      startNode(cluster, zone, '2027-01-10T12:00Z', zone).client.jobs.once('job', DAILY, () => pause(1_000)),
    );
    const results = await Promise.all(calls);
    t.deepEqual(results.map(({ type }) => type).sort(), ['ran', 'skipped']);
    t.is(results[0]?.period, results[1]?.period);
  });
});

/** Each call is a machine's zone, a time, and perhaps a zone that it names. Resolves to the day that each has run, or ''. */
async function runCalls(
  cluster: Cluster,
  job: string,
  options: JobOptions,
  calls: readonly (readonly [machine: string, time: string, timeZone?: string])[],
  work: (time: string) => void = () => {},
): Promise<string[]> {
  let [zone, nowMs] = ['', 0];
  const { client } = cluster.connect({ host: { name: 'pi', now: () => nowMs, timeZone: () => zone } });
  const periods: string[] = [];
  for (const [machine, time, timeZone] of calls) {
    [zone, nowMs] = [machine, Date.parse(time)];
    periods.push('');
    const run = ({ period }: JobContext): void => {
      periods.splice(-1, 1, period.slice(0, 10));
      work(time);
    };
    await client.jobs.once(job, { ...options, timeZone }, run).catch((error: unknown) => {
      if (!(error instanceof RangeError)) throw error;
    });
  }
  return periods;
}

const [LONDON, BERLIN, NEW_YORK] = ['Europe/London', 'Europe/Berlin', 'America/New_York'];
const TRIAL = [LONDON, '2031-02-10T15:00Z'] as const;

test('after the machines move east, each month runs once on its first day, also after a missed one', async (t) => {
  await inCluster(async ({ cluster }) => {
    for (const [job, zone] of Object.entries({ named: BERLIN, rule: 'TZ=CET-1CEST,M3.5.0,M10.5.0/3' })) {
      const periods = await runCalls(cluster, job, MONTHLY, [
        TRIAL,
        [zone, '2031-02-28T23:30+01:00'],
        [zone, '2031-02-28T23:59:59.950+01:00'],
        [zone, '2031-03-01T00:00:02+01:00'],
        [LONDON, '2031-03-01T00:00:02Z'],
        [zone, '2031-04-01T00:00:02+02:00'],
        [BERLIN, '2031-04-01T00:00:02+01:00', LONDON],
        [zone, '2031-06-01T00:00:02+02:00'],
      ]);
      t.deepEqual(periods, ['2031-02-01', '', '2031-03-01', '', '', '2031-04-01', '', '2031-06-01']);
    }
  }, 5);
});

test('after a move east, a failed period is not resumed in the next one, and the next one gets its attempts', async (t) => {
  await inCluster(async ({ cluster }) => {
    const march = [BERLIN, '2031-03-01T00:00:02+01:00'] as const;
    const periods = await runCalls(cluster, 'job', MONTHLY, [TRIAL, march, march, march, march], () => {
      throw new RangeError('the job fails');
    });
    t.deepEqual(periods, ['2031-02-01', '2031-03-01', '2031-03-01', '2031-03-01', '']);
  }, 5);
});

test('a timer that fires by the recorded zone runs each day once, on two machines that are a day ahead in winter', async (t) => {
  await inCluster(async ({ cluster }) => {
    const times = ['07T19:30-05:00', '08T19:30-05:00', '09T19:30-04:00', '10T19:30-04:00'];
    const calls = times.flatMap((time) => [0, 1].map(() => ['UTC', `2031-03-${time}`] as const));
    t.deepEqual(await runCalls(cluster, 'job', DAILY, [[NEW_YORK, '2031-03-06T19:30-05:00'], ...calls]), [
      '2031-03-06',
      ...['07', '08', '09', '10'].flatMap((day) => [`2031-03-${day}`, '']),
    ]);
  }, 5);
});

test('nodes in two zones with the same line run each day once, whichever zone is recorded', async (t) => {
  await inCluster(async ({ cluster }) => {
    const zones = Object.entries(ZONES);
    for (const [index, pair] of zones.flatMap((a) => zones.map((b) => [a, b] as const)).entries())
      for (const hours of [[0], [12], [23.5], [0, 6, 12, 18]]) {
        const times = [11, 12, 13].flatMap((day) =>
          hours.map((hour) => Date.UTC(2031, 0, day) + hour * HOUR_MS),
        );
        const calls = pair
          .flatMap(([zone, offset]) =>
            times.map((time) => [zone, new Date(time - offset * HOUR_MS).toISOString()] as const),
          )
          .sort(([, a], [, b]) => a.localeCompare(b));
        const ran = await runCalls(cluster, `job-${index}-${hours.join('-')}`, DAILY, [
          [pair[0][0], '2031-01-09T12:00Z'],
          ...calls,
        ]);
        const days = ran.slice(1).filter((day) => day !== '');
        const label = `${pair} at ${hours}: ${days}`;
        t.is(new Set(days).size, days.length, label);
        t.true(days.length === 3 || days.length === 4, label);
        t.is(
          Date.parse(days.at(-1) as string) - Date.parse(days[0] as string),
          (days.length - 1) * DAY_MS,
          label,
        );
      }
  }, 5);
});
