// The data of a cluster at version 5, with real processes: after a stop of all nodes, and after a restore.

import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { CLUSTER_VERSION_MIN } from '#core/base/cluster-version.ts';
import { clusterVersions } from '#host/io/versions.ts';
import { Cluster } from '../support/cluster.ts';
import {
  bramble,
  connectTo,
  eventually,
  freePort,
  startServer,
  temporaryFolder,
} from '../support/processes.ts';
import { previousRelease } from '../support/releases.ts';

const previous = await previousRelease();
const AT_VERSION_5 = { entry: previous.entry, environment: { BRAMBLE_CLUSTER_VERSION_MAX: '5' } };

test('a cluster at version 5 is stopped as a whole, and serves again when two of three nodes start', async (t) => {
  const cluster = await Cluster.start(t, 3, { run: AT_VERSION_5 });
  const holder = await previous.connect({ servers: cluster.addresses, insecure: true, timeoutMs: 30_000 });
  t.teardown(() => holder.close());
  const lock = await holder.lock('books', { ttlMs: 120_000 });
  await holder.logs.create('ledger', { guard: 'books' });
  await holder.append('ledger', 'before', { lock });
  t.is(clusterVersions(await holder.status()).version, 5);
  t.deepEqual(await Promise.all(cluster.members.map((member) => cluster.stop(member))), [0, 0, 0]);

  cluster.run = {};
  await Promise.all(['n2', 'n3'].map((id) => cluster.launch(cluster.member(id))));
  const client = await cluster.connect();
  await client.kv.put('needs/version-6', 'x', { keepLifetime: true });
  await holder.append('ledger', 'after', { lock });
  t.deepEqual(
    (await client.read('ledger')).records.map(({ text }) => text),
    ['before', 'after'],
  );
  t.is(clusterVersions(await client.status()).version, CLUSTER_VERSION_MIN);

  await cluster.restart(client, cluster.member('n1'));
  const file = join(cluster.member('n1').dataDir, 'files', 'ledger');
  await eventually(() => existsSync(file) && readFileSync(file, 'utf8') === 'beforeafter', 'n1 catches up');
  await Promise.all([holder.close(), client.close()]);
});

test('a backup of version 5 is restored at the lowest version that serves', async (t) => {
  const old = await startServer(t, AT_VERSION_5);
  const folder = temporaryFolder(t);
  const [file, dataDir] = [join(folder, 'backup'), join(folder, 'data')];
  t.like(await old.run(['kv', 'put', 'colour', 'red']), { code: 0 });
  t.like(await old.run(['backup', file]), { code: 0 });
  const listen = `127.0.0.1:${await freePort()}`;
  t.like(await bramble(t, ['restore', file, '--data', dataDir, '--listen', listen]), { code: 0 });
  // The previous release does not raise version 5 by itself, so it shows what the restore wrote.
  const client = await connectTo(t, await startServer(t, { dataDir, listen, entry: previous.entry }));
  t.is((await client.kv.get('colour'))?.value, 'red');
  t.is(clusterVersions(await client.status()).version, CLUSTER_VERSION_MIN);
});

for (const value of ['5', 'five'])
  test(`a server refuses BRAMBLE_CLUSTER_VERSION_MAX=${value}`, async (t) => {
    const words = ['server', '--insecure', '--data', temporaryFolder(t), '--listen', '127.0.0.1:0'];
    const { code, stderr } = await bramble(t, words, { environment: { BRAMBLE_CLUSTER_VERSION_MAX: value } });
    t.is(code, 78);
    t.regex(stderr, /needs at least cluster version 6: unset the variable/);
  });
