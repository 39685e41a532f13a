// A search of a subnet needs more processor time than its timeout allows on a slow board. It must still find every server.

import { setPriority } from 'node:os';
import { join } from 'node:path';
import test from 'ava';
import { formatKeyFile } from '#core/wire/keys.ts';
import { writeFile } from '#host/installation/files.ts';
import { subnetHosts } from '#node-manager/setup/search.ts';
import { limited } from '../../support/cgroup.ts';
import { Cluster } from '../../support/cluster.ts';
import { freePort, temporaryFolder } from '../../support/processes.ts';

const SEARCH = `
  const { findServers, SEARCH_TIMEOUT_MS } = await import('${import.meta.resolve('#node-manager/setup/search.ts')}');
  const [key, ...addresses] = process.argv.slice(1);
  const found = await findServers(addresses, key, SEARCH_TIMEOUT_MS);
  console.log(found.map(({ status }) => status.node).join());`;

test('an eighth of a core finds the servers at the start, in the middle and at the end of a subnet', async (t) => {
  const key = formatKeyFile({ role: 'cluster', bytes: new Uint8Array(32).fill(7) });
  const keyFile = join(temporaryFolder(t), 'cluster.key');
  writeFile(keyFile, key, { mode: 0o600 });
  const cluster = await Cluster.start(t, 3, { keyFlags: ['--key-file', keyFile] });
  // The priority of their unit keeps other tests from delaying their responses.
  for (const { running } of cluster.members) setPriority(running!.pid, -10);
  const port = await freePort();
  const addresses = subnetHosts('127.0.9.1', 24).map((host) => `${host}:${port}`);
  for (const [index, address] of cluster.addresses.entries()) addresses[index * 126] = address;

  const board = limited(t, 'search', { cores: 0.125, bytes: 512_000_000 });
  const search = board.start(process.execPath, ['--input-type=module', '-e', SEARCH, key, ...addresses]);
  await search.ended;
  t.is(search.stdout, 'n1,n2,n3\n', search.stderr);
});
