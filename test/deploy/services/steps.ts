// What an owner does to a cluster with services, in order. A title begins with the playbook that its step runs.

import assert from 'node:assert/strict';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parse } from 'yaml';
import { INVENTORY_LISTS } from '#service-manager/units/entry.ts';
import { startWebhook } from '../../support/nodes/receivers.ts';
import { eventually, type Teardown } from '../../support/processes.ts';
import type { DeclaredCluster } from './cluster.ts';

export const NEXT_VERSION = '99.0.0';
const UNCHANGED = { pi1: 0, pi2: 0, pi3: 0 };

export const STEPS: Readonly<
  Record<string, (cluster: DeclaredCluster, scope: Teardown) => Promise<unknown>>
> = {
  async 'site.yml sets everything up'(cluster) {
    const keys = join(cluster.deployment.folder, 'keys');
    mkdirSync(keys, { recursive: true, mode: 0o700 });
    writeFileSync(join(keys, 'tokens.limits.json'), JSON.stringify({ first: { ttl: '1m' } }));
    cluster.describe();
    await cluster.deployment.succeed('site.yml');
    await cluster.run('bramble log create jobs');
  },

  async 'site.yml changes nothing the second time'(cluster) {
    const before = await cluster.invocations();
    assert.deepEqual((await cluster.deployment.succeed('site.yml')).changed, UNCHANGED);
    assert.deepEqual(await cluster.invocations(), before);
    const { hosts } = parse(await cluster.run('bramble inventory')).all.children.bramble;
    const countsOf = (host: string) =>
      Object.values(INVENTORY_LISTS)
        .map((list) => hosts[host][list]?.length ?? 0)
        .join();
    assert.deepEqual(Object.keys(UNCHANGED).map(countsOf), ['2,0,1', '2,1,1', '2,1,1']);
  },

  async 'upgrade.yml refuses while saves fail, and then restarts every unit'(cluster) {
    const { bed, deployment, notes } = cluster;
    const upgrade = ['upgrade.yml', '-e', `bramble_version=${NEXT_VERSION}`] as const;
    const holder = (await cluster.settle())(notes);
    await bed.on(holder, 'truncate --size=200M /srv/notes/large');
    await eventually(
      async () => (await bed.ssh(holder, `sleep 1; test -e /run/bramble-vip/${notes}/unsaved`)).code === 0,
      'the saves fail',
    );
    const refused = await deployment.play(...upgrade);
    await bed.on(holder, 'rm /srv/notes/large');
    assert.notEqual(refused.code, 0);
    assert.match(refused.output, /cannot\s+save.*bramble_force_restart=true/s);
    assert.deepEqual(refused.changed, UNCHANGED);
    await cluster.settle();
    await deployment.succeed(...upgrade);
  },

  'rollback.yml restarts every unit': ({ deployment }) => deployment.succeed('rollback.yml'),

  async 'rotate-keys.yml restarts the units only when their key changes'(cluster) {
    for (const restarts of [false, true, false]) {
      const before = await cluster.invocations();
      await cluster.deployment.succeed('rotate-keys.yml');
      (restarts ? assert.notDeepEqual : assert.deepEqual).call(null, await cluster.invocations(), before);
    }
  },

  'reboot.yml waits for the services': ({ deployment }) => deployment.succeed('reboot.yml'),

  'faults.yml ends no service': ({ deployment }) =>
    deployment.succeed('faults.yml', '-e', 'bramble_chaos=8s'),

  async 'restore.yml brings the saves back'(cluster) {
    await cluster.run('bramble backup /var/tmp/all.backup');
    await cluster.deployment.succeed(
      'restore.yml',
      '-e',
      'restore_from=/var/tmp/all.backup restore_from_node=pi2 restore_confirmed=yes',
    );
  },

  async 'site.yml gives a replaced board what the dead one ran'(cluster) {
    const { bed, deployment, nodes } = cluster;
    deployment.disconnect();
    await bed.cutPower(nodes[0]);
    await bed.wipe(nodes[0]);
    await bed.start(nodes[0]);
    await cluster.prepare(nodes[0]);
    await deployment.succeed('site.yml');
  },

  async 'site.yml follows a move of the nodes and a service to new addresses'(cluster, scope) {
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
    // The next step needs the monitoring, which would slow the earlier ones down.
    cluster.webhook = await startWebhook(scope, bed.controller);
    cluster.describe();
    await deployment.succeed('site.yml');
  },

  async 'test-alert.yml reaches its receiver'({ deployment, webhook }) {
    await deployment.succeed('test-alert.yml');
    assert.match((await webhook!.messages()).join(), /BrambleTestAlert/);
  },

  async 'reset.yml leaves the folders, and nothing of the units'(cluster) {
    const holderOf = await cluster.settle();
    await cluster.deployment.succeed('reset.yml', '-e', 'reset_confirmed=yes');
    for (const [name, folder] of Object.entries({ [cluster.notes]: 'notes', box: 'box' }))
      assert.equal(
        await cluster.bed.on(holderOf(name), `cat /srv/${folder}/marks`),
        `${cluster.marks.join('\n')}\n`,
      );
    assert.deepEqual(await cluster.onAll("find /etc -name 'bramble*'"), ['', '', '']);
  },
};
