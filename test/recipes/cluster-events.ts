// The matrix's columns for the events that happen to the whole cluster.

import { eventually, type Running } from '../support/processes.ts';
import { previousRelease } from '../support/releases.ts';
import { all, type Check, type Column } from './matrix.ts';
import { type Cell, DAY_MS, NOON, type Site, starts } from './site.ts';

async function stop(running: Running): Promise<void> {
  running.kill('SIGTERM');
  await running.ended;
}

/** Runs the consumer or worker until it has reached `offset`, and returns the records that it received. */
async function consumeTo(cell: Cell, offset: number, settings = {}): Promise<string[]> {
  const running = cell.start(settings);
  await cell.untilOffset(offset);
  await stop(running);
  return starts(running);
}

export const BOOT: Column = {
  title: 'boot: a recipe waits for the cluster and says so, unless it has an explicit timeout',
  steps: [
    ({ cluster, gateways }) => Promise.all([cluster.kill(cluster.member('n1')), gateways.kill(0)]),
    ({ cluster, gateways }) => Promise.all([cluster.launch(cluster.member('n1')), gateways.launch(0)]),
  ],
  cells: all(async (cell, strike) => {
    await strike();
    const failure = cell.form === 'command' ? 5 : 1;
    cell.expect((await cell.start({ timeoutMs: 1_000 }).ended).code, failure);
    const running = cell.start();
    const isPlainLock = cell.recipe === 'semaphore';
    if (isPlainLock) cell.expect((await running.ended).code, failure);
    else await running.errorLine(/127\.0\.0\.1.*retrying|Waiting for the cluster.*127\.0\.0\.1/i);
    await strike();
    if (!isPlainLock) await eventually(() => starts(running).length > 0, 'the work starts');
  }),
};

let exported: Uint8Array = new Uint8Array();

const importPosition: Check = async (cell, strike) => {
  await consumeTo(cell, 1);
  await strike();
  await cell.publish('b');
  await consumeTo(cell, 2);
  await strike();
  await cell.untilOffset(2);
  await strike();
  cell.expect(await consumeTo(cell, 2), ['b']);
};

export const IMPORT: Column = {
  title: 'import: an old export rewinds settings, and recipe state only if asked',
  steps: [
    async ({ run }) => {
      exported = (await run(['kv', 'export'])).stdout;
    },
    async ({ t, run }) =>
      t.regex(
        (await run(['kv', 'import'], { input: exported })).stderr,
        /^Skipped \d+ key.*_bramble\/jobs\/once-command/,
      ),
    ({ run }) => run(['kv', 'import', '--overwrite-internal'], { input: exported }),
  ],
  cells: {
    ...all(async (cell, strike) => {
      const running = await cell.working();
      await strike();
      await stop(running);
      await strike();
      await strike();
      cell.expect([await cell.site.client.elections.leader(cell.name), await cell.isListed()], [null, false]);
    }),
    semaphore: 'it stores no keys',
    async once(cell, strike) {
      const tomorrow = { nowMs: NOON + DAY_MS };
      await cell.expectRun('2026-03-10T00');
      await strike();
      await cell.expectRun('2026-03-11T00', tomorrow);
      await strike();
      await cell.expectRun(null, tomorrow);
      await strike();
      await cell.expectRun('2026-03-11T00', tomorrow);
    },
    consume: importPosition,
    work: importPosition,
    async watch(cell, strike) {
      await strike();
      await cell.publish('b');
      const running = cell.start();
      await running.line(/start b/);
      await strike();
      await running.line(/start a/);
      await strike();
    },
  },
};

const backupFile = ({ cluster }: Site): string => `${cluster.member('n1').dataDir}.backup`;

const restorePosition: Check = async (cell, strike) => {
  await consumeTo(cell, 1);
  await cell.publish('b');
  await strike();
  const running = cell.start();
  await cell.untilOffset(2);
  await strike();
  await eventually(() => starts(running).length === 2, 'the record is delivered again');
  cell.expect(starts(running), ['b', 'b']);
};

