// The backups of a cluster without Ansible: their copies on another machine, a restore on a fresh node, and a restore while
// two nodes have no power. The owner follows what the commands print. Each test continues with the nodes of the one before.

import { execFileSync } from 'node:child_process';
import test from 'ava';
import { packageFor } from '../support/build.ts';
import { Bed, type TestNode } from '../support/nodes/bed.ts';
import { eventually, Scope, temporaryFolder } from '../support/processes.ts';

const TIMEOUT_MS = 15 * 60_000;
const INSTALL = 'dpkg --install ~pi/bramble.deb';
const ENABLE = 'bramble auto-backup enable';
const TIMER_STATE =
  'systemctl is-enabled bramble-backup.timer; systemctl is-active bramble-backup.timer; true';
/** Lets the timer elapse now, and waits for its backup. */
const NIGHT = `set -e; touch /run/night; folder=/run/systemd/system/bramble-backup.timer.d; mkdir -p $folder
printf '[Timer]\\nOnActiveSec=1\\nRandomizedDelaySec=0\\n' >$folder/zz.conf
systemctl daemon-reload; systemctl restart bramble-backup.timer
until test /var/lib/bramble-backup/remote -nt /run/night && systemctl is-active bramble-backup | grep -qx inactive; do sleep 1; done
rm -r $folder; systemctl daemon-reload`;

const scope = new Scope();
let bed: Bed;
let pi1: TestNode;
let pi2: TestNode;
let pi3: TestNode;

const run = (line: string, node = pi1): Promise<string> => bed.on(node, `exec 2>&1; ${line}`);
const refusal = (line: string, node = pi1): Promise<string> => run(`! { ${line}; }`, node);
const doctor = (): Promise<string> => run('bramble doctor | grep -A1 " backups: "');
const commandsIn = (text: string): string => text.match(/^ {2,}sudo .*/gm)!.join('\n');
const joinVia = async (member: TestNode): Promise<string> =>
  `echo '${(await bed.on(member, 'bramble invite')).trim()}' | bramble join`;
/** Accepts the SSH key that a refused copy has printed. */
const authorize = (refused: string, node: TestNode): Promise<string> =>
  run(`echo '${/^restrict,.*/m.exec(refused)![0]}' >>~pi/.ssh/authorized_keys`, node);

async function shows(line: string, node: TestNode, pattern: RegExp): Promise<string> {
  let text = '';
  const matches = async () => pattern.test((text = await run(`${line}; true`, node)));
  await eventually(matches, `${line} shows ${pattern}`).catch((error: Error) => {
    throw new Error(`${error.message}: ${text}`);
  });
  return text;
}

const exportsMetric = (node: TestNode, pattern: RegExp) =>
  eventually(async () => {
    const response = await fetch(`http://${node.address}:7710/metrics`).catch(() => null);
    return pattern.test((await response?.text()) ?? '');
  }, `${node.name} exports ${pattern}`);

test.before(async (t) => {
  t.timeout(TIMEOUT_MS);
  const deb = await packageFor(temporaryFolder(scope));
  bed = await Bed.open(scope);
  [pi1, pi2, pi3] = [bed.node(1), bed.node(2), bed.node(3)];
  const prepare = async (node: TestNode): Promise<void> => {
    await bed.start(node);
    execFileSync('scp', ['-q', ...bed.sshOptions, deb, `pi@${node.address}:bramble.deb`]);
    await run(INSTALL, node);
  };
  await Promise.all([pi1, pi2, pi3].map(prepare));
});

test.beforeEach((t) => t.timeout(TIMEOUT_MS));

test.after.always(scope.close);

test.serial('an upgrade enables no backups, and doctor names the command that does', async (t) => {
  await run('bramble init && bramble kv put greeting hello && bramble auto-backup disable');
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
  t.regex(await refusal(`${ENABLE} --schedule nightly`), /must be a systemd calendar expression/);
  for (const schedule of ['2020-01-01', '2099-01-01 03:00'])
    t.regex(await refusal(`${ENABLE} --schedule '${schedule}'`), /must be a time that recurs/);
  t.regex(await refusal(`${ENABLE} --folder ~pi`), /Choose a new folder.* If nothing else uses this one/);
  t.regex(await refusal(`${ENABLE} --folder ~root/backups`), /may not enter/);
  await run('mkdir /mnt/small && mount -t tmpfs -o size=8k none /mnt/small');
  t.regex(
    await refusal(`${ENABLE} --folder /mnt/small/b`),
    /MiB free.*\nBackups still go to \/var\/backups\/bramble;/,
  );
  t.regex(await run(ENABLE), /Stored and verified \/var\/backups\/bramble\//);
  const refused = await refusal(`${ENABLE} --copy-to pi@${pi2.address}:bramble --folder '/mnt/my disk'`);
  t.regex(refused, /Permission denied/);
  t.regex(await doctor(), /^warning.*the last run failed/);
  await authorize(refused, pi2);
  t.regex(await run(`${ENABLE} --keep 2 --schedule '*-*-* 00/6:00' --max-age 12h`), /Copied it to pi@/);
  for (let night = 0; night < 3; night++) await run(NIGHT);
  const nights = await run('ls -A "/mnt/my disk"');
  t.regex(nights, /^(bramble-pi1-\w+\.backup\n){2}$/);
  await run(`${ENABLE} && ${ENABLE} && ${ENABLE} && systemctl start bramble-backup`);
  const local = await run('ls -A "/mnt/my disk"');
  t.regex(local, new RegExp(`^${nights}(.+\\n){3}$`), 'two tests and a manual backup displace no night');
  t.is(await run('ls -A ~pi/bramble', pi2), local);
  t.regex(await run('systemctl show -p TimersCalendar bramble-backup.timer'), /^[^\n]*00\/6:00:00[^\n]*\n$/);
  const metrics = await run('cat /var/lib/prometheus/node-exporter/bramble-backup.prom');
  t.regex(metrics, /^bramble_backup_max_age_seconds 43200$[\s\S]*"remote"\} \d{10}$/m);

  await refusal(`${ENABLE} --copy-to nobody@${pi2.address}:bramble`);
  t.regex(await run('bramble status'), /never copied to nobody@/);
  await run(`${ENABLE} --copy-to pi@${pi2.address}:bramble`);

  await run('bramble auto-backup disable');
  t.is(await run(`ls /var/lib/prometheus/node-exporter; ${TIMER_STATE}`), 'disabled\ninactive\n');
  t.regex(await run(ENABLE), /Copied it to pi@/);
});

