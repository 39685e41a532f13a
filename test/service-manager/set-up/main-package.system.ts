import { spawn } from 'node:child_process';
import test from 'ava';
import type { Site } from '#service-manager/life-cycle/resource.ts';
import type { SetUp, Texts } from '#service-manager/records/set-ups.ts';
import { MainPackage } from '#service-manager/set-up/main-package.ts';
import { describeDifferences } from '#service-manager/status/differences.ts';
import { connectTo, sharedServer } from '../../support/processes.ts';

const server = sharedServer(test);

test('a standby learns the package of the holder’s main process', async (t) => {
  const site = { client: await connectTo(t, server()), name: 'db' } as Site;
  const standby = new MainPackage(site, { mainPid: null });
  t.is(await standby.read(''), null);
  const child = spawn('/usr/bin/sleep', ['600']);
  t.teardown(() => child.kill());
  t.is(await new MainPackage(site, { mainPid: child.pid as number }).read(''), 'coreutils');
  t.is(await standby.read(''), 'coreutils');
});

test('its versions are compared, except with a node that does not record one', (t) => {
  const node = (place: string, packages?: Texts) => ({
    ...({ settings: {}, digests: {}, installation: { version: '', paths: {}, packages } } as SetUp),
    place,
  });
  t.deepEqual(describeDifferences([node('a', { db: '17.5' }), node('b', { db: '' }), node('c')]), [
    'its package db is 17.5 on a, but not installed on b',
  ]);
  t.deepEqual(describeDifferences([node('a', { db: '17.5' }), node('c')]), []);
});