export const RESTORE: Column = {
  title: 'restore: locks end, services register again, and work after the backup is repeated',
  steps: [
    (site) => site.run(['backup', backupFile(site)]),
    async (site) => {
      const { cluster } = site;
      const server = cluster.member('n1');
      await cluster.kill(server);
      cluster.wipe(server);
      await site.run(['restore', backupFile(site), '--data', server.dataDir, '--listen', server.listen]);
      await cluster.launch(server, []);
    },
  ],
  cells: {
    ...all(async (cell, strike) => {
      const running = await cell.working();
      await strike();
      await strike();
      if (cell.recipe === 'service') return eventually(() => cell.isListed(), 'it is listed again');
      cell.expect((await running.ended).code, cell.form === 'command' ? 75 : 1);
      await cell.working();
    }),
    async once(cell, strike) {
      await cell.expectRun('2026-03-10T00');
      await strike();
      await cell.expectRun('2026-03-11T00', { nowMs: NOON + DAY_MS });
      await strike();
      await cell.expectRun(null);
      await cell.expectRun('2026-03-11T00', { nowMs: NOON + DAY_MS });
    },
    consume: restorePosition,
    work: restorePosition,
    async watch(cell, strike) {
      await strike();
      await cell.publish('b');
      const running = cell.start();
      await running.line(/start b/);
      await strike();
      await running.line(/start a/);
    },
  },
};

const previousEntry = async (): Promise<string> => (await previousRelease()).entry;

export const UPGRADE: Column = {
  title: 'rolling upgrade: recipes keep running, and share their state with the previous release',
  release: previousEntry,
  steps: [
    async ({ cluster, client, gateways }) => {
      cluster.run = {};
      for (const member of cluster.members) {
        await cluster.stop(member);
        await cluster.launch(member);
        await client.kv.put('upgraded', member.id);
      }
      await gateways.kill(0);
      await gateways.launch(0);
    },
  ],
  cells: {
    ...all(async (cell, strike) => {
      const running = await cell.working();
      await strike();
      if (cell.recipe === 'service') return cell.expect(await cell.isListed(), true);
      cell.set('hold', false);
      cell.expect((await running.ended).code, 0);
    }),
    async once(cell, strike) {
      const entry = await previousEntry();
      await cell.expectRun('2026-03-10T00', { entry });
      await cell.expectRun(null);
      const running = await cell.working({ nowMs: NOON + DAY_MS });
      await strike();
      cell.set('hold', false);
      cell.expect((await running.ended).code, 0);
      await cell.expectRun(null, { entry, nowMs: NOON + DAY_MS });
      await cell.expectRun('2026-03-12T00', { entry, nowMs: NOON + 2 * DAY_MS });
      await cell.expectRun(null, { everyMs: 3_600_000, nowMs: NOON + 2 * DAY_MS });
      await cell.expectRun('2026-03-12T18', { everyMs: 3_600_000, nowMs: NOON + 2.25 * DAY_MS });
    },
    work: 'SHARED_QUEUE covers it',
    async consume(cell, strike) {
      await consumeTo(cell, 1, { entry: await previousEntry() });
      await cell.publish('b');
      const running = await cell.working();
      await strike();
      cell.set('hold', false);
      await cell.publish('c');
      await running.line(/start c/);
      cell.expect(starts(running), ['b', 'c']);
    },
    async watch(cell, strike) {
      const running = cell.start();
      await running.line(/start a/);
      await strike();
      await cell.publish('b');
      await running.line(/start b/);
      cell.expect(starts(running), ['a', 'b']);
    },
  },
};

export const SHARED_QUEUE: Column = {
  title: 'shared queue: beside a worker of the previous release, each job runs once',
  cells: {
    ...all('the rolling upgrade covers it'),
    async work(cell) {
      const { client } = cell.site;
      const workers = [cell.start(), cell.start({ entry: await previousEntry() })];
      await cell.untilWorkers(2);
      const jobs = Array.from({ length: 120 }, (_, at) => String(at));
      await client.write(jobs.map((data) => ({ append: cell.name, data })));
      await client.queues.wait(cell.name, 'q');
      await Promise.all(workers.map(stop));
      cell.expect(workers.flatMap(starts).sort(), ['a', ...jobs].sort());
    },
  },
};
