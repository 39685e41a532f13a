import test from 'ava';
import { inCluster, reasonOf } from '../../support/simulated.ts';

const VALUE = 'v'.repeat(60_000);

test('Compactor: deleting a key whose history has filled the disks frees the space, and a connected watcher sees no gap', async (t) => {
  const result = await inCluster(async ({ cluster, a, b, pause }) => {
    await a.kv.put('k', '');
    for (const { disk } of cluster.servers) disk.capacityBytes = disk.usedBytes + 2_000_000;
    await pause(1_000);
    let gaps = 0;
    const watching = (async () => {
      for await (const { value } of b.kv.watch('', { onGap: () => void gaps++ })) if (value === null) return;
    })();
    while ((await reasonOf(a.kv.put('k', VALUE))) === 'done');
    await a.kv.delete('k');
    await watching;
    await pause(15_000);
    const history = cluster.servers.map(({ server }) => server?.inside.machine.kv.changesBytes);
    return { gaps, history, put: await reasonOf(a.kv.put('k', VALUE)) };
  });
  t.deepEqual(result, { gaps: 0, history: [0, 0, 0], put: 'done' });
});

test('Compactor: keeps the history while the disks have free space', async (t) => {
  const bytes = await inCluster(async ({ cluster, a, pause }) => {
    await a.kv.put('k', VALUE);
    await a.kv.delete('k');
    await pause(5_000);
    return cluster.leader?.server?.inside.machine.kv.changesBytes;
  });
  t.is(bytes, VALUE.length);
});
