// The default time zone of periodic jobs, and the change to it while callers of the previous release still use UTC.

import test from 'ava';
import type { JobOptions } from '#core/index.ts';
import { loadRelease } from '#sim/cli/releases.ts';
import { PREVIOUS_RELEASE } from '#sim/release-list.ts';
import { Life } from '#sim/world/events.ts';
import { type Cluster, inCluster, startNode } from '../../support/simulated.ts';

const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;
const DAILY = { everyMs: DAY_MS };
const MONTHLY = { everyMonths: 1 };
const RULE = 'TZ=JST-9';
/** With the UTC offset of each in January. */
const ZONES = { 'Europe/Berlin': 1, 'Pacific/Auckland': 13, 'America/New_York': -5, 'Pacific/Honolulu': -10 };

const { library } = await loadRelease(PREVIOUS_RELEASE);

type Caller = 'old' | 'new';

/** Two long-running clients on machines in `zone`. `call` resolves to the periods that the callers have run. */
function callersIn(cluster: Cluster, zone: string) {
  let nowMs = 0;
  const host = { name: 'pi', now: () => nowMs, timeZone: () => zone };
  const ports = cluster.ports(new Life('old'), { library, address: '10.2.0.1:10000' });
  const clients = { old: new library.Client({ ...ports, host }), new: cluster.connect({ host }).client };
  const warnings: string[] = [];
  const call = async (job: string, options: JobOptions, timeMs: number, callers: readonly Caller[]) => {
    nowMs = timeMs;
    const periods: string[] = [];
    for (const caller of callers) {
      const result = await clients[caller].jobs.once(job, options, () => {});
      if (result.type === 'ran') periods.push(result.period.slice(0, 10));
      else if (caller === 'new' && result.warning !== undefined) warnings.push(result.warning);
    }
    return periods;
  };
  return { call, warnings };
}

/** Who calls in each period: an upgrade, single nodes of either release, the upgrade's end, and a rollback. */
const ROLLOUT: readonly (readonly Caller[])[] = [
  ['old'],
  ['new', 'old'],
  ['old', 'new'],
  ['new', 'old', 'new'],
  ['old'],
  ['new'],
  ['new', 'new'],
  ['old', 'old'],
];

for (const [zone, offsetHours] of Object.entries(ZONES)) {
  test(`${zone}: a job that cron calls runs once in each period, whichever release calls first`, async (t) => {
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

  test(`${zone}: a job that is called every hour runs each day once, before, during and after an upgrade`, async (t) => {
    const rollouts: readonly (readonly Caller[])[] = [['new', 'old'], ['old', 'new'], ['new']];
    for (const [number, during] of rollouts.entries())
      await inCluster(async ({ cluster }) => {
        const { call } = callersIn(cluster, zone);
        for (const upgradeHour of [26, 36, 47]) {
          const periods: string[] = [];
          for (let hour = 0; hour <= 6 * 24 + 10; hour++) {
            const callers =
              hour < upgradeHour ? (['old'] as const) : hour < 100 ? during : (['new'] as const);
            const timeMs = Date.UTC(2027, 0, 1, hour);
            periods.push(...(await call(`job-${upgradeHour}`, DAILY, timeMs, callers)));
          }
          const expected = [1, 2, 3, 4, 5, 6, 7].map((day) => `2027-01-0${day}`);
          t.deepEqual(periods, expected, `rollout ${number} from hour ${upgradeHour}`);
        }
      }, 5);
  });
}

test('in London, a monthly job runs in April although the previous release has run March', async (t) => {
  await inCluster(async ({ cluster }) => {
    const { call } = callersIn(cluster, 'Europe/London');
    for (const [job, march] of Object.entries({ cron: '2027-03-01T00:00:02Z', trial: '2027-03-15T12:00Z' })) {
      const at = (time: string, ...callers: Caller[]) => call(job, MONTHLY, Date.parse(time), callers);
      t.deepEqual(await at(march, 'old'), ['2027-03-01']);
      t.deepEqual(await at('2027-04-01T00:00:02+01:00', 'old', 'new', 'old', 'new'), ['2027-04-01']);
      t.is((await at('2027-05-01T00:00:02+01:00', 'old', 'new', 'old')).length, 1);
      t.deepEqual(await at('2027-06-01T00:00:02+01:00', 'new', 'old'), ['2027-06-01']);
    }
  }, 5);
});

test('in New York, the first call after an upgrade runs although summer time has moved it into the same UTC day', async (t) => {
  await inCluster(async ({ cluster }) => {
    const { call } = callersIn(cluster, 'America/New_York');
    for (const [time, caller] of [
      ['2027-03-13T19:30-05:00', 'old'],
      ['2027-03-14T19:30-04:00', 'new'],
      ['2027-03-15T19:30-04:00', 'new'],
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
