// A node that Ansible manages keeps its backups through an upgrade and a rollback, and can return to one.

import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import test from 'ava';
import { PREVIOUS_RELEASE } from '#sim/release-list.ts';
import { packageFor } from '../support/build.ts';
import { Bed } from '../support/nodes/bed.ts';
import { Deployment, PLAYBOOKS } from '../support/nodes/deployment.ts';
import { buildRelease } from '../support/nodes/release-package.ts';
import { eventually } from '../support/processes.ts';

const FOLDER = '/mnt/my backups';

test.serial(
  'backups continue after upgrade.yml, site.yml and rollback.yml, and with the previous bramble_version',
  async (t) => {
    t.timeout(30 * 60_000);
    const checkout = await buildRelease(PREVIOUS_RELEASE.commit);
    const older = [
      '-e',
      `bramble_packages=${join(checkout, 'dist')}`,
      '-e',
      `bramble_version=${PREVIOUS_RELEASE.version}`,
    ];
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
    const backsUp = async (): Promise<void> => {
      const timer = await run('systemctl show bramble-backup.timer');
      for (const line of ['ActiveState=active', 'UnitFileState=enabled', 'FragmentPath=/usr/lib/'])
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
    await backsUp();
    await deployment.succeed('site.yml');
    await backsUp();
    await deployment.succeed('rollback.yml');
    await backsUp();
    t.deepEqual((await deployment.succeed('site.yml', ...older)).changed, { pi1: 0 });

    await deployment.succeed('site.yml', ...older, '-e', 'bramble_backup=false');
    t.is(await run('find /etc -name "bramble-backup*" -o -path "/etc/bramble/backup*"'), '');
    await deployment.succeed('site.yml', ...older);
    await backsUp();
    await deployment.succeed('upgrade.yml');
    await backsUp();
  },
);

test.serial(
  'restore.yml names a member that has left the inventory, and the agent reports its return',
  async (t) => {
    t.timeout(30 * 60_000);
    const bed = await Bed.open(t);
    const [pi1, pi2] = [bed.node(1), bed.node(2)];
    const deployment = new Deployment(t, bed);
    const deb = await packageFor(deployment.packages);
    for (const node of [pi1, pi2]) {
      await bed.start(node);
      execFileSync('scp', ['-q', ...bed.sshOptions, deb, `pi@${node.address}:bramble.deb`]);
      await bed.on(node, 'dpkg --install ~pi/bramble.deb');
    }
    const invitation = await bed.on(pi1, 'bramble init >/dev/null && bramble invite');
    await bed.on(pi2, `echo ${invitation.trim()} | bramble join`);
    await bed.on(pi1, 'bramble backup /srv/last.backup');
    await bed.cutPower(pi2);

    deployment.describe([pi1], { prometheus: false });
    const options = 'restore_from=/srv/last.backup restore_from_node=pi1 restore_confirmed=yes';
    const { output } = await deployment.succeed('restore.yml', '-e', options);
    t.regex(output.replace(/\s+/g, ' '), new RegExp(`old data: pi2 \\(${pi2.address}:7700\\)\\. One`));
    await bed.start(pi2);
    await eventually(
      async () => /two clusters: the old one.* on pi2 /.test((await bed.ssh(pi1, 'bramble status')).stdout),
      'status reports the former member',
    );
  },
);
