// The writes of a client that runs under other locks than their own, with and without cluster version 7.

import test from 'ava';
import { RECORD_BYTES_MAX } from '#core/base/limits.ts';
import type { Client, LockHandle } from '#core/index.ts';
import { OUTER_TOKENS_MAX } from '#core/wire/operation-codec.ts';
import { inCluster, reasonOf, startNode } from '../support/simulated.ts';

const STALE = 'token-not-current';
const tokenOf = ({ name, token }: LockHandle) => ({ lock: name, token });

/** Creates something of each kind, and returns the calls that change it. `lock` guards the log. */
async function changesOf(client: Client, lock: LockHandle): Promise<(() => Promise<unknown>)[]> {
  await client.logs.create('log', { guard: lock.name });
  await client.jobs.once('job', { everyMs: 60_000 }, () => {});
  await client.consumers.seek('log', 'reader', 'start');
  return [
    () => client.kv.put('plain', '1'),
    () => client.kv.put('fenced', '1', { lock }),
    () => client.kv.add('count', 1, { lock, idempotencyKey: 'add' }),
    () => client.append('log', 'one', { lock }),
    () => client.logs.create('new'),
    () => client.logs.delete('new', { lock }),
    () => client.jobs.delete('job'),
    () => client.consumers.delete('log', 'reader'),
    () => client.logs.create('bulk').then(() => client.appendAll('bulk', ['x'], { lock: 'bulk' })),
  ];
}

for (const version of [6, 7]) {
  test(`version ${version}: a stale outer token stops every write, and a current one none`, (t) =>
    inCluster(async ({ cluster, b }) => {
      const { client } = startNode(cluster, 'pi');
      const [lost, shared, own] = [
        await b.lock('lost'),
        await b.lock('shared', { shared: true }),
        await client.lock('own'),
      ];
      const changes = await changesOf(client, own);
      await lost.release();
      const state = async () => [
        (await b.kv.snapshot('')).revision,
        (await b.logs.list()).map(({ count }) => count),
      ];
      const before = await state();
      client.outerTokens.require([shared, lost].map(tokenOf));
      for (const change of changes)
        await t.throwsAsync(change, { message: /token \d+ is no longer a holder of lock "lost"/ });
      t.is(await reasonOf(client.appendAll('log', ['x'], { lock: 'bulk' })), STALE);
      t.deepEqual(await state(), before);
      t.true(own.held, 'the write’s own lock is not lost');
      client.outerTokens.require([shared, await b.lock('lost')].map(tokenOf));
      for (const change of changes) t.is(await reasonOf(change()), 'done', String(change));
    }, version));

  test(`version ${version}: concurrent writes keep their order, and appends get their times`, (t) =>
    inCluster(async ({ a, b }) => {
      await a.logs.create('log');
      const [outer, own] = [await b.lock('outer'), await a.lock('own')];
      a.outerTokens.require([tokenOf(outer)]);
      const appends = Array.from({ length: 20 }, (_, at) =>
        a.append('log', `${at}`, at % 2 ? { lock: own } : { token: tokenOf(outer) }),
      );
      t.deepEqual(
        (await Promise.all(appends)).map(({ offset }) => offset),
        appends.map((_, at) => at),
      );
      t.true((await a.read('log')).records.every(({ time }) => time instanceof Date));
    }, version));
}

test('the entry itself checks the token, so a write that was delayed is refused, and recorded as an incident', (t) =>
  inCluster(async ({ cluster, b, pause }) => {
    const node = startNode(cluster, 'pi');
    const outer = await b.lock('outer');
    node.client.outerTokens.require([tokenOf(outer)]);
    await node.client.kv.put('key', 'held');
    const reconnect = node.cutOff();
    const late = reasonOf(node.client.kv.put('key', 'late'));
    await pause(100);
    await outer.release({ durable: true });
    reconnect();
    t.is(await late, STALE);
    t.is((await b.kv.get('key'))?.value, 'held');
    const { client } = cluster.connect({ servers: [cluster.leader?.address as string] });
    t.like(await client.locks.incidents(), [{ type: 'write-refused', lock: 'outer' }]);
  }, 7));

test('a retry has its first result whatever its outer tokens, and a refusal does not use up the idempotency key', (t) =>
  inCluster(async ({ a, b }) => {
    const outer = await b.lock('outer');
    a.outerTokens.require([tokenOf(outer)]);
    const first = await a.kv.add('count', 1, { idempotencyKey: 'first' });
    await outer.release();
    for (const client of [a, b])
      t.deepEqual(await client.kv.add('count', 1, { idempotencyKey: 'first' }), first);
    t.is(await reasonOf(a.kv.add('count', 1, { idempotencyKey: 'second' })), STALE);
    await b.kv.add('count', 1, { idempotencyKey: 'second' });
    t.is((await b.kv.get('count'))?.value, '2');
  }, 7));

test('the largest record fits beside the most tokens, and one more token is refused', (t) =>
  inCluster(async ({ a }) => {
    const names = Array.from({ length: OUTER_TOKENS_MAX + 1 }, (_, at) => `${at}`.padEnd(64, 'x'));
    const tokens = (await Promise.all(names.map((name) => a.lock(name)))).map(tokenOf);
    t.throws(() => a.outerTokens.require(tokens), { message: /at most 16 may be nested/ });
    a.outerTokens.require(tokens.slice(1));
    await a.logs.create('log');
    t.like(await a.append('log', new Uint8Array(RECORD_BYTES_MAX)), { offset: 0 });
  }, 7));
