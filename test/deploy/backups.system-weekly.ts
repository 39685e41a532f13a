// The backups of a cluster without Ansible, from `init` over a rollback and a purge to a restore on a fresh node. Each test
// continues with the nodes of the one before. pi2 first receives the copies.

import { execFileSync } from 'node:child_process';
import { globSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { PREVIOUS_RELEASE } from '#sim/release-list.ts';
import { packageFor } from '../support/build.ts';
import { Bed, type TestNode } from '../support/nodes/bed.ts';
import { buildRelease } from '../support/nodes/release-package.ts';
import { temporaryFolder } from '../support/processes.ts';

const TIMEOUT_MS = 20 * 60_000;
const INSTALL = 'dpkg --install ~pi/new.deb';
const ROLL_BACK = 'dpkg --install ~pi/old.deb';
const TIMER_STATE =
  'systemctl is-enabled bramble-backup.timer; systemctl is-active bramble-backup.timer; true';
const BACK_UP = 'sleep 1; systemctl start bramble-backup';

const undos: (() => Promise<void> | void)[] = [];
const suite = { teardown: (undo: () => Promise<void> | void) => void undos.push(undo) };
let bed: Bed;
let pi1: TestNode;
let pi2: TestNode;

const run = (line: string, node = pi1): Promise<string> => bed.on(node, `exec 2>&1; ${line}`);
const refusal = (line: string, node = pi1): Promise<string> => run(`! { ${line}; }`, node);
const doctor = (): Promise<string> => run('bramble doctor | grep -A1 " backups: "');

test.before(async (t) => {
  t.timeout(TIMEOUT_MS);
  const packages = {
    new: await packageFor(temporaryFolder(suite)),
    old: globSync(join(await buildRelease(PREVIOUS_RELEASE.commit), 'dist/*.deb'))[0]!,
  };
  bed = await Bed.open(suite);
  [pi1, pi2] = [bed.node(1), bed.node(2)];
  await Promise.all([bed.start(pi1), bed.start(pi2)]);
  for (const [node, name] of [
    [pi1, 'old'],
    [pi1, 'new'],
    [pi2, 'new'],
  ] as const)
    execFileSync('scp', ['-q', ...bed.sshOptions, packages[name], `pi@${node.address}:${name}.deb`]);
});

test.beforeEach((t) => t.timeout(TIMEOUT_MS));

test.after.always(async () => {
  for (const undo of undos.reverse()) await undo();
});

test.serial('an upgrade enables no backups, and doctor names the command that does', async (t) => {
  await run(`${ROLL_BACK} && bramble init && bramble kv put greeting hello && bramble auto-backup disable`);
  await run(`systemctl stop bramble-backup && rm -f /var/backups/bramble/* && ${INSTALL}`);
  t.is(await run(TIMER_STATE), 'disabled\ninactive\n');
  t.regex(await run('bramble status'), /this node has no backup/);
  const [command] = /(?<=→ sudo )[\w -]+/.exec(await doctor())!;
  t.regex(
    await run(command),
    /Stored and verified \/var\/backups\/bramble\/bramble-pi1-\d{8}T\d{6}Z\.backup/,
  );
  t.is(await run(TIMER_STATE), 'enabled\nactive\n');
  t.regex(await doctor(), /^ok/);
  await run('touch --date "5 hours ago" /var/backups/bramble/*');
  t.regex(await run('bramble status'), /newest backup is 5h old/);
  t.true(JSON.parse(await run('bramble status --json')).backup.ageMs >= 5 * 3_600_000);
});

test.serial('the package keeps root for a drop-in of 0.10.0 that has left its sandbox', async (t) => {
  const dropIns = { a: 'DynamicUser=no', b: 'DynamicUser=no\nUser=pi', c: 'Nice=1' };
  for (const [name, lines] of Object.entries(dropIns)) {
    const folder = `/etc/systemd/system/bramble-failover@${name}.service.d`;
    await run(`mkdir ${folder}; echo '[Service]\n${lines}' >${folder}/override.conf`);
  }
  t.notRegex(await run(INSTALL), /00-root/);
  t.regex(await run('/var/lib/dpkg/info/bramble.postinst configure 0.10.0'), /@a\.service\.d\/00-root\.conf/);
  const units = Object.keys(dropIns).map((name) => `bramble-failover@${name}`);
  const users = await run(`systemctl show --value --property=User ${units.join(' ')}`);
  t.deepEqual(users.trim().split(/\n+/), ['root', 'pi', 'bramble-service']);
  await run('rm -r /etc/systemd/system/bramble-failover@[abc].service.d');
});

test.serial('auto-backup enable: copies to another machine, and applies the other settings', async (t) => {
  await run('mkdir -p /var/lib/prometheus/node-exporter');
  const enable = 'bramble auto-backup enable';
  t.regex(await refusal(`${enable} --schedule nightly`), /must be a systemd calendar expression/);
  for (const schedule of ['2020-01-01', '2099-01-01 03:00'])
    t.regex(await refusal(`${enable} --schedule '${schedule}'`), /must be a time that recurs/);
  t.regex(await refusal(`${enable} --folder ~pi`), /Choose a new folder.* If nothing else uses this one/);
  t.regex(await refusal(`${enable} --folder ~root/backups`), /may not enter/);
  t.regex(await run(enable), /Stored and verified \/var\/backups\/bramble\//);
  const refused = await refusal(`${enable} --copy-to pi@${pi2.address}:bramble --folder '/mnt/my disk'`);
  t.regex(refused, /Permission denied/);
  t.regex(await doctor(), /^warning.*the last run failed/);
  await run(`echo '${/^restrict,.*/m.exec(refused)![0]}' >>~pi/.ssh/authorized_keys`, pi2);
  t.regex(await run(`${enable} --keep 2 --schedule '*-*-* 00/6:00' --max-age 12h`), /Copied it to pi@/);
  await run(`${BACK_UP}; ${BACK_UP}`);
  const local = await run('ls -A "/mnt/my disk"');
  t.regex(local, /^(bramble-pi1-\w+\.backup\n){2}$/);
  t.is(await run('ls -A ~pi/bramble', pi2), local);
  t.regex(await run('systemctl show -p TimersCalendar bramble-backup.timer'), /^[^\n]*00\/6:00:00[^\n]*\n$/);
  const metrics = await run('cat /var/lib/prometheus/node-exporter/bramble-backup.prom');
  t.regex(metrics, /^bramble_backup_max_age_seconds 43200$[\s\S]*"remote"\} \d{10}$/m);

  await refusal(`${enable} --copy-to nobody@${pi2.address}:bramble`);
  t.regex(await run('bramble status'), /never copied to nobody@/);
  await run(`${enable} --copy-to pi@${pi2.address}:bramble`);

  await run('bramble auto-backup disable');
  t.is(await run(`ls /var/lib/prometheus/node-exporter; ${TIMER_STATE}`), 'disabled\ninactive\n');
  t.regex(await run(enable), /Copied it to pi@/);
});

test.serial('a rollback stops neither a unit nor the backups, also after a boot', async (t) => {
  await run(ROLL_BACK);
  await bed.restartAs([pi1], 'container');
  await run('systemctl start bramble bramble-agent bramble-gateway');
  t.is(await run(TIMER_STATE), 'enabled\nactive\n');
  const before = await run('ls ~pi/bramble', pi2);
  await run(BACK_UP);
  t.not(await run('ls ~pi/bramble', pi2), before);

  await run(INSTALL);
  t.is(
    await run('find /etc -name backup.py -o -name "bramble-backup.*" -type f -o -name "bramble*" -xtype l'),
    '',
  );
  t.is(await run(TIMER_STATE), 'enabled\nactive\n');
  await run(BACK_UP);
});

test.serial('init --restore: refuses a damaged backup, and leaves the node fresh', async (t) => {
  await run(
    `${INSTALL}; cp "$(ls ~pi/bramble/* | tail -n 1)" last.backup; head -c -9 last.backup >cut.backup`,
    pi2,
  );
  t.regex(await refusal('bramble init --restore cut.backup', pi2), /cut\.backup/);
  t.regex(await refusal('bramble init --restore missing', pi2), /missing/);
  t.is(await run('find /etc/bramble /var/lib/bramble -mindepth 1', pi2), '');
  t.regex(
    await run('bramble restore last.backup --data /var/lib/bramble', pi2),
    /sudo bramble init --restore/,
  );
  // The state after an interruption.
  await run('touch /var/lib/bramble/restoring', pi2);
  t.regex(await refusal('bramble init', pi2), /A restore was interrupted/);
});

test.serial('a purge keeps the backups, and says so', async (t) => {
  const said = await run('dpkg --purge bramble');
  t.regex(said, /kept the backups in \/var\/backups\/bramble\n.*kept the backups in \/mnt\/my disk\n/);
  t.regex(await run('ls "/mnt/my disk"'), /^(bramble-pi1-\w+\.backup\n){2}$/);
  t.is(await run('find /etc /var/lib -name "*bramble*"'), '');
  await run(`${INSTALL} && bramble init`);
  t.regex(await run('bramble doctor; true'), /backups of other clusters in \/var\/backups\/bramble/);
  await run('dpkg --purge bramble');
});

test.serial('init --restore: starts a cluster from a copy, which the others join as usual', async (t) => {
  t.log(await run('bramble init --restore last.backup', pi2));
  const invitation = (await bed.on(pi2, 'bramble invite')).trim();
  await run(`${INSTALL} && echo '${invitation}' | bramble join`);
  for (const node of [pi1, pi2]) {
    t.is(await run('bramble kv get greeting', node), 'hello\n');
    t.is(await run(TIMER_STATE, node), 'enabled\nactive\n');
    await run(BACK_UP, node);
  }
});

test.serial(
  'init --restore: refuses a node with data, and its steps return the cluster to the backup',
  async (t) => {
    const key = await run('cksum /etc/bramble/cluster.key; bramble kv put -q greeting later', pi2);
    const steps = (await refusal('bramble init --restore last.backup', pi2)).match(/^ {2}sudo .*/gm)!;
    t.is(await run('bramble kv get greeting'), 'later\n');
    await run(steps.join('\n'), pi2);
    t.regex(await refusal('bramble init --restore last.backup', pi2), /the old cluster still runs on pi1/);
    await run(steps.join('\n'), pi1);
    await run('bramble init --restore last.backup', pi2);
    t.is(await run('cksum /etc/bramble/cluster.key', pi2), key);
    await run(`echo '${(await bed.on(pi2, 'bramble invite')).trim()}' | bramble join`);
    t.is(await run('bramble kv get greeting'), 'hello\n');
  },
);
