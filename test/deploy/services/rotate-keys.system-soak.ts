// Maintenance of a running cluster. The keys come last, because a restart would repair a unit that still has an old one.

import { copyFileSync } from 'node:fs';
import { join } from 'node:path';
import { connect } from '#core/index.ts';
import { WAIT_TIMEOUT_MS } from '../../support/processes.ts';
import { journey } from './journey.ts';

const { step, checkFailover } = journey();

step(
  'reboot.yml reboots every node and waits for the services, while a job keeps its lock',
  async (t, cluster) => {
    const { servers, clientKey: keyFile } = cluster.deployment;
    const boots = () => cluster.onAll('cat /proc/sys/kernel/random/boot_id');
    const before = await boots();
    const client = await connect({ servers, keyFile, timeoutMs: WAIT_TIMEOUT_MS });
    t.teardown(() => client.close());
    await client.logs.create('job');
    const lock = await client.lock('job');
    const { output } = await cluster.deployment.succeed('reboot.yml');
    t.is(new Set([...before, ...(await boots())]).size, 6);
    t.regex(output, /Transfer the leadership.*\n(FAILED - RETRYING.*\n)*changed/);
    t.false(lock.signal.aborted);
    await client.append('job', 'still the holder\n', { lock });
    await cluster.checkFolders(await cluster.settle());
  },
);

step('site.yml follows a move of the nodes and a service to new addresses', async (_, cluster) => {
  const { bed, deployment } = cluster;
  const moved = (index: number) => ({ ...bed.node(index), address: bed.node(index + 10).address });
  const nodes = [moved(1), moved(2), moved(3)] as const;
  deployment.disconnect();
  for (const [at, old] of cluster.nodes.entries()) {
    // With the same prefix length, the new address would be secondary, and would be deleted with the old one.
    await bed.on(old, `ip address add ${nodes[at]!.address}/25 dev eth0`);
    await bed.on(nodes[at]!, `ip address delete ${old.address}/24 dev eth0`);
  }
  cluster.nodes = nodes;
  await Promise.all(nodes.map((node) => bed.on(node, `bramble init --listen ${node.address}`, 300_000)));
  await cluster.settle();
  cluster.notes = bed.node(74).address;
  cluster.describe();
  await deployment.succeed('site.yml');
  await cluster.checkFolders(await cluster.settle());
});

step(
  'rotate-keys.yml restarts the units only for their new key, and revokes the old one last',
  async (t, cluster) => {
    const { deployment } = cluster;
    const oldKey = join(deployment.folder, 'old.key');
    copyFileSync(deployment.clientKey, oldKey);
    const works = async (keyFile: string): Promise<boolean> => {
      const environment = { BRAMBLE_KEY_FILE: keyFile };
      return (await deployment.start(['kv', 'put', 'key', 'works'], { environment }).ended).code === 0;
    };
    for (const run of [1, 2, 3]) {
      const before = await cluster.invocations();
      await deployment.succeed('rotate-keys.yml');
      if (run === 2) t.notDeepEqual(await cluster.invocations(), before);
      else t.deepEqual(await cluster.invocations(), before, `run ${run}`);
      t.true(await works(deployment.clientKey), `the controller's key after run ${run}`);
      t.is(await works(oldKey), run < 3, `the old key after run ${run}`);
    }
  },
);

checkFailover();
