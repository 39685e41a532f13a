// The worst days of a cluster: a dead board, data that must go back to a backup, the loss of all nodes, and the end.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { stringify } from 'yaml';
import { CREATE_CONTAINER, type DeclaredCluster, entries } from './cluster.ts';
import { journey } from './journey.ts';

const { step, checkFailover } = journey();

/** Writes the owner's tasks, which create the container and a file from beside them. Returns the variable that names them. */
function household({ deployment }: DeclaredCluster): object {
  const tasks = [
    { 'ansible.builtin.copy': { src: 'motto', dest: '/etc/motto', mode: '0644' } },
    {
      'ansible.builtin.shell': {
        cmd: `docker container inspect box && exit\n${CREATE_CONTAINER}`,
        chdir: '/root',
      },
      when: "inventory_hostname != 'pi1'",
    },
  ];
  writeFileSync(join(deployment.folder, 'motto'), 'home again\n');
  writeFileSync(join(deployment.folder, 'household.yml'), stringify(tasks));
  return { bramble_tasks: 'household.yml' };
}

step('site.yml replaces a card while the services run, and lists what it lacks', async (t, cluster) => {
  const { deployment, nodes } = cluster;
  await cluster.reflash([nodes[1]]);
  const others = async () => (await cluster.invocations()).toSpliced(1, 1);
  const before = await others();
  const { output } = await deployment.succeed('site.yml');
  t.regex(output, /Warning: pi2: .*Cannot set up box[\s\S]*Everything else is set up.*\n.*site\.yml/);
  t.is(await cluster.run("systemctl is-active 'bramble-*@*'"), 'active\n'.repeat(3));
  cluster.describe(household(cluster));
  t.notRegex((await deployment.succeed('site.yml')).output, /Everything else is set up/);
  await cluster.checkFolders(await cluster.settle());
  t.deepEqual(await others(), before);
  t.deepEqual(await cluster.onAll('ls /etc/bramble/incomplete 2>/dev/null; true'), ['', '', '']);
});

step(
  'restore.yml alone rebuilds three blank cards with their services, files and monitoring',
  async (t, cluster) => {
    const { deployment } = cluster;
    const backup = join(deployment.folder, 'last.backup');
    await cluster.run('bramble kv put greeting survivor && bramble backup /var/tmp/last.backup');
    writeFileSync(backup, Buffer.from(await cluster.run('base64 /var/tmp/last.backup'), 'base64'));
    await cluster.reflash(cluster.nodes);
    const { work } = entries('', '');
    const lost = { name: 'lost', log: 'jobs', command: '/opt/lost' };
    cluster.alerts = {};
    cluster.describe({ ...household(cluster), bramble_workers: [lost, ...work] });
    const { output } = await deployment.succeed('restore.yml', '-e', `restore_from=${backup}`);
    for (const { name } of cluster.nodes)
      t.regex(output, new RegExp(`Warning: ${name}: .*Cannot set up lost`));
    t.is(`${(await deployment.start(['kv', 'get', 'greeting']).ended).stdout}`.trim(), 'survivor');
    await cluster.checkFolders(await cluster.settle());
    t.deepEqual(await cluster.onAll('cat /etc/motto'), Array(3).fill('home again\n'));
    t.is(await cluster.bed.on(cluster.nodes[0], 'systemctl is-active prometheus'), 'active\n');
    cluster.describe(household(cluster));
  },
);

step('restore.yml replaces data only when confirmed, and only with a whole backup', async (t, cluster) => {
  const { deployment } = cluster;
  const from = (name: string) => ['-e', `restore_from=/var/tmp/${name}.backup restore_from_node=pi2`];
  const confirmed = ['-e', 'restore_confirmed=yes'];
  await cluster.run(
    `set -e; cd /var/tmp; bramble kv put greeting saved; bramble backup whole.backup
    head -c -10 whole.backup >torn.backup; bramble kv put greeting later`,
  );
  const unconfirmed = await deployment.play('restore.yml', ...from('whole'));
  t.not(unconfirmed.code, 0);
  t.regex(unconfirmed.output, /Nothing\s+was\s+changed/);
  const torn = await deployment.play('restore.yml', ...from('torn'), ...confirmed);
  t.not(torn.code, 0);
  t.regex(torn.output, /data\s+is\s+unchanged/);
  t.is(await cluster.run('bramble kv get greeting'), 'later\n');

  await deployment.succeed('restore.yml', ...from('whole'), ...confirmed);
  t.is(await cluster.run('bramble kv get greeting'), 'saved\n');
  for (const kept of await cluster.onAll('ls /var/lib/bramble-before-restore/*')) t.regex(kept, /^wal$/m);
});

checkFailover();

step(
  'reset.yml needs a confirmation, and leaves the folders but nothing of the units',
  async (t, cluster) => {
    t.regex((await cluster.deployment.play('reset.yml')).output, /Nothing\s+was\s+changed/);
    const holderOf = await cluster.settle();
    await cluster.deployment.succeed('reset.yml', '-e', 'reset_confirmed=yes');
    await cluster.checkFolders(holderOf);
    t.deepEqual(await cluster.onAll("find /etc -name 'bramble*'; pgrep -l bramble; true"), ['', '', '']);
  },
);
