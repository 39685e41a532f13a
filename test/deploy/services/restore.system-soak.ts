// The worst days of a cluster: a dead board, data that must go back to a backup, the loss of all nodes, and the end.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { journey } from './journey.ts';

const { step, checkFailover } = journey();

step('site.yml gives a replaced board what the dead one ran', async (_, cluster) => {
  await cluster.reflash([cluster.nodes[0]]);
  await cluster.deployment.succeed('site.yml');
  await cluster.checkFolders(await cluster.settle());
});

step(
  'restore.yml rebuilds three reflashed nodes, and the services get their files back',
  async (t, cluster) => {
    const { deployment } = cluster;
    const backup = join(deployment.folder, 'last.backup');
    await cluster.run('bramble kv put greeting survivor && bramble backup /var/tmp/last.backup');
    writeFileSync(backup, Buffer.from(await cluster.run('base64 /var/tmp/last.backup'), 'base64'));
    await cluster.reflash(cluster.nodes);
    await deployment.succeed('restore.yml', '-e', `restore_from=${backup}`);
    t.is(`${(await deployment.start(['kv', 'get', 'greeting']).ended).stdout}`.trim(), 'survivor');
    await cluster.checkFolders(await cluster.settle());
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
