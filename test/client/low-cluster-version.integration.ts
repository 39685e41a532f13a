// Today's client meets a leader of the previous release whose cluster version is below the lowest that it supports.

import { join } from 'node:path';
import test from 'ava';
import { CLUSTER_VERSION_MIN } from '#core/base/cluster-version.ts';
import { connectTo, startServer, temporaryFolder } from '../support/processes.ts';
import { previousRelease } from '../support/releases.ts';

test('a refused write names the raise, and status, backup and the raise work', async (t) => {
  const { entry } = await previousRelease();
  const folder = temporaryFolder(t);
  const dataDir = join(folder, 'data');
  const environment = { BRAMBLE_CLUSTER_VERSION_MAX: String(CLUSTER_VERSION_MIN - 1) };
  const founder = await startServer(t, { entry, dataDir, environment });
  for (const command of ['kv put old 1', 'log create books', 'append books record'])
    t.is((await founder.run(command.split(' '), { entry })).code, 0, command);
  await founder.kill();

  const server = await startServer(t, { entry, dataDir });
  const client = await connectTo(t, server);
  const put = () => client.kv.put('new', '1', { keepLifetime: true });
  await t.throwsAsync(put, { message: /bramble cluster-version raise/ });
  for (const command of [['status'], ['backup', join(folder, 'backup')]]) {
    const { code, stderr } = await server.run(command);
    t.is(code, 0, stderr);
  }
  const raised = await server.run(['cluster-version', 'raise', '--json']);
  t.like(JSON.parse(String(raised.stdout)), { version: CLUSTER_VERSION_MIN });
  await t.notThrowsAsync(put);
});
