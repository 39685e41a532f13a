// What a command has changed on a node with systemd is on its card when it returns. cli/power-cut.system-soak.ts has the other
// commands. The server's data is on another disk, because its syncs would hide a missing one.

import { execFileSync } from 'node:child_process';
import test from 'ava';
import { packageFor } from '../support/build.ts';
import { Card } from '../support/card.ts';
import { describeTree } from '../support/file-tree.ts';
import { Bed } from '../support/nodes/bed.ts';
import { offerPackages } from '../support/nodes/repository.ts';
import { temporaryFolder } from '../support/processes.ts';

const ON_CARD = ['/etc', '/srv', '/var/backups'];
const APP = '[Service]\nExecStart=/bin/sleep 1d\n[Install]\nWantedBy=multi-user.target';

/** Each has a command, and perhaps a preparation, which is synced. */
const stepsWith = (address: string): (readonly [command: string, preparation?: string])[] => [
  ['dpkg --install ~pi/bramble.deb'],
  ['bramble init'],
  ['bramble gateway token leaked --tokens /etc/bramble/tokens.json'],
  ['bramble gateway token revoke leaked --tokens /etc/bramble/tokens.json'],
  ['bramble auto-backup enable --folder /srv/backups/bramble --keep 1 --schedule 04:00'],
  ['systemctl start bramble-backup', 'sleep 1'],
  ['bramble auto-backup disable'],
  [
    'bramble failover enable app --unit app',
    `echo '${APP}' >/etc/systemd/system/app.service; systemctl enable --now app`,
  ],
  ['bramble failover set app --ttl 40s'],
  ['bramble failover disable app'],
  [`bramble vip enable ${address}`],
  [`bramble vip set ${address} --check true`],
  [`bramble vip disable ${address}`],
  [
    'bramble invite --client | setpriv --reuid=pi env HOME=/srv/pi XDG_CACHE_HOME=/tmp/pi bramble join',
    'install -d -o pi /srv/pi',
  ],
  ['dpkg --remove bramble'],
  ['dpkg --install ~pi/bramble.deb'],
  // dpkg itself would remove that empty folder after the package's last script, without a sync.
  ['dpkg --purge bramble', 'touch /etc/needrestart/conf.d/own.conf'],
  [
    'bramble init --restore $(ls /srv/backups/bramble/*.backup | tail -n 1)',
    'dpkg --install ~pi/bramble.deb',
  ],
];

test("a power cut just after a command would change none of the node's files", async (t) => {
  t.timeout(30 * 60_000);
  // The bed inherits the mounts that exist when it opens.
  const card = new Card(t, { commitSeconds: 3_600 });
  const bed = await Bed.open(t);
  const node = bed.node(1);
  await bed.start(node);
  const packaged = await packageFor(temporaryFolder(t));
  execFileSync('scp', ['-q', ...bed.sshOptions, packaged, `pi@${node.address}:bramble.deb`]);
  await offerPackages(bed, node, ['iputils-arping']);
  await bed.powerOff(node);
  const move = `for path; do cd /run/nodes/${node.name}/root; cp -a --parents .$path $0; mount --bind $0$path .$path; done`;
  const inBed = ['--mount', `--target=${await bed.enterNetwork(node)}`];
  execFileSync('nsenter', [...inBed, 'sh', '-ec', move, card.path, ...ON_CARD]);
  await bed.start(node);

  const problems: string[] = [];
  for (const [command, preparation] of stepsWith(bed.node(70).address)) {
    if (preparation !== undefined) await bed.on(node, preparation);
    card.sync();
    const before = describeTree(card.path);
    const { code, stderr } = await bed.ssh(node, command, 5 * 60_000);
    const confirmed = describeTree(card.path);
    const changes = (other: typeof confirmed): string[] =>
      Object.keys({ ...confirmed, ...other }).filter((path) => confirmed[path] !== other[path]);
    if (code !== 0 || changes(before).length === 0) problems.push(`${command} did not work: ${stderr}`);
    for (const path of changes(card.afterPowerCut(describeTree))) problems.push(`${command} loses ${path}`);
  }
  t.deepEqual(problems, []);
});
