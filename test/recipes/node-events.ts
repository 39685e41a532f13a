// The matrix's columns for the events that happen to one node.

import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import process from 'node:process';
import { eventually, freePort } from '../support/processes.ts';
import { pythonTools } from '../support/python.ts';
import { all, type Check, type Column } from './matrix.ts';
import { type Cell, DAY_MS, NOON, starts } from './site.ts';

const NO_PERIODS = 'only a periodic job reads the wall clock';

export const SHUTDOWN: Column = {
  title: 'shutdown: work that ends cleanly on SIGTERM is done again by the next node',
  cells: all(async (cell) => {
    const first = await cell.working();
    first.kill('SIGTERM');
    await first.ended;
    cell.site.t.regex(first.stdout, /stopping/, cell.name);
    if (cell.recipe === 'once') cell.expect((await cell.job())?.lastRun.status, 'failed');
    if (cell.recipe === 'service') cell.expect(await cell.isListed(), false);
    cell.expect(starts(await cell.working()), starts(first));
  }),
};

export const DRAIN: Column = {
  title: 'drain: a service is unlisted first, and exclusive work keeps its lock',
  cells: {
    ...all(async (cell) => {
      cell.set('drain', true);
      const first = await cell.working();
      first.kill('SIGTERM');
      await first.line(/stopping/);
      if (cell.recipe === 'service') return cell.expect(await cell.isListed(), false);
      const second = cell.start();
      await (cell.recipe === 'work' ? cell.untilWorkers(2) : cell.untilWaiters(1));
      cell.expect(starts(second), []);
      cell.set('drain', false);
      await second.line(/^start /);
    }),
    watch: 'a watch holds and publishes nothing',
  },
};

async function exceedTimeLimit(cell: Cell): Promise<void> {
  const { code, stderr } = await (await cell.working({ timeLimitMs: 2_000, ttlMs: 10_000 })).ended;
  cell.expect(code, cell.form === 'command' ? 124 : 1);
  cell.site.t.regex(stderr, /exceeded its time limit of 2/);
}

const slowReload: Check = async (cell) => {
  const running = await cell.working();
  const values = ['b', 'c', 'typo', 'e', 'f'];
  for (const value of values) await cell.publish(value);
  cell.expect(starts(running), ['a']);
  cell.set('hold', false);
  await running.line(/start f/);
  await cell.publish('g');
  await running.line(/start g/);
  cell.expect(starts(running), ['a', ...(cell.recipe === 'watch' ? ['f'] : values), 'g']);
};

export const HANG: Column = {
  title: 'hang: later calls give up, and a time limit or a forced release ends the work',
  cells: {
    ...all(async (cell) => {
      const hung = await cell.working();
      const next = cell.start();
      await cell.untilWaiters(1);
      await cell.site.client.locks.forceRelease(cell.name);
      await next.line(/^start /);
      cell.expect((await hung.ended).code, cell.form === 'command' ? 75 : 1);
    }),
    async once(cell) {
      const { t, gateways } = cell.site;
      await exceedTimeLimit(cell);
      t.like(await cell.job(), { lastRun: { status: 'failed', exitCode: 124 } });
      await cell.working();
      const { stderr } = await cell.expectRun(null, { everyMs: 2_000, nowMs: NOON + DAY_MS });
      t.regex(
        stderr,
        /period 2026-03-11T12:00:00 is over, and the run of period 2026-03-10\S+ on .* has not ended/,
      );
      await cell.untilWaiters(0);
      // The agent exports this field as the metric of the alert.
      const overdue = JSON.stringify({ name: cell.name, lastSuccessAt: null, overdue: true });
      await eventually(
        async () => (await (await gateways.gateway(0).ask('/recipe-metrics')).text()).includes(overdue),
        'the job is overdue',
      );
    },
    async consume(cell) {
      await exceedTimeLimit(cell);
      cell.expect(starts(await cell.working()), ['a']);
    },
    async work(cell) {
      const running = await cell.working({ timeLimitMs: 2_000, ttlMs: 10_000 });
      await running.errorLine(/exceeded its time limit of 2/);
      await eventually(() => starts(running).length > 1, 'the job is retried');
      cell.expect(running.hasEnded, false);
    },
    service: 'bramble cannot tell a hung service from a running one',
    watch: slowReload,
  },
};

export const EARLY_TIMER: Column = {
  title: 'early timer: the job runs once in every period',
  cells: {
    ...all(NO_PERIODS),
    async once(cell) {
      const midnight = NOON + DAY_MS / 2;
      await cell.expectRun('2026-03-11T00', { nowMs: midnight - 50 });
      await cell.expectRun('2026-03-12T00', { nowMs: midnight + DAY_MS - 50 });
      await cell.expectRun(null, { nowMs: midnight + DAY_MS + 50 });
      await cell.expectRun('2026-03-13T00', { nowMs: midnight + 2 * DAY_MS + 50 });
      // Two nodes whose only call of the day is in its last second.
      await cell.expectRun('2026-03-14T00', { nowMs: midnight + 4 * DAY_MS - 700 });
      await cell.expectRun(null, { nowMs: midnight + 4 * DAY_MS - 600 });
    },
  },
};

