import test from 'ava';
import { Cluster, type Member } from '../support/cluster.ts';

test('a new server can join even if it knows only one follower', async (t) => {
  const cluster = await Cluster.start(t, 2);
  const client = await cluster.connect();
  const leader = await cluster.leader(client);
  const [follower] = cluster.members.filter((member) => member !== leader);
  const joined = await cluster.join('n3', [follower?.address ?? '']);
  await client.members.add('n3', joined.address);
  await cluster.until(client, 'n3 votes', ({ members }) =>
    members.some(({ id, voter }) => id === 'n3' && voter),
  );
  const { members } = await client.status();
  t.deepEqual(
    members
      .map(({ id, voter, address }) => ({ id, voter, address }))
      .sort((a, b) => a.id.localeCompare(b.id)),
    cluster.members.map(({ id, address }) => ({ id, voter: true, address })),
  );
  // Without the follower, a write commits only if the new server stores it.
  await cluster.kill(follower as Member);
  await client.kv.put('after', 'joined');
  t.is((await client.kv.get('after'))?.value, 'joined');
});
