// Three Debian nodes get a firewall and an upgrade, lose the one that copies the backups, and are then restored while two
// of them have no power. The owner only follows what the commands print. Each test continues with the nodes of the one
// before.

import { execFileSync } from 'node:child_process';
import test from 'ava';
import { packageFor } from '../support/build.ts';
import { Bed, type TestNode } from '../support/nodes/bed.ts';
import { subnetOf } from '../support/nodes/home.ts';
import { manualSteps } from '../support/nodes/laptop.ts';
import { eventually, Scope, temporaryFolder } from '../support/processes.ts';

const TIMEOUT_MS = 20 * 60_000;
const ENABLE = 'bramble auto-backup enable';

const scope = new Scope();
let bed: Bed;
let deb: string;
let pi1: TestNode;
let pi2: TestNode;
let pi3: TestNode;

const run = (node: TestNode, line: string): Promise<string> => bed.on(node, `exec 2>&1; ${line}`);
const refusal = (node: TestNode, line: string): Promise<string> => run(node, `! { ${line}; }`);
const commandsIn = (text: string): string => text.match(/^ {2,}sudo .*/gm)!.join('\n');
const joinVia = async (member: TestNode): Promise<string> =>
  `echo '${(await bed.on(member, 'bramble invite')).trim()}' | bramble join`;

async function shows(node: TestNode, line: string, pattern: RegExp): Promise<string> {
  let text = '';
  await eventually(
    async () => pattern.test((text = await run(node, `${line}; true`))),
    `${line} shows ${pattern}`,
  );
  return text;
}

const exportsMetric = (node: TestNode, pattern: RegExp) =>
  eventually(async () => {
    const response = await fetch(`http://${node.address}:7710/metrics`).catch(() => null);
    return pattern.test((await response?.text()) ?? '');
  }, `${node.name} exports ${pattern}`);

async function install(node: TestNode, path: string): Promise<void> {
  execFileSync('scp', ['-q', ...bed.sshOptions, path, `pi@${node.address}:bramble.deb`]);
  await run(node, 'dpkg --install ~pi/bramble.deb');
}

test.before(async (t) => {
  t.timeout(TIMEOUT_MS);
  deb = await packageFor(temporaryFolder(scope));
  bed = await Bed.open(scope);
  [pi1, pi2, pi3] = [bed.node(1), bed.node(2), bed.node(3)];
  await Promise.all([pi1, pi2, pi3].map((node) => bed.start(node).then(() => install(node, deb))));
  await run(pi1, 'bramble init && bramble kv put greeting hello');
  for (const node of [pi2, pi3]) await run(node, await joinVia(pi1));
});

test.beforeEach((t) => t.timeout(TIMEOUT_MS));

test.after.always(scope.close);

test.serial('doctor names ufw on both sides, and its commands or the manual’s open the ports', async (t) => {
  await run(pi3, 'apt-get install --yes --no-install-recommends ufw');
  const subnet = `${subnetOf(pi3.address)}.`;
  const fromManual = manualSteps('operations/firewall.md', 'ufw allow')
    .join('\n')
    .replaceAll('192.168.1.', subnet);
  for (const followsManual of [false, true]) {
    await run(pi3, 'ufw --force reset && ufw allow 22/tcp && ufw --force enable');
    await shows(pi2, 'bramble doctor', /^(wrong|warning) +members: pi3 .*\n.*(firewall|doctor on pi3)/m);
    const found = await shows(
      pi3,
      'bramble doctor',
      /^warning +firewall: ufw blocks 7700\/udp .*, 7710\/tcp /m,
    );
    await run(pi3, followsManual ? fromManual : commandsIn(found));
    t.notRegex(await run(pi3, 'bramble doctor'), /firewall:/);
    await shows(pi2, 'bramble status', /^pi3 .* yes$/m);
  }
});

test.serial('apt upgrade restarts nothing, and doctor gives the command that does', async (t) => {
  const processes = 'systemctl show --property=MainPID bramble bramble-agent bramble-gateway';
  const before = await run(pi2, processes);
  t.regex(
    await run(pi2, 'apt-get install --yes --reinstall ~pi/bramble.deb && systemctl daemon-reexec'),
    /on one node at a time: sudo systemctl restart 'bramble' 'bramble-agent' 'bramble-gateway'$/m,
  );
  t.is(await run(pi2, 'bramble lock door -- bramble kv get greeting'), 'hello\n');
  t.is(await run(pi2, processes), before);
  const found = await run(pi2, 'bramble doctor');
  t.regex(found, /^warning +upgrade: .* still runs in bramble, bramble-agent, bramble-gateway$/m);
  await run(pi2, commandsIn(found));
  t.notRegex(await run(pi2, 'bramble doctor; true'), /upgrade:/);
});