export const CHANGED_SETTINGS: Column = {
  title: 'changed settings: stored state is read by what it belongs to',
  cells: {
    ...all('it stores nothing that outlasts its process'),
    async once(cell) {
      const hourly = { everyMs: 3_600_000, nowMs: NOON + 3_600_000 };
      await cell.expectRun('2026-03-10T00');
      await cell.expectRun('2026-03-10T13', hourly);
      const { stderr } = await cell.expectRun(null, { nowMs: NOON + 7_200_000 });
      cell.site.t.regex(stderr, /schedule has changed.*delete the job/);
      cell.site.t.like(await cell.job(), { everyMs: DAY_MS, overdueAt: hourly.nowMs + 1.5 * DAY_MS });
      // In Auckland, those runs were on 11 March.
      await cell.expectRun(null, { timeZone: 'Pacific/Auckland', nowMs: NOON + DAY_MS / 2 });
      await cell.expectRun('2026-03-12T00', { timeZone: 'Pacific/Auckland', nowMs: NOON + DAY_MS });
      // A call without a zone keeps the recorded one.
      await cell.expectRun('2026-03-13T00', { nowMs: NOON + 2 * DAY_MS });
      await cell.expectRun('2026-03-13T00', { timeZone: 'UTC', nowMs: NOON + 3 * DAY_MS });
    },
    async consume(cell) {
      await cell.site.client.consumers.seek(cell.name, 'c', 'start');
      cell.expect(starts(await cell.working({ from: 'end' })), ['a']);
    },
    async work(cell) {
      const first = await cell.working();
      first.kill('SIGTERM');
      await first.ended;
      cell.expect(starts(await cell.working({ from: 'end' })), ['a']);
    },
    async semaphore(cell) {
      await cell.site.client.lock(cell.name, { slots: 2, ttlMs: 60_000 });
      await cell.working({ slots: 3 });
      cell.start({ slots: 3 });
      await cell.untilWaiters(1);
    },
  },
};

export const MONTHLY: Column = {
  title: 'monthly job: periods are calendar months in the time zone',
  cells: {
    ...all(NO_PERIODS),
    async once(cell) {
      const at = (time: string) => ({ everyMonths: 1, timeZone: 'Europe/Berlin', nowMs: Date.parse(time) });
      await cell.expectRun('2028-02-01T00', at('2028-02-29T23:30+01:00'));
      await cell.expectRun('2028-03-01T00', at('2028-03-01T00:30+01:00'));
      await cell.expectRun(null, at('2028-03-31T23:30+02:00'));
      await cell.expectRun('2028-04-01T00', at('2028-03-31T23:59:59.950+02:00'));
      cell.expect((await cell.job())?.everyMonths, 1);
    },
  },
};

export const OTHER_CONFIG: Column = {
  title: 'overridden --config: the environment wins, and a warning names both clusters',
  notApplicable: { library: 'it reads no configuration file', python: 'it reads no configuration file' },
  cells: all(async (cell) => {
    const other = `127.0.0.1:${await freePort()}`;
    writeFileSync(join(cell.folder, 'other.json'), JSON.stringify({ servers: [other] }));
    const warning = await (await cell.working({ config: 'other.json' })).errorLine(/overrides other.json/);
    cell.expect(warning.match(/127[\d.]+:\d+/g), [...cell.site.cluster.addresses, other]);
  }),
};

export const SLOW_RELOAD: Column = {
  title: 'slow reload: a watch applies only the current value, and a consumer or worker every record',
  cells: { ...all('it follows no changes'), watch: slowReload, consume: slowReload, work: slowReload },
};

const childrenOf = (pid: number): number[] =>
  readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').match(/\d+/g)?.map(Number) ?? [];

export const PROCESS_ONE: Column = {
  title: 'process 1: bramble leaves no orphan or warns, and SIGTERM still ends it',
  notApplicable: { library: 'it starts no processes' },
  cells: all(async (cell) => {
    const launcher = ['unshare', '--pid', '--fork', '--mount-proc', '--kill-child'];
    const running = await cell.working({ launcher });
    const [first] = childrenOf(running.pid) as [number];
    if (cell.form === 'command') await running.errorLine(/needs an init process/);
    else cell.expect(childrenOf(first), []);
    process.kill(first, 'SIGTERM');
    await eventually(() => running.hasEnded, 'the container has ended');
    if (cell.form === 'python' && cell.recipe !== 'watch')
      await (await cell.working({ launcher, isWorker: true })).errorLine(/no init process/);
  }),
};

/** clients/python/tests/test_interrupts.py also interrupts each single step of the entry. */
export const INTERRUPTED_ENTRY: Column = {
  title: 'interrupted entry: Ctrl-C leaves neither a lock nor a waiter',
  cells: {
    ...all(async (cell) => {
      const holder = await cell.working();
      const waiter = cell.start({ ttlMs: 600_000 });
      await (cell.recipe === 'work' ? cell.untilWorkers(2) : cell.untilWaiters(1));
      waiter.kill('SIGINT');
      holder.kill('SIGTERM');
      await Promise.all([waiter.ended, holder.ended]);
      cell.expect(starts(await cell.working()), starts(holder));
    }),
    service: 'a registration does not queue',
    watch: 'a watch takes no lock',
  },
};

/** test/python/workers.system-soak.ts runs the recipes in the real servers. */
export const PRELOADED: Column = {
  title: 'preloading: a recipe works in a forked worker that gevent patches after the import',
  notApplicable: { command: 'Node does not fork', library: 'Node does not fork' },
  cells: all(async (cell) => {
    const python = join(await pythonTools('workers'), 'python');
    const running = await cell.working({ python, isWorker: true, hasGevent: true });
    running.kill('SIGTERM');
    cell.site.t.is((await running.ended).code, 0, running.stderr);
  }),
};