test.serial('init --restore: refuses a damaged backup, and leaves the node fresh', async (t) => {
  await run('cp "$(ls ~pi/bramble/* | tail -n 1)" last.backup; head -c -9 last.backup >cut.backup', pi2);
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
  t.regex(await run('ls "/mnt/my disk"'), /^(bramble-pi1-\w+\.backup\n)+$/);
  t.is(await run('find /etc /var/lib -name "*bramble*"'), '');
  await run(`${INSTALL} && bramble init`);
  t.regex(await run('bramble doctor; true'), /backups of other clusters in \/var\/backups\/bramble/);
  await run('dpkg --purge bramble');
});

test.serial('init --restore: starts a cluster from a copy, which the others join as usual', async (t) => {
  await run('bramble init --restore last.backup', pi2);
  await run(INSTALL);
  for (const node of [pi1, pi3]) await run(await joinVia(pi2), node);
  for (const node of [pi1, pi2, pi3]) {
    t.is(await run('bramble kv get greeting', node), 'hello\n');
    t.is(await run(TIMER_STATE, node), 'enabled\nactive\n');
  }
});

test.serial('a failed copy shows on every node, and is retried without a new backup', async (t) => {
  const refused = await refusal(`${ENABLE} --copy-to pi@${pi3.address}:bramble`);
  const backups = await run('ls /var/backups/bramble');
  await shows('bramble doctor', pi2, /^warning +backups: the last copy of a backup on pi1 failed/m);
  await authorize(refused, pi3);
  await run('until test -e /var/lib/bramble-backup/remote; do sleep 1; done');
  t.is(await run('ls /var/backups/bramble'), backups);
  await shows('systemctl is-active bramble-backup-retry', pi1, /^inactive/);
  await shows('bramble status', pi2, /newest backup is \S+ old, on pi1; its newest copy .* from pi1$/m);
});

test.serial('init --restore: refuses a node with data, and then a cluster that still runs', async (t) => {
  await run('bramble backup newer.backup && bramble kv put greeting later', pi2);
  const refused = await refusal('bramble init --restore newer.backup', pi2);
  t.regex(refused, /this node already has data/);
  await run(commandsIn(refused), pi2);
  t.regex(
    await refusal('bramble init --restore newer.backup', pi2),
    /the old cluster still runs on pi1, pi3/,
  );
  t.is(await run('bramble kv get greeting'), 'later\n');
});

test.serial(
  'a restore names the nodes without power, and both sides report them when they return',
  async (t) => {
    const key = await run('cksum /etc/bramble/cluster.key', pi2);
    await Promise.all([pi1, pi3].map((node) => bed.cutPower(node)));
    const restored = await run('bramble init --restore newer.backup', pi2);
    t.regex(restored, /Warning: .* old data: pi[13] \(.*\), pi[13] \(.*flash the SD card/s);
    t.is(await run('cksum /etc/bramble/cluster.key', pi2), key);
    await shows('grep -c :7700 /etc/bramble/client.json', pi2, /^1$/m);

    await Promise.all([pi1, pi3].map((node) => bed.start(node)));
    const old = /two clusters: the old one.* on pi1 \(.*two clusters: the old one.* on pi3 \(/s;
    for (const node of [pi2, pi1]) {
      t.regex(await shows('bramble status', node, old), /leader pi2/);
      await shows('bramble doctor', node, old);
    }
    await exportsMetric(pi2, /^bramble_other_cluster_server.*peer="pi3"/m);
    await exportsMetric(pi3, /^bramble_other_cluster_server.*peer="pi2"/m);
  },
);

test.serial(
  'join names the old data, and succeeds after its steps while another old node runs',
  async (t) => {
    for (const node of [pi1, pi3]) {
      const refused = await refusal(await joinVia(pi2), node);
      t.regex(refused, /has the data of a different cluster/);
      await run(commandsIn(refused), node);
      await run(await joinVia(pi2), node);
      t.is(await run('bramble kv get greeting', node), 'hello\n');
    }
    await shows('bramble doctor | grep -Ec "^(warning|wrong) +members"', pi2, /^0$/m);
  },
);
