// Maintenance of a running cluster. The keys come last, because a restart would repair a unit that still has an old one.

import { execFileSync } from 'node:child_process';
import { copyFileSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { connect } from '#core/index.ts';
import { HolderView } from '#service-manager/control/holder-view.ts';
import { lockOfAddress } from '#service-manager/records/names.ts';
import { WAIT_TIMEOUT_MS } from '../../support/processes.ts';
import { journey } from './journey.ts';

const { step, checkFailover } = journey();

step(
  'reboot.yml reboots every node and moves each service once, while a job keeps its lock',
  async (t, cluster) => {
    const { servers, clientKey: keyFile } = cluster.deployment;
    const boots = () => cluster.onAll('cat /proc/sys/kernel/random/boot_id');
    const before = await boots();
    const client = await connect({ servers, keyFile, timeoutMs: WAIT_TIMEOUT_MS });
    t.teardown(() => client.close());
    await client.logs.create('job');
    const lock = await client.lock('job');
    // The followers stop first, and only the one that holds nothing may begin.
    const holderOf = await cluster.settle();
    const addresses = [cluster.notes, cluster.bed.node(43).address];
    for (const name of [...addresses, 'box'])
      if (holderOf(name).name !== 'pi2') await cluster.run(`bramble move ${name} pi2`);
    await cluster.settle();
    await cluster.run('bramble transfer-leader pi1');
    const locks = [...addresses.map(lockOfAddress), 'box'];
    const holders = locks.map(() => new Map<number, string | undefined>());
    // In a move, a standby ahead of the target also gets the lock, but passes it on without starting the service.
    const watch = async (): Promise<void> => {
      for (const [at, name] of locks.entries()) {
        const { holder, record } = await new HolderView(client, name).until(() => true);
        if (holder && record?.state === 'holding') holders[at]!.set(holder.token, holder.address);
      }
    };
    await watch();
    const timer = setInterval(() => void watch().catch(() => {}), 500);
    const { output } = await cluster.deployment.succeed('reboot.yml').finally(() => clearInterval(timer));
    await watch();
    t.deepEqual(
      holders.map(({ size }) => size),
      [2, 2, 2],
      [
        ...holders.map((each) => [...each.values()].join(', then ')),
        ...(output.match(/^(?:ok|changed): .*\(item=pi\d\)$/gm) ?? []),
      ].join('\n'),
    );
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

/** Prints the statuses with which the node's gateway and agent respond to these tokens. The nodes have no curl. */
const useTokens = (address: string, api: string, agent: string): string => `python3 -c '
import http.client
for at, method, path, token in ("127.0.0.1:7780", "PUT", "/v1/kv/a", "${api}"), ("${address}:7710", "DELETE", "/api/faults", "${agent}"):
    server = http.client.HTTPConnection(at)
    server.request(method, path, headers={"Authorization": "Bearer " + token})
    print(server.getresponse().status)'`;

step(
  'rotate-keys.yml for a lost card restarts the units only for their new key, and revokes every old secret last',
  async (t, cluster) => {
    const { bed, deployment, nodes } = cluster;
    const read = (name: string): string => readFileSync(join(deployment.keys, name), 'utf8').trim();
    const authorize = (line: string) => cluster.run(`echo '${line}' >>~pi/.ssh/authorized_keys`);
    const copies = {
      bramble_backup: "{{ inventory_hostname == 'pi1' }}",
      bramble_backup_copy_to: `pi@${nodes[1].address}:copies`,
    };
    cluster.describe(copies);
    execFileSync('ssh-keygen', [
      '-q',
      '-t',
      'ed25519',
      '-N',
      '',
      '-f',
      join(deployment.keys, 'backup-ssh.key'),
    ]);
    const oldSshKey = read('backup-ssh.key.pub');
    await authorize(oldSshKey);
    const oldKey = join(deployment.folder, 'old.key');
    copyFileSync(deployment.clientKey, oldKey);
    const works = async (keyFile: string): Promise<boolean> => {
      const environment = { BRAMBLE_KEY_FILE: keyFile };
      return (await deployment.start(['kv', 'put', 'key', 'works'], { environment }).ended).code === 0;
    };
    const tokens = (): [string, string] => [JSON.parse(read('tokens.json')).first.token, read('agent.token')];
    const statuses = async (given: [string, string]): Promise<string> =>
      (await Promise.all(nodes.map((node) => bed.on(node, useTokens(node.address, ...given))))).join('');
    const oldTokens = tokens();
    let newLine = '';
    for (const run of [1, 2, 3]) {
      const before = await cluster.invocations();
      if (run === 3) await authorize(newLine);
      const { output } = await deployment.succeed('rotate-keys.yml', '-e', `rotate_lost_card=${run === 1}`);
      if (run === 2) t.notDeepEqual(await cluster.invocations(), before);
      else t.deepEqual(await cluster.invocations(), before, `run ${run}`);
      t.true(await works(deployment.clientKey), `the controller's key after run ${run}`);
      t.is(await works(oldKey), run < 3, `the old key after run ${run}`);
      t.regex(await statuses(tokens()), /^(20\d\n){6}$/, `the new tokens after run ${run}`);
      t.regex(
        await statuses(oldTokens),
        run < 3 ? /^(20\d\n){6}$/ : /^(401\n){6}$/,
        `the old tokens after run ${run}`,
      );
      t.is(read('backup-ssh.key.pub') === oldSshKey, run < 3, `the old SSH key after run ${run}`);
      await bed.on(nodes[0], 'cd /var/lib/bramble-backup && test -e remote && ! test -e remote.failed');
      t.regex(output, run < 3 ? /Add this line to/ : /The new SSH key has copied a backup/);
      if (run !== 1) continue;
      t.regex(output, /Wi-Fi password/);
      newLine = `restrict,command="internal-sftp" ${read('backup-ssh.next.key.pub')}`;
      t.true(output.includes(newLine), 'the line can be copied');
    }
  },
);

checkFailover();
