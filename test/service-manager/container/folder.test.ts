// Which mounts reach a container's folder, and which owners its files get.

import { mkdirSync, symlinkSync } from 'node:fs';
import { resolve } from 'node:path';
import test from 'ava';
import { reviewMounts } from '#service-manager/container/mounts.ts';
import { parseRunAs } from '#service-manager/container/run-as.ts';
import { Accounts, readContainerOwners } from '#service-manager/folder/owners.ts';
import { temporaryFolder } from '../../support/processes.ts';

test('the folder counts as mounted by any path, unless another mount hides it', async (t) => {
  const base = temporaryFolder(t);
  for (const path of ['app/data/db', 'app/data2']) mkdirSync(resolve(base, path), { recursive: true });
  symlinkSync('app/data', resolve(base, 'link'));
  for (const [volumes, isMounted, others] of [
    ['app/data:/data /dev/null:/null app/data2:/more:ro', true, null],
    ['link:/data', true, null],
    ['app/data/db:/db', true, null],
    ['app:/app', true, null],
    ['app/data:/data app/data2:/data/db', true, 'app/data2 at /data/db'],
    ['app/data2:/data', false, 'app/data2 at /data'],
    ['app:/app hidden:/app/data', false, 'app at /app, hidden at /app/data'],
    ['/:/host:ro', false, null],
  ] as const) {
    const mounts = volumes.split(' ').map((each) => {
      const [source = '', destination = '', mode] = each.split(':');
      return { volume: null, source: resolve(base, source), destination, isWritable: mode !== 'ro' };
    });
    const container = { name: 'app', engine: { deviceOf: async () => null } };
    const { problem, leftBehind } = await reviewMounts(container, mounts, resolve(base, 'app/data'));
    const named = leftBehind?.split(': ')[1]?.replaceAll(`${base}/`, '') ?? null;
    t.deepEqual([problem === null, named], [isMounted, others], volumes);
  }
});

test('an owner is translated only if this node’s container runs as the result', (t) => {
  const accounts = new Accounts('pi:x:1001:\n');
  const host = { users: accounts, groups: accounts };
  for (const [runAs, expected] of [
    [parseRunAs('', [], ['UUID=1001']), '1000:1000'],
    [parseRunAs('pi:pi', [], []), '1000:1000'],
    [parseRunAs('1000:1000', ['1001'], []), '1000:1000'],
    [parseRunAs('1001', [], []), '1001:1000'],
    [parseRunAs('1001:1001', [], []), '1001:1001'],
    [parseRunAs('1000', ['1001'], []), '1000:1001'],
    [parseRunAs('', [], ['PUID=1001', 'PGID=1001']), '1001:1001'],
  ] as const) {
    const { users, groups } = readContainerOwners(runAs, host);
    t.is(`${users.idOf('pi', 1000)}:${groups.idOf('pi', 1000)}`, expected, JSON.stringify(runAs));
    t.is(users.nameOf(1001), 'pi', 'a save keeps the name');
  }
  const unknown = readContainerOwners(null, host).users;
  t.is(unknown.idOf('pi', 1001), 1001);
  t.throws(() => unknown.idOf('pi', 1000), { message: /cannot be inspected/ });
});
