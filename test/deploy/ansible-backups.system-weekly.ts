// A node that Ansible manages keeps its backups with any combination of playbooks and package. 0.10.0 is the last release
// whose playbooks installed the backup timer themselves.

import { join } from 'node:path';
import test from 'ava';
import { Bed } from '../support/nodes/bed.ts';
import { Deployment, PLAYBOOKS } from '../support/nodes/deployment.ts';
import { buildRelease } from '../support/nodes/release-package.ts';

const FOLDER = '/mnt/my backups';

test('backups continue after upgrade.yml, site.yml and rollback.yml, and with an older bramble_version', async (t) => {
  t.timeout(30 * 60_000);
  const checkout = await buildRelease('ba92ad20');
  const older = ['-e', `bramble_packages=${join(checkout, 'dist')}`, '-e', 'bramble_version=0.10.0'];
  const bed = await Bed.open(t);
  const node = bed.node(1);
  const deployment = new Deployment(t, bed);
  await Promise.all([bed.start(node), deployment.package('99.0.0')]);
  const variables = {
    bramble_version: '99.0.0',
    bramble_backup_folder: FOLDER,
    bramble_backup_schedule: '05:17',
    bramble_backup_metrics_folder: '/srv/my metrics',
  };
  deployment.describe([node], { prometheus: false, variables });
  const run = (line: string): Promise<string> => bed.on(node, line);
  await run('mkdir "/srv/my metrics"');
  const backsUpWith = async (units: '/etc' | '/usr/lib'): Promise<void> => {
    const timer = await run('systemctl show bramble-backup.timer');
    for (const line of ['ActiveState=active', 'UnitFileState=enabled', `FragmentPath=${units}/`])
      t.true(timer.includes(`\n${line}`), line);
    t.deepEqual(timer.match(/OnCalendar=\S+ \S+/g), ['OnCalendar=*-*-* 05:17:00']);
    t.is(await run('find /etc/systemd -name "bramble*" -xtype l'), '');
    await run(`rm -f "${FOLDER}"/* "/srv/my metrics"/*; systemctl start bramble-backup`);
    t.regex(await run(`ls "${FOLDER}"`), /^bramble-pi1-\d{8}T\d{6}Z\.backup\n$/);
    t.regex(await run('cat "/srv/my metrics/bramble-backup.prom"'), /"local"\} \d{10}$/m);
  };

  deployment.usePlaybooks(join(checkout, 'ansible'));
  await deployment.succeed('site.yml', ...older);
  deployment.usePlaybooks(PLAYBOOKS);
  await deployment.succeed('upgrade.yml');
  await backsUpWith('/etc');
  await deployment.succeed('site.yml');
  await backsUpWith('/usr/lib');
  await deployment.succeed('rollback.yml');
  await backsUpWith('/etc');
  t.deepEqual((await deployment.succeed('site.yml', ...older)).changed, { pi1: 0 });

  await deployment.succeed('site.yml', ...older, '-e', 'bramble_backup=false');
  t.is(await run('find /etc -name "bramble-backup*" -o -path "/etc/bramble/backup*"'), '');
  await deployment.succeed('site.yml', ...older);
  await backsUpWith('/etc');
  await deployment.succeed('upgrade.yml');
  await backsUpWith('/usr/lib');
});
