import test from 'ava';
import type { Client } from '#core/index.ts';
import { inCluster, reasonOf, startNode } from '../support/simulated.ts';

const NAMES = ['/', '/locks//a/', ':', 'app:migrate:7', 'jobs', 'jobs/..', 'jobs/backup', '/'.repeat(64)];

/** One call for each place where a request carries a lock name. */
function calls(client: Client, name: string): (() => Promise<unknown>)[] {
  const token = { lock: name, token: 1 };
  return [
    () => client.lock(name),
    () => client.lock(name, { slots: 2, waitMs: 0 }),
    () => client.leases.acquire(name),
    () => client.locks.forceRelease(name),
    () => client.logs.create('guarded', { guard: name }),
    () => client.logs.create('guarded', { guard: name, idempotencyKey: 'a' }),
    () => client.append('file_0', 'x', { token }),
    () => client.kv.put('key', 'x', { token }),
    () => client.kv.add('key', 1, { token, idempotencyKey: 'b' }),
    () => client.elections.campaign(name, 'pi1'),
    () => client.services.register(name, 'pi1'),
    () => client.jobs.once(name, { everyMs: 60_000 }, () => {}),
    () => client.consumers.consume('file_0', name, () => {}),
  ];
}

test('names with / and : are distinct locks that fence writes and survive a failover', async (t) => {
  await inCluster(async ({ cluster, a, b }) => {
    const locks = await Promise.all(NAMES.map((name) => a.lock(name, { ttlMs: 30_000 })));
    cluster.leader?.kill();
    for (const [at, lock] of locks.entries()) {
      t.is(await reasonOf(b.lock(lock.name, { waitMs: 0 })), 'lock-is-held');
      await a.logs.create(`log${at}`, { guard: lock.name });
      await a.append(`log${at}`, 'x', { lock });
      t.is(await reasonOf(b.append(`log${at}`, 'x')), 'token-required');
      await b.locks.forceRelease(lock.name);
      const token = { lock: lock.name, token: lock.token };
      t.is(await reasonOf(b.kv.put('key', 'x', { token })), 'token-not-current');
    }
  });
});

test('a listing of several pages has every name, and such locks are renewed', async (t) => {
  const names = Array.from({ length: 250 }, (_, number) => `jobs/a:${number}`).sort();
  const listed = await inCluster(async ({ a, b, pause }) => {
    await Promise.all(names.map((name) => a.lock(name, { ttlMs: 2_000 })));
    await pause(5_000);
    return (await b.locks.list()).map(({ lock }) => lock);
  });
  t.deepEqual(listed, names);
});

test('elections, services, jobs and consumers keep such a name apart from its prefix', async (t) => {
  const names = ['app', 'app/db:1'];
  await inCluster(async ({ cluster, b }) => {
    const a = startNode(cluster, 'pi1').client;
    for (const name of names) {
      await a.elections.campaign(name, `leader of ${name}`);
      await a.services.register(name, `address of ${name}`);
      t.is((await a.jobs.once(name, { everyMs: 86_400_000 }, () => {})).type, 'ran');
      await a.consumers.seek('file_0', name, 'end');
    }
    for (const name of names) {
      t.is((await b.elections.leader(name))?.value, `leader of ${name}`);
      t.like(await b.services.list(name), { length: 1, 0: { name, address: `address of ${name}` } });
    }
    for (const list of [await b.services.list(), await b.jobs.list(), await b.consumers.list()])
      t.deepEqual(
        list.map(({ name }) => name),
        names,
      );
  });
});

test('other characters stay invalid in lock names, and / and : in log names', async (t) => {
  await inCluster(async ({ cluster }) => {
    const a = startNode(cluster, 'pi1').client;
    for (const name of ['', '../x', 'a@b', 'a,b', 'a=b', 'a b', 'a\\b', 'a/b\n', '/'.repeat(65)])
      for (const call of calls(a, name)) t.is(await reasonOf(call()), 'bad-name', `${name}: ${call}`);
    for (const log of ['a/b', 'a:b']) {
      t.is(await reasonOf(a.logs.create(log)), 'bad-name');
      t.is(await reasonOf(a.consumers.seek(log, 'c', 'end')), 'bad-name');
    }
  });
});
