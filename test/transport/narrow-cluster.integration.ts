// A whole cluster and its clients on a network that starts to drop packets above 576 bytes, in simulated time.

import test from 'ava';
import { BASE_DATAGRAM_BYTES } from '#core/transport/black-hole.ts';
import { Cluster, simulated } from '../support/simulated.ts';

const SIZES = [1, 440, 470, 600, 1_160, 1_300, 20_000];

function narrowWhileWorking(seed: number, loss: number) {
  const cluster = Cluster.formed(seed, { latencyMs: [2, 4], syncMs: [1, 2], snapshotAfterEntries: 50 });
  const { network } = cluster;
  const errors: unknown[] = [];
  let isStopping = false;
  let rounds = 0;
  const clients = [0, 1].map((number) =>
    cluster.client(async (client) => {
      const key = `key-${number}`;
      try {
        for (; !isStopping; rounds++) {
          for (const size of SIZES) {
            await client.kv.put(key, 'x'.repeat(size));
            if ((await client.kv.get(key))?.value.length !== size)
              errors.push(`wrong value of ${size} bytes`);
          }
          // These small requests share datagrams.
          await Promise.all(
            Array.from({ length: 12 }, (_, at) => client.kv.put(`${key}/${at}`, 'y'.repeat(80))),
          );
        }
      } catch (error) {
        errors.push(error);
      }
    }),
  );
  cluster.pass(() => rounds >= 2);
  const behind = cluster.followers[0]?.node as string;
  network.datagramBytesMax = BASE_DATAGRAM_BYTES;
  network.conditions = { ...network.conditions, loss };
  const { term } = cluster;
  // One follower misses enough entries to need a snapshot over the narrow path.
  const heal = network.block(cluster.servers, [behind]);
  cluster.pass(() => rounds >= 8 || errors.length > 0);
  heal();
  isStopping = true;
  cluster.pass(() => clients.every(({ isDone }) => isDone));
  const commits = () => new Set(cluster.servers.map(({ server }) => server?.inside.raft.commitIndex)).size;
  cluster.pass(() => commits() === 1, 20_000);
  return { errors, commits: commits(), elections: cluster.term - term };
}

for (const loss of [0, 0.05]) {
  test(`no request fails and a follower catches up when all paths shrink, at ${loss * 100} % loss`, async (t) => {
    const result = await simulated(() => narrowWhileWorking(1, loss));
    t.deepEqual(result, { errors: [], commits: 1, elections: 0 });
  });
}
