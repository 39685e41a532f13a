// A node that Ansible manages keeps its backups with any combination of playbooks and package, and can return to one.
// 0.10.0 is the last release whose playbooks installed the backup timer themselves.

import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import test from 'ava';
import { extractRelease } from '#sim/cli/releases.ts';
import { RELEASES } from '#sim/release-list.ts';
import { packageFor } from '../support/build.ts';
import { Bed } from '../support/nodes/bed.ts';
import { Deployment, PLAYBOOKS } from '../support/nodes/deployment.ts';
import { buildRelease } from '../support/nodes/release-package.ts';
import { offerPackages } from '../support/nodes/repository.ts';
import { eventually } from '../support/processes.ts';

const FOLDER = '/mnt/my backups';

test.serial(
  'backups continue after upgrade.yml, site.yml and rollback.yml, and with an older bramble_version',
  async (t) => {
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
  },
);

for (const { version, commit } of RELEASES.filter(({ clusterVersion }) => clusterVersion >= 5)) {
  test.serial(`the playbooks of ${version} install, upgrade and remove today’s package`, async (t) => {
    t.timeout(30 * 60_000);
    // 0.9.0 needs the oldest Ansible and Debian, and has no virtual addresses.
    const isEarlier = version === '0.9.0';
    const bed = await Bed.open(t, isEarlier ? 'oldest' : undefined);
    const node = bed.node(1);
    const deployment = new Deployment(t, bed);
    await Promise.all([bed.start(node), deployment.package('99.0.0')]);
    deployment.usePlaybooks(join(extractRelease(commit), 'ansible'), { isEarlier });
    const vip = bed.node(43).address;
    if (!isEarlier) await offerPackages(bed, node, ['iputils-arping']);
    const variables = { bramble_version: '99.0.0', ...(!isEarlier && { bramble_vips: [{ address: vip }] }) };
    deployment.describe([node], { prometheus: false, variables });
    // The playbooks of 0.9.0 write no client settings on a node.
    const settings = `export BRAMBLE_SERVERS=${node.address} BRAMBLE_KEY_FILE=/etc/bramble/client.key; `;
    const run = (line: string): Promise<string> => bed.on(node, (isEarlier ? settings : '') + line);

    await deployment.succeed('site.yml');
    await run('bramble kv put greeting hello && systemctl start bramble-backup');
    t.regex(await run('ls /var/backups/bramble'), /^bramble-pi1-\w+\.backup$/m);
    if (!isEarlier) t.true((await run('ip address')).includes(` ${vip}/32 `));
    t.deepEqual((await deployment.succeed('site.yml')).changed, { pi1: 0 });

    await packageFor(deployment.packages, { version: '99.0.1' });
    await deployment.succeed('upgrade.yml', '-e', 'bramble_version=99.0.1');
    t.regex(await run('bramble status --json'), /"version":"99\.0\.1"/);
    t.is(await run('bramble kv get greeting'), 'hello\n');
    t.is(await run('systemctl --failed --plain --no-legend list-units "bramble*"'), '');
    await deployment.succeed('reset.yml', '-e', 'reset_confirmed=yes');
    t.is(await run('find /etc /usr/bin /var/lib -name "bramble*"'), '');
  });
}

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
