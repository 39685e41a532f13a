// Lock names with / and : in each stored format.

import { join } from 'node:path';
import test from 'ava';
import { RECORD_BYTES_MAX } from '#core/base/limits.ts';
import { type Client, connect } from '#core/index.ts';
import { Cluster } from '../support/cluster.ts';
import { bramble, freePort, startServer, temporaryFolder } from '../support/processes.ts';

const NAME = 'jobs/db:backup';

async function allHaveSnapshots(client: Client): Promise<boolean> {
  const { servers } = await client.status();
  return servers.every(({ status }) =>
    status?.metrics.some(({ name, value }) => name === 'snapshot_index' && value > 1),
  );
}

test('such a name survives a restart, a snapshot and a restore', async (t) => {
  const cluster = await Cluster.start(t, 3);
  const client = await cluster.connect();
  const environment = { ...cluster.environment, BRAMBLE_TIMEOUT: '60s' };
  const run = (...words: string[]) => bramble(t, words, { environment });
  const restart = async (members: typeof cluster.members): Promise<void> => {
    await Promise.all(members.map((member) => cluster.kill(member)));
    await Promise.all(members.map((member) => cluster.launch(member)));
    await cluster.leader(client);
  };
  await client.logs.create('guarded', { guard: NAME });
  const { lease, token } = await client.leases.acquire(NAME, { ttlMs: 600_000 });
  const fence = { token: { lock: NAME, token: token as number } };
  await restart(cluster.members);
  await client.append('guarded', 'after the WAL replay', fence);
  await client.logs.create('bulk');
  while (!(await allHaveSnapshots(client))) await client.append('bulk', new Uint8Array(RECORD_BYTES_MAX));
  await client.logs.delete('bulk');
  await restart(cluster.members);
  t.is((await client.leases.renew(lease)).token, token);
  const appended = await run(
    'append',
    'guarded',
    'after the snapshot',
    '--lock',
    NAME,
    '--token',
    `${token}`,
  );
  t.is(appended.code, 0, appended.stderr);
  t.like(await client.locks.list(), [{ lock: NAME }]);

  const folder = temporaryFolder(t);
  const [file, dataDir] = [join(folder, 'backup'), join(folder, 'data')];
  const listen = `127.0.0.1:${await freePort()}`;
  t.is((await run('backup', file)).code, 0);
  t.is((await run('restore', file, '--data', dataDir, '--listen', listen)).code, 0);
  await startServer(t, { dataDir, listen });
  await using restored = await connect({ servers: [listen], insecure: true, timeoutMs: 30_000 });
  t.like(await t.throwsAsync(restored.append('guarded', 'x', fence)), { reason: 'token-not-current' });
  const lock = await restored.lock(NAME, { ttlMs: 60_000 });
  t.like(await restored.append('guarded', 'after the restore', { lock }), { offset: 2 });
});
