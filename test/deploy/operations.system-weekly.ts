// Operates three nodes that have a firewall and settings of their own, with the installed collection and no checkout:
// deployment, alerts, reboots, backup, restore and reset. Each test continues from the state that the previous one left.

import { cpSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { type Client, connect } from '#core/index.ts';
import { rulesFile } from '../../dashboards/build.ts';
import { identityOfCheckout } from '../../deploy/build/identity.ts';
import { Bed, type TestNode } from '../support/nodes/bed.ts';
import { Deployment, PLAYBOOKS } from '../support/nodes/deployment.ts';
import {
  AFTER_RESET,
  AFTER_SITE,
  type NodeState,
  recordState,
  unexpectedChanges,
} from '../support/nodes/node-state.ts';
import { AS_RASPBERRY_PI, OWNER_SETTINGS } from '../support/nodes/owner.ts';
import { type Receiver, startMailbox, startNtfy, startWebhook } from '../support/nodes/receivers.ts';
import { eventually, WAIT_TIMEOUT_MS } from '../support/processes.ts';

const TEST_MS_MAX = 20 * 60_000;

const OWN_PLAYBOOK = `- hosts: bramble
  become: true
  gather_facts: false
  roles: [bramble.cluster.bramble, bramble.cluster.monitoring]
`;

const undos: (() => Promise<void> | void)[] = [];
const teardown = { teardown: (undo: () => Promise<void> | void) => void undos.push(undo) };
let bed: Bed;
let deployment: Deployment;
let nodes: readonly [TestNode, TestNode, TestNode];
/** Receives the backups. */
let nas: TestNode;
let receivers: { ntfy: Receiver; webhook: Receiver; mailbox: Receiver };
let original: readonly NodeState[];

/** Boots the nodes for the first time, and applies the owner's settings. The third node uses chrony. */
async function startNodes(): Promise<void> {
  const prepare = async (node: TestNode): Promise<NodeState> => {
    await bed.start(node);
    await bed.on(node, OWNER_SETTINGS);
    if (node === nodes[2]) await bed.on(node, 'apt-get install -y --no-install-recommends chrony');
    return recordState(bed, node);
  };
  original = await Promise.all(nodes.map(prepare));
}

async function changes(allowed: readonly string[]): Promise<string[]> {
  const states = await Promise.all(nodes.map((node) => recordState(bed, node)));
  return states.flatMap((state, index) => unexpectedChanges(original[index]!, state, allowed));
}

function openClient(): Promise<Client> {
  return connect({ servers: deployment.servers, keyFile: deployment.clientKey, timeoutMs: WAIT_TIMEOUT_MS });
}

async function notified(pattern: RegExp): Promise<void> {
  const arrived = async () => (await receivers.ntfy.messages()).some((message) => pattern.test(message));
  await eventually(arrived, `ntfy has a message like ${pattern}`, 4 * WAIT_TIMEOUT_MS);
}

test.before(async (t) => {
  t.timeout(TEST_MS_MAX);
  bed = await Bed.open(teardown);
  nodes = [bed.node(1), bed.node(2), bed.node(3)];
  nas = bed.node(4);
  deployment = new Deployment(teardown, bed);
  await deployment.package(identityOfCheckout().version);
  await Promise.all([startNodes(), bed.start(nas)]);
  receivers = {
    ntfy: await startNtfy(teardown, bed.controller),
    webhook: await startWebhook(teardown, bed.controller),
    mailbox: await startMailbox(teardown, bed.controller),
  };
  // The same alerts, but they fire after seconds instead of minutes.
  const files = join(deployment.folder, 'files');
  cpSync(join(PLAYBOOKS, 'roles/monitoring/files'), files, { recursive: true });
  writeFileSync(join(files, 'prometheus/rules/bramble.yml'), rulesFile({ forSecondsMax: 10 }));
  const email = { to: 'owner@example.org', smarthost: receivers.mailbox.address, require_tls: false };
  const variables = {
    ...AS_RASPBERRY_PI,
    bramble_backup_copy_to: `pi@${nas.address}:~/my backups`,
    bramble_backup_keep: '2',
    bramble_open_firewall: true,
    monitoring_files: 'files',
    monitoring_exporter_port: 9101,
    monitoring_alerts: { ntfy: receivers.ntfy.address, webhook: receivers.webhook.address, email },
  };
  deployment.describe(nodes, { monitors: 2, variables });
  deployment.installCollection();
  writeFileSync(join(deployment.folder, 'own.yml'), OWN_PLAYBOOK);
});

test.beforeEach((t) => t.timeout(TEST_MS_MAX));

test.after.always(async () => {
  for (const undo of undos.reverse()) await undo();
});

test.serial('the preflight names a closed firewall before anything changes', async (t) => {
  const { code, output } = await deployment.play('own.yml', '-e', 'bramble_open_firewall=false');
  t.not(code, 0);
  t.regex(output, /firewall \(ufw\) of pi2 blocks UDP port 7700 for pi1. Set bramble_open_firewall/);
  t.deepEqual(await changes([]), []);
});

test.serial("the owner's own playbook deploys a cluster with the collection's roles", async (t) => {
  const { output } = await deployment.succeed('own.yml');
  t.regex(output, /WARNING: the backup on pi1 failed.*Permission denied.*backup-ssh\.key\.pub/);
  t.is((await deployment.start(['kv', 'put', 'saved', 'yes']).ended).code, 0);
  t.deepEqual(await changes(AFTER_SITE), []);
});

test.serial(
  'test-alert.yml reaches ntfy, the webhook and the mailbox from each monitoring node',
  async (t) => {
    await deployment.succeed('bramble.cluster.test_alert');
    for (const host of ['pi1', 'pi2']) {
      await notified(new RegExp(`^BrambleTestAlert: Test alert from ${host}`));
      for (const receiver of [receivers.webhook, receivers.mailbox]) {
        t.regex(
          (await receiver.messages()).join().replaceAll('=\n', ''),
          new RegExp(`Test alert from ${host}`),
        );
      }
    }
  },
);

test.serial('the timer stores verified backups, copies them, and keeps the newest two', async (t) => {
  const publicKey = readFileSync(join(deployment.folder, 'keys/backup-ssh.key.pub'), 'utf8').trim();
  await bed.on(nas, `echo 'restrict,command="internal-sftp" ${publicKey}' >>~pi/.ssh/authorized_keys`);
  const drop = '/run/systemd/system/bramble-backup.timer.d';
  const often = `mkdir ${drop} && printf '[Timer]\\nOnCalendar=*:*:0/5\\nRandomizedDelaySec=0\\n' >${drop}/often.conf`;
  await bed.on(nodes[1], `${often} && systemctl daemon-reload && systemctl restart bramble-backup.timer`);
  const copies = async () =>
    Number(await bed.on(nodes[1], 'journalctl -u bramble-backup | grep -c Copied; true'));
  await eventually(async () => (await copies()) >= 3, 'three backups are copied', 3 * WAIT_TIMEOUT_MS);
  await bed.on(nodes[1], 'systemctl stop bramble-backup.timer && systemctl start bramble-backup');
  const local = await bed.on(nodes[1], 'ls -A /var/backups/bramble');
  t.regex(local, /^(bramble-pi2-\d{8}T\d{6}Z\.backup\n){2}$/);
  t.is(await bed.on(nas, 'ls -A ~pi/"my backups" | grep pi2'), local);
});

test.serial(
  'ntfy receives an alert when a server is killed, and when the first monitoring node dies',
  async (t) => {
    await bed.on(nodes[2], 'systemctl kill --signal=KILL bramble; systemctl stop bramble');
    await notified(/^BrambleNodeDown: (.*\n)*\S+: pi3 is down/);
    await bed.on(nodes[2], 'systemctl start bramble');
    await bed.cutPower(nodes[0]);
    await notified(/^BrambleNodeDown: (.*\n)*\S+: pi1 is down/);
    await bed.start(nodes[0]);
    deployment.disconnect();
    t.log((await receivers.ntfy.messages()).join('\n'));
    t.pass();
  },
);

test.serial('reboot.yml reboots every node while a job keeps its lock', async (t) => {
  const boots = () => Promise.all(nodes.map((node) => bed.on(node, 'cat /proc/sys/kernel/random/boot_id')));
  const before = await boots();
  const client = await openClient();
  t.teardown(() => client.close());
  await client.logs.create('job');
  const lock = await client.lock('job');
  const { output } = await deployment.succeed('bramble.cluster.reboot');
  t.is(new Set([...before, ...(await boots())]).size, 6);
  t.regex(output, /Transfer the leadership.*\n(FAILED - RETRYING.*\n)*changed/);
  t.false(lock.signal.aborted);
  await t.notThrowsAsync(client.append('job', 'still the holder\n', { lock }));
});

test.serial("restore.yml rebuilds three wiped nodes from the timer's backup", async (t) => {
  const backup = join(deployment.folder, 'newest.backup');
  const encoded = await bed.on(nas, 'cd ~pi/"my backups" && base64 "$(ls bramble-pi2-* | tail -n 1)"');
  writeFileSync(backup, Buffer.from(encoded, 'base64'));
  deployment.disconnect();
  for (const node of nodes) {
    await bed.cutPower(node);
    await bed.wipe(node);
  }
  await startNodes();
  const { output } = await deployment.succeed('bramble.cluster.restore', '-e', 'restore_from=newest.backup');
  t.notRegex(output, /WARNING: the backup/, 'the destination accepts the reflashed nodes');
  t.is(`${(await deployment.start(['kv', 'get', 'saved']).ended).stdout}`.trim(), 'yes');
  t.deepEqual(await changes(AFTER_SITE), []);
});

test.serial('restore.yml replaces running data only when confirmed and with a whole backup', async (t) => {
  const value = async () => `${(await deployment.start(['kv', 'get', 'saved']).ended).stdout}`.trim();
  const restore = (...variables: string[]) =>
    deployment.play('bramble.cluster.restore', ...variables.flatMap((one) => ['-e', one]));
  const onNode = (await bed.on(nodes[2], 'ls /var/backups/bramble/* | head -n 1')).trim();
  await deployment.start(['kv', 'put', 'saved', 'later']).ended;
  const whole = readFileSync(join(deployment.folder, 'newest.backup'));
  writeFileSync(join(deployment.folder, 'torn.backup'), whole.subarray(0, -10));
  t.regex((await restore('restore_from=newest.backup')).output, /Nothing was changed/);
  t.regex((await restore('restore_from=torn.backup', 'restore_confirmed=yes')).output, /data is unchanged/);
  t.is(await value(), 'later');
  const options = `restore_from=${onNode} restore_from_node=pi3 restore_confirmed=yes`;
  await deployment.succeed('bramble.cluster.restore', '-e', options);
  t.is(await value(), 'yes');
});

test.serial('reset.yml leaves the nodes as they were', async (t) => {
  await deployment.succeed('bramble.cluster.reset', '-e', 'reset_confirmed=yes');
  t.deepEqual(await changes(AFTER_RESET), []);
});
