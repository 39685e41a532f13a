import test from 'ava';
import type { Client } from '#core/index.ts';
import { inCluster, reasonOf, startNode } from '../../support/simulated.ts';

/** Collects what an observer reports: a leader's value, 'none' or 'unknown'. */
function observe(client: Client, name: string): (string | null)[] {
  const seen: (string | null)[] = [];
  void (async () => {
    for await (const state of client.elections.observe(name))
      seen.push(state.type === 'leader' ? state.leader.value : state.type);
  })();
  return seen;
}

test('an observer follows campaigns, new values and resignations of its own election', async (t) => {
  await inCluster(async ({ a, b, pause }) => {
    const seen = observe(b, 'db');
    await a.elections.campaign('db2', 'other');
    await pause(100);
    const first = await a.elections.campaign('db', 'pi1');
    t.is(await reasonOf(b.elections.campaign('db', 'pi2', { try: true })), 'lock-is-held');
    t.deepEqual(await b.elections.leader('db'), { name: 'db', value: 'pi1', token: first.token });
    await first.proclaim('pi1:5432');
    t.deepEqual(
      (await b.elections.list()).map(({ value }) => value),
      ['pi1:5432', 'other'],
    );
    await pause(10_000);
    await first.resign();
    await pause(100);
    t.is(await b.elections.leader('db'), null);
    t.deepEqual(seen, ['none', 'pi1', 'pi1:5432', 'none']);
  });
});

test('a dead leader is reported for at most its TTL, or twice that across a failover', async (t) => {
  await inCluster(async ({ cluster, a, pause }) => {
    const seen = observe(a, 'db');
    for (const hasFailover of [false, true]) {
      const node = startNode(cluster, `pi-${hasFailover}`);
      await node.client.elections.campaign('db', 'pi', { ttlMs: 3_000 });
      await pause(1_000);
      t.is(seen.at(-1), 'pi');
      node.kill();
      await pause(1_500);
      if (hasFailover) cluster.leader?.kill();
      await pause(hasFailover ? 4_500 : 1_500);
      t.is(seen.at(-1), 'none');
    }
  });
});

test('a paused leader is replaced, and can no longer proclaim', async (t) => {
  await inCluster(async ({ cluster, a }) => {
    const node = startNode(cluster, 'pi1');
    const first = await node.client.elections.campaign('db', 'pi1');
    const resume = node.pause();
    await a.elections.campaign('db', 'pi2');
    resume();
    await t.throwsAsync(first.proclaim('pi1'), { name: 'LockLostError' });
    t.true(first.signal.aborted);
    t.is((await a.elections.leader('db'))?.value, 'pi2');
  });
});

test('an observer that is partitioned reports unknown within its timeout, and recovers', async (t) => {
  await inCluster(async ({ cluster, a, pause }) => {
    await a.elections.campaign('db', 'pi1');
    const node = startNode(cluster, 'observer');
    const seen = observe(node.client, 'db');
    await pause(1_000);
    const heal = node.cutOff();
    await pause(2_000);
    t.deepEqual(seen, ['pi1', 'unknown']);
    await pause(30_000);
    heal();
    await pause(5_000);
    t.deepEqual(seen, ['pi1', 'unknown', 'pi1']);
  });
});

test('a client that takes only the lock is a leader without a value, until its lease expires', async (t) => {
  await inCluster(async ({ cluster, a, b, pause }) => {
    for (let index = 0; index < 20; index++) await a.lock(`da${index}`);
    const node = startNode(cluster, 'pi1');
    const { token } = await node.client.lock('db');
    const seen = observe(b, 'db');
    t.deepEqual(await b.elections.leader('db'), { name: 'db', value: null, token });
    await pause(1_000);
    t.deepEqual(seen, [null]);
    node.kill();
    await pause(2_600);
    t.is(seen.at(-1), 'none');
    t.is(await b.elections.leader('db'), null);
  });
});
