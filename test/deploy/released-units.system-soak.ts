// `enable`, `set` and `auto-backup` beside the previous release, on a node with a real systemd.

import { execFileSync } from 'node:child_process';
import { globSync } from 'node:fs';
import { basename, join } from 'node:path';
import test from 'ava';
import { PREVIOUS_RELEASE } from '#sim/release-list.ts';
import { ROOT } from '../../deploy/build/places.ts';
import { packageFor } from '../support/build.ts';
import { Bed } from '../support/nodes/bed.ts';
import { cachedImage, nodeImage } from '../support/nodes/image.ts';
import { buildRelease } from '../support/nodes/release-package.ts';
import { eventually, Scope, temporaryFolder } from '../support/processes.ts';

test(`the same commands set up the same units as ${PREVIOUS_RELEASE.version}, and each build runs the other's`, async (t) => {
  t.timeout(20 * 60_000);
  const scope = new Scope();
  t.teardown(scope.close);
  const bed = await Bed.open(scope);
  const [node, { address }] = [bed.node(1), bed.node(43)];
  const image = await nodeImage();
  const script = join(ROOT, 'test/support/nodes/packages.sh');
  const tools = await cachedImage(`${basename(image)}+iputils-arping`, script, image, 'iputils-arping');
  const packages = {
    arping: globSync(`${tools}/*.deb`),
    released: globSync(join(await buildRelease(PREVIOUS_RELEASE.commit), 'dist/*.deb')),
    current: [await packageFor(temporaryFolder(scope))],
  };
  await bed.start(node);
  const run = (line: string): Promise<string> => bed.on(node, line);
  for (const [name, files] of Object.entries(packages)) {
    await run(`install --directory --owner pi ~pi/${name}`);
    execFileSync('scp', ['-q', ...bed.sshOptions, ...files, `pi@${node.address}:${name}`]);
  }
  const unit = `bramble-vip@${address}`;
  const settings = `/etc/bramble/vip/${address}.env`;

  /** Resolves to what the commands have set up. */
  const enable = async (): Promise<object> => {
    await run(`bramble vip enable ${address} --check 'test ! -e "/etc/is broken"' --last-resort --ttl 5s`);
    await run("bramble auto-backup enable --folder '/mnt/my disk' --keep 3 --schedule 04:15 --max-age 30h");
    return {
      variables: (await run(`grep '^[A-Z]' ${settings} | sort`)).split('\n'),
      backup: JSON.parse(await run('cat /etc/bramble/backup.json')),
      enabled: await run(`systemctl is-enabled ${unit} bramble-backup.timer`),
      schedule: /OnCalendar=[^;]*/.exec(
        await run('systemctl show -p TimersCalendar bramble-backup.timer'),
      )?.[0],
    };
  };
  const runsUnits = async (build: keyof typeof packages): Promise<void> => {
    await run(`dpkg --install ~pi/${build}/*.deb && systemctl restart bramble ${unit}`);
    await eventually(
      async () => (await run('ip address')).includes(`${address}/`),
      `${build} holds the address`,
    );
    await run('rm "/mnt/my disk"/*.backup && systemctl start bramble-backup');
    t.regex(await run('ls "/mnt/my disk"'), /^bramble-pi1-\w+\.backup\n$/, build);
    t.is(await run(`systemctl is-active ${unit} bramble-backup.timer`), 'active\nactive\n', build);
  };

  await run('dpkg --install ~pi/arping/*.deb ~pi/released/*.deb && bramble init');
  const released = await enable();
  await runsUnits('current');
  await run(`systemctl disable --now ${unit} && bramble auto-backup disable`);
  await run(`rm -f ${settings} /etc/bramble/backup.json`);
  t.like(await enable(), released);

  await run(`install -d -o pi /srv/notes /srv/diary && echo milk >/srv/notes/list
    printf '[Service]\\nExecStart=sleep 1d\\n' >/etc/systemd/system/notes.service`);
  await run(`bramble failover set ${address} --unit notes --folder /srv/notes --first --ttl 30s`);
  const diary = { name: 'diary', command: 'sleep 2d', folder: '/srv/diary', first: 'pi1' };
  const applyEntry = `echo '${JSON.stringify({ host: 'pi1', vip: [], failover: [diary], work: [] })}' | bramble apply-units`;
  await run(`${applyEntry} && systemctl start bramble-failover@diary`);
  const declared = await run('bramble failover show diary');
  await run('bramble failover set diary --exclude cache --stop-timeout 9s -- sleep 3d');
  const runsServices = (): Promise<void> =>
    eventually(
      async () =>
        (await bed.ssh(node, "sleep 1; systemctl is-active notes && pgrep -fx 'sleep 3d'")).code === 0,
      'both services run',
    );
  await runsServices();
  const show = `bramble vip show ${address} && bramble failover show diary`;
  const changed = await run(show);

  await runsUnits('released');
  await runsServices();
  await run('systemctl restart bramble-failover@diary');
  await runsServices();
  t.is(await run(show), changed);
  t.is(await run('cat /srv/notes/list'), 'milk\n');
  await run(applyEntry);
  t.is(await run('bramble failover show diary'), declared);
});
