// The rules that take too long for an episode of sim/services, on a simulated cluster.

import test, { type ExecutionContext } from 'ava';
import { UnreachableError, UsageError } from '#core/base/errors.ts';
import { sleep } from '#core/base/ports.ts';
import type { Client } from '#core/index.ts';
import { parseMounts } from '#host/linux/mounts.ts';
import { findMountFault } from '#service-manager/folder/disk-fault.ts';
import { recordCrash } from '#service-manager/life-cycle/crashes.ts';
import { ignoreRequestError } from '#service-manager/life-cycle/errors.ts';
import { NewerFiles } from '#service-manager/life-cycle/newer-files.ts';
import { poll, scoped } from '#service-manager/life-cycle/pause.ts';
import type { Site } from '#service-manager/life-cycle/resource.ts';
import { Runs } from '#service-manager/life-cycle/runs.ts';
import { readStop, requestKey, Stops } from '#service-manager/life-cycle/stops.ts';
import { reportKey } from '#service-manager/records/folders.ts';
import { CRASHES_MAX } from '#service-manager/records/life-cycles.ts';
import { NO_RECIPES } from '#service-manager/status/facts.ts';
import { readLifeCycles } from '#service-manager/status/life-cycle-facts.ts';
import { serviceRows } from '#service-manager/status/rows.ts';
import { inCluster } from '../../support/simulated.ts';

const siteOf = (t: ExecutionContext, client: Client): Site => ({
  client,
  name: 'a',
  node: 'pi1',
  ttlMs: 5_000,
  warn() {},
  notice() {},
  onDefect: (error) => t.fail(String(error)),
});

test.serial('a poll outlasts every error, and reports those that only a bug explains', (t) =>
  inCluster(async ({ a: client }) => {
    const bugs = [new TypeError('a is not a function'), new UsageError('the key is invalid')];
    const [errors, reported] = [[new UnreachableError('no response'), ...bugs], [] as unknown[]];
    const site = { ...siteOf(t, client), onDefect: (error: unknown) => reported.push(error) };
    await scoped(new AbortController().signal, (signal, cancel) =>
      poll(site, 10, signal, async () => (errors.length === 0 ? cancel() : Promise.reject(errors.shift()))),
    );
    t.deepEqual(reported, bugs);
  }),
);

test.serial('a request after the end of its lock or its client is no bug', (t) =>
  inCluster(async ({ a: client }) => {
    const lock = await client.lock('a');
    await lock.release();
    const errors = [await t.throwsAsync(client.kv.put('k', 'v', { lock }), { instanceOf: UsageError })];
    await client.close();
    for (const request of [() => client.kv.get('k'), () => client.lock('a'), () => client.status()])
      errors.push(await t.throwsAsync(request, { instanceOf: UsageError }));
    for (const error of errors) t.notThrows(() => ignoreRequestError(error));
  }),
);

for (const isWithdrawn of [true, false])
  test.serial(
    `a stop that is ${isWithdrawn ? 'withdrawn during a takeover has no' : 'still requested after a takeover takes'} effect`,
    (t) =>
      inCluster(async ({ a: client }) => {
        const stops = new Stops(siteOf(t, client), {
          store: null,
          preparation: null,
          unit: null,
        });
        const lock = await client.lock('a');
        const term = { lock, end() {} } as never;
        await client.kv.put(requestKey('a'), JSON.stringify({ type: 'stop', stoppedAt: 1 }));
        await stops.readAsHolder(term, lock.signal);
        if (isWithdrawn) await client.kv.delete(requestKey('a'));
        await stops.start(term, lock.signal);
        t.is((await readStop(client, 'a')) === null, isWithdrawn);
      }),
  );

test.serial('unsaved files are reported under a later holder, but not under their own term’s lock', (t) =>
  inCluster(async ({ a: client }) => {
    const own = await client.lock('a');
    const store = {
      path: '/srv/a',
      lastTerm: async () => ({ token: own.token, isAhead: true }),
      listNewerCopies: async () => [],
    };
    const reports: unknown[] = [];
    const report = { update: (change: unknown) => reports.push(change) };
    const files = new NewerFiles(
      siteOf(t, client),
      store as never,
      report as never,
      { fault: null } as never,
    );
    await client.kv.put(reportKey('a'), '{}');
    await files.update('standby', own.signal);
    await own.release();
    await files.update('standby', (await client.lock('a')).signal);
    t.like(reports, [{ newer: [] }, { newer: ['/srv/a'] }]);
  }),
);

test.serial('only the latest crashes are kept, each with a TTL', (t) =>
  inCluster(async ({ a: client }) => {
    const causes = Array.from({ length: CRASHES_MAX + 2 }, (_, at) => String(at));
    for (const cause of causes) await recordCrash(siteOf(t, client), cause);
    const [facts] = await readLifeCycles(client, []);
    t.deepEqual(
      facts?.crashes?.map(({ cause }) => cause),
      causes.slice(2),
    );
    t.is(Math.round(Number(await client.kv.ttl('_bramble/life-cycles/a@crash@0')) / 60_000), 60);
  }),
);

test.serial(
  '--prefer forgives one failed return, and after a second waits for ten minutes or new settings',
  (t) =>
    inCluster(async ({ a: client }) => {
      const options = { hasProbe: false, recordsFailures: true, preferredNode: { isThisNode: true } };
      const runs = new Runs(siteOf(t, client), { ...options, settingsId: 'old' });
      for (let returns = 0; returns < 2; returns++) {
        t.true(await runs.admitReturn());
        const lock = await client.lock('a');
        await runs.prepare({ lock, end() {} });
        await runs.recordFailure('it crashed', 35_000);
        await lock.release();
        await runs.standBy();
      }
      t.false(await runs.admitReturn());
      t.true(await new Runs(siteOf(t, client), { ...options, settingsId: 'new' }).admitReturn());
      await sleep(client.clock, 601_000);
      t.true(await runs.admitReturn());
    }),
);

test('status points to --probe if a failing check keeps a service from starting', (t) => {
  const candidates = [{ node: 'pi1', token: 1, state: 'unhealthy' as const, reason: null, warning: null }];
  const lifeCycles = [{ name: 'a', candidates, failures: [], newerFiles: [] }];
  const recipes = { ...NO_RECIPES, lifeCycles };
  t.regex(serviceRows({ nodes: [], locks: [], recipes, formatSpan: String })[0]?.remedy ?? '', /--probe/);
});

test('only the options of the folder’s own file system count as a fault', (t) => {
  const mountInfo = [
    '20 1 179:2 / / ro,noatime shared:1 - ext4 /dev/mmcblk0p2 rw,errors=remount-ro',
    '21 20 259:300 / /srv rw - ext4 /dev/nvme0n1p1 rw,errors=remount-ro,emergency_ro',
    '22 20 8:1 / /mnt rw - ext4 /dev/sda1 rw,shutdown',
  ].join('\n');
  const faults = [0xb302n, 0x11032cn, 0x801n, 0x802n].map((device) =>
    findMountFault(device, parseMounts(mountInfo)),
  );
  t.deepEqual(faults, [null, 'read-only', 'io-errors', null]);
});
