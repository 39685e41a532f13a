// Clusters of real server processes under load: servers are killed, stopped and wiped, and members are added and
// removed.

import test from 'ava';
import { type ClusterStatus, connect } from '#core/index.ts';
import { Cluster, type Member, startWorkload } from '../support/cluster.ts';
import { scale } from '../support/scale.ts';

test.serial('three servers: kill -9 of leaders under load neither loses nor duplicates writes', async (t) => {
  const cluster = await Cluster.start(t, 3);
  const client = await cluster.connect();
  await cluster.leader(client);
  const work = await startWorkload(cluster, 4);
  const gaps: number[] = [];
  for (let kill = 0; kill < scale(20); kill++) {
    await work.progress(10);
    work.slowestMs();
    const leader = await cluster.leader(client);
    await cluster.kill(leader);
    await work.progress(10);
    gaps.push(Math.round(work.slowestMs()));
    await cluster.restart(client, leader);
  }
  await work.stop();
  t.log(`${gaps.length} kills; slowest append around each, in ms: ${gaps.sort((a, b) => a - b).join(' ')}`);
  t.log(await cluster.verify(work.history, ['open', 'file_0']));
});

test.serial('three servers: a rolling restart by SIGTERM fails no request', async (t) => {
  const cluster = await Cluster.start(t, 3);
  const client = await cluster.connect();
  await cluster.leader(client);
  const work = await startWorkload(cluster, 4);
  for (const member of cluster.members) {
    await work.progress(10);
    await cluster.restart(client, member);
  }
  t.deepEqual(await work.stop(), []);
  t.log(await cluster.verify(work.history, ['open', 'file_0']));
});

test.serial(
  'members: a cluster grows from one server to three and five, and shrinks to three, under load',
  async (t) => {
    const cluster = await Cluster.start(t, 1);
    const client = await cluster.connect();
    const work = await startWorkload(cluster, 3);
    const [idle, waiter] = [await cluster.connect(), await cluster.connect()];
    const held = await client.lock('held-throughout', { ttlMs: 10_000 });
    const waiting = waiter.lock(held.name);
    const watching = (await cluster.connect()).kv.watch('last').next();
    for (const id of ['n2', 'n3', 'n4', 'n5']) {
      const { address } = await cluster.join(id);
      await client.members.add(id, address);
      // Clients learn of servers from those that they know.
      if (id === 'n3') await cluster.until(client, 'three vote', (status) => votersIn(status) === 3);
    }
    await cluster.until(client, 'five vote', (status) => votersIn(status) === 5);
    // The clients were given only the first server. It is removed too, even if it leads.
    const gone = [cluster.member('n1'), cluster.member('n4')];
    const watcher = await cluster.connect();
    for (const member of gone) {
      await client.members.remove(member.id);
      await cluster.until(watcher, `${member.id} is gone`, ({ members }) =>
        members.every(({ id }) => id !== member.id),
      );
    }
    for (const member of gone) await cluster.kill(member);
    await work.progress(20);
    await idle.kv.put('last', 'change');
    t.is((await watching).value?.value, 'change');
    t.true(held.held);
    await held.release();
    t.true((await waiting).held);
    const { address } = cluster.member('n1');
    await using late = await connect({ servers: [address], insecure: true, timeoutMs: 2_000 });
    await t.throwsAsync(late.lock('files'), { name: 'UnreachableError', message: new RegExp(address) });
    t.deepEqual(await work.stop(), [], 'no request failed');
    t.log(await cluster.verify(work.history, ['open', 'file_0']));
  },
);

test.serial('members: a wiped server rejoins with a new storage id, under load', async (t) => {
  const cluster = await Cluster.start(t, 3);
  const client = await cluster.connect();
  const work = await startWorkload(cluster, 3);
  const leader = await cluster.leader(client);
  const victim = cluster.members.find((member) => member !== leader) as Member;
  await cluster.kill(victim);
  cluster.wipe(victim);
  await cluster.launch(victim);
  await cluster.until(client, `${victim.id} votes again`, ({ members }) =>
    members.some((one) => one.id === victim.id && one.voter && one.reachable && one.durableIndex > 0),
  );
  t.deepEqual(await work.stop(), [], 'no request failed');
  t.log(await cluster.verify(work.history, ['open', 'file_0']));
});

function votersIn({ members }: ClusterStatus): number {
  return members.filter((one) => one.voter && one.reachable).length;
}
