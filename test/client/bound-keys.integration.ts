// Ephemeral keys, as a service registry uses them, and large values.

import { join } from 'node:path';
import test from 'ava';
import type { Client } from '#core/index.ts';
import {
  bramble,
  connectTo,
  eventually,
  sharedServer,
  startServer,
  type TestServer,
  temporaryFolder,
} from '../support/processes.ts';

const server = sharedServer(test);

async function keysOf(one: Client, prefix: string): Promise<string[]> {
  const keys: string[] = [];
  for await (const { key } of one.kv.list(prefix)) keys.push(key);
  return keys;
}

async function appliedIndex(one: Client): Promise<number> {
  return (await one.status()).members[0]?.appliedIndex ?? 0;
}

test('bound: each holder of a shared lock has its own keys, which are deleted when it releases the lock', async (t) => {
  const [one, other] = [await connectTo(t, server()), await connectTo(t, server())];
  const first = await one.lock('web', { shared: true });
  const second = await other.lock('web', { shared: true });
  await one.kv.put('web/1', 'pi1:80', { lock: first, bound: true });
  await other.write([{ put: 'web/2', value: 'pi2:80', bound: true }], { lock: second });
  t.deepEqual(await keysOf(one, 'web/'), ['web/1', 'web/2']);
  await first.release();
  t.deepEqual(await keysOf(one, 'web/'), ['web/2']);
  await t.throwsAsync(one.kv.put('web/1', 'x', { bound: true }), { message: /needs the lock/ });
  await second.release();
});

/** Runs a service that registers three keys and waits. */
function startService({ start }: TestServer) {
  const register = ['1', '2', '3'].map((key) => `"$0" "$1" kv put "dead/${key}" up --bound`);
  const script = `${register.join(' && ')} && echo registered && exec sleep 1000`;
  const entry = join(import.meta.dirname, '..', '..', 'bin', 'main.js');
  return start(['lock', 'dead', '--shared', '--', 'sh', '-c', script, process.execPath, entry]);
}

test('bound: the keys of a killed holder are deleted without a log entry for each key', async (t) => {
  const own = await startServer(t);
  const one = await connectTo(t, own);
  const service = startService(own);
  await service.line(/registered/);
  t.is((await keysOf(one, 'dead/')).length, 3);
  service.kill('SIGKILL');
  const before = await appliedIndex(one);
  await eventually(async () => (await keysOf(one, 'dead/')).length === 0, 'the keys are gone');
  t.true((await appliedIndex(one)) <= before + 2, 'the release, and the end of the session');
});

test('kv put: get and watch return a value of 64 KiB under a UTF-8 key', async (t) => {
  const one = await connectTo(t, server());
  const value = 'ü'.repeat(32_768);
  const changes = one.kv.watch('schlüssel/');
  const next = changes.next();
  await one.kv.put('schlüssel/漢', value);
  t.is((await one.kv.get('schlüssel/漢'))?.value, value);
  const watched = await next;
  t.is(watched.done === true ? null : watched.value.value, value);
  await changes.return(undefined);
  await one.kv.cas('schlüssel/漢', value, `${value.slice(1)}xx`);
  const printed = await server().run(['kv', 'get', 'schlüssel/漢']);
  t.is(String(printed.stdout), `${value.slice(1)}xx\n`);
  t.like(await t.throwsAsync(one.kv.put('large', `${value}x`)), { code: 4, reason: 'bad-value' });
});

test('bramble restore: the locks of a backup are free, and their ephemeral keys are deleted', async (t) => {
  const own = await startServer(t);
  const one = await connectTo(t, own);
  const lock = await one.lock('web');
  await one.write(
    [
      { put: 'bound', value: '', bound: true },
      { put: 'stays', value: '' },
    ],
    { lock },
  );
  await one.kv.put('once', '1', { idempotencyKey: 'a' });
  const folder = temporaryFolder(t);
  t.is((await own.run(['backup', join(folder, 'copy')])).code, 0);
  t.is((await bramble(t, ['restore', join(folder, 'copy'), '--data', join(folder, 'data')])).code, 0);
  const restored = await startServer(t, { dataDir: join(folder, 'data') });
  const other = await connectTo(t, restored);
  t.deepEqual(await keysOf(other, ''), ['once', 'stays']);
  const watch = other.kv.watch('bound', { since: 1, keys: ['bound'] });
  for await (const change of watch) {
    t.like(change, { key: 'bound', value: null }, 'a resumed watch reports the deletion');
    break;
  }
  await other.kv.put('once', '2');
  await other.kv.put('once', '1', { idempotencyKey: 'a' });
  t.is((await other.kv.get('once'))?.value, '2', 'the cached result is kept');
});