test.serial('a folder that gets no backup is not saved', async (t) => {
  await run(pi1, 'mkdir /mnt/small && mount -t tmpfs -o size=8k none /mnt/small');
  t.regex(
    await refusal(pi1, `${ENABLE} --folder /mnt/small/b`),
    /MiB free.*\nBackups still go to \/var\/backups\/bramble;/,
  );
  t.regex(await run(pi1, ENABLE), /Stored and verified \/var\/backups\/bramble\//);
});

test.serial('a failed copy shows on every node, and is retried without a new backup', async (t) => {
  const refused = await refusal(pi1, `${ENABLE} --copy-to pi@${pi3.address}:bramble`);
  const backups = await run(pi1, 'ls /var/backups/bramble');
  await shows(pi2, 'bramble doctor', /^warning +backups: the last copy of a backup on pi1 failed/m);
  await run(pi3, `echo '${/^restrict,.*/m.exec(refused)![0]}' >>~pi/.ssh/authorized_keys`);
  await run(pi1, 'until test -e /var/lib/bramble-backup/remote; do sleep 1; done');
  t.is(await run(pi1, 'ls /var/backups/bramble'), backups);
  await shows(pi1, 'systemctl is-active bramble-backup-retry', /^inactive/);
  t.log(
    await shows(pi2, 'bramble status', /newest backup is \S+ old, on pi1; its newest copy .* from pi1$/m),
  );
});

test.serial(
  'a new SD card for the node that made the copies ends them, and every node says so',
  async (t) => {
    for (const node of [pi2, pi3]) await shows(node, 'ls /var/lib/bramble-agent', /newest-copy/);
    await bed.cutPower(pi1);
    await bed.wipe(pi1);
    await bed.start(pi1);
    await install(pi1, deb);
    await run(pi1, await joinVia(pi2));
    for (const node of [pi1, pi2])
      t.log(
        await shows(
          node,
          'bramble doctor',
          /^warning +backups: no node copies .* pi1 made the last copy.*\n.*--copy-to/m,
        ),
      );
    await exportsMetric(pi3, /^bramble_backup_copies_ended.* 1$/m);
    await run(pi2, `${ENABLE} --no-copy`);
    await exportsMetric(pi1, /^bramble_backup_copies_ended.* 0$/m);
    t.notRegex(await run(pi1, 'bramble doctor'), /^warning +backups/m);
  },
);

test.serial(
  'a restore names the nodes without power, and both sides report them when they return',
  async (t) => {
    await Promise.all([pi1, pi3].map((node) => bed.cutPower(node)));
    const restore = 'bramble init --restore /var/backups/bramble/*.backup';
    await run(pi2, commandsIn(await refusal(pi2, restore)));
    const restored = await run(pi2, restore);
    t.log(restored);
    t.regex(restored, /Warning: .* old data: pi[13] \(.*\), pi[13] \(.*flash the SD card/s);
    await shows(pi2, 'grep -c :7700 /etc/bramble/client.json', /^1$/m);

    await Promise.all([pi1, pi3].map((node) => bed.start(node)));
    const old = /two clusters: the old one.* on pi1 \(.*two clusters: the old one.* on pi3 \(/s;
    for (const node of [pi2, pi1]) {
      t.regex(await shows(node, 'bramble status', old), /leader pi2/);
      t.log(await shows(node, 'bramble doctor', old));
    }
    await exportsMetric(pi2, /^bramble_other_cluster_server.*peer="pi3"/m);
    await exportsMetric(pi3, /^bramble_other_cluster_server.*peer="pi2"/m);
  },
);

test.serial(
  'join names the old data, and succeeds after its steps while another old node runs',
  async (t) => {
    for (const node of [pi1, pi3]) {
      const refused = await refusal(node, await joinVia(pi2));
      t.regex(refused, /has the data of a different cluster/);
      await run(node, commandsIn(refused));
      await run(node, await joinVia(pi2));
      t.is(await run(node, 'bramble kv get greeting'), 'hello\n');
    }
    await shows(pi2, 'bramble doctor | grep -Ec "^(warning|wrong) +members"', /^0$/m);
  },
);
