// The playbooks change the members of a cluster: a cloned SD card, a node that joins, nodes that leave, and a restore
// without one of them. Each test continues with the nodes of the one before.

import test from 'ava';
import type { TestNode } from '../support/nodes/bed.ts';
import { deployedCluster } from '../support/nodes/deployed-cluster.ts';
import { type Played, problems } from '../support/nodes/deployment.ts';
import { eventually, shared } from '../support/processes.ts';

const CONFIRMED = ['-e', 'reset_confirmed=yes'];

/** Holds the locks of apt and dpkg until a task has failed on them, which the journal shows as a repeated invocation. */
const BUSY_APT = `import fcntl, os, subprocess, sys
locks = [open(path, "w") for path in ("/var/lib/dpkg/lock-frontend", "/var/lib/apt/lists/lock")]
for lock in locks: fcntl.lockf(lock, fcntl.LOCK_EX)
journal = subprocess.Popen(["journalctl", "--follow", "--lines=0", "--all", "--output=cat"], stdout=subprocess.PIPE, text=True)
os.system("systemd-notify --ready")
attempts = (line for line in journal.stdout if line.startswith("Invoked with") and sys.argv[1] in line)
next(attempts), next(attempts)`;

const setUp = shared(test, async (scope) => {
  const { bed, deployment, nodes } = await deployedCluster(scope);
  const [pi1, pi2, pi3] = nodes;
  const pi4 = bed.node(4);
  await bed.start(pi4);
  await bed.on(pi1, 'bramble kv put kept yes');
  return { bed, deployment, pi1, pi2, pi3, pi4 };
});

test.beforeEach((t) => t.timeout(15 * 60_000));

/** `argument` is a part of the waiting task's arguments. */
async function occupyApt(node: TestNode, argument: string): Promise<void> {
  const line = `systemd-run -p Type=notify -p NotifyAccess=all python3 -c '${BUSY_APT}' '${argument}'`;
  await setUp().bed.on(node, line);
}

async function voters(): Promise<string[]> {
  const { stdout } = await setUp().deployment.start(['status', '--json', '--timeout', '1m']).ended;
  const { members } = JSON.parse(stdout.toString()) as { members: { id: string; voter: boolean }[] };
  return members.map(({ id, voter }) => (voter ? id : `(${id})`));
}

const textOf = ({ output }: Played): string => output.replace(/\s+/g, ' ');

test.serial(
  'site.yml refuses a cloned SD card, and reset.yml erases it and keeps the original',
  async (t) => {
    const { bed, deployment, pi1, pi2, pi3, pi4 } = setUp();
    await Promise.all([bed.cutPower(pi3), bed.cutPower(pi4)]);
    await bed.copyDisk(pi3, pi4);
    await Promise.all([bed.start(pi3), bed.start(pi4)]);
    deployment.describe([pi1, pi2, pi3, pi4], { prometheus: false });
    t.regex(textOf(await deployment.play('site.yml')), /cloning.*reset\.yml --limit pi4/);
    await occupyApt(pi4, 'purge=True');
    await deployment.succeed('reset.yml', '--limit', 'pi4', ...CONFIRMED);
    t.deepEqual(await voters(), ['pi1', 'pi2', 'pi3']);
    t.is(await bed.on(pi4, "find /etc /var/lib -name 'bramble*'"), '');
    t.is(await bed.on(pi3, 'systemctl is-active bramble'), 'active\n');
  },
);

test.serial('site.yml names the closed firewall of a new node before anything changes', async (t) => {
  const { bed, deployment, pi1, pi2, pi4 } = setUp();
  await bed.on(
    pi4,
    'apt-get install -y --no-install-recommends ufw && ufw allow 22/tcp && ufw --force enable',
  );
  deployment.describe([pi1, pi2, pi4], { prometheus: false });
  const refused = await deployment.play('site.yml');
  t.not(refused.code, 0);
  t.regex(textOf(refused), /firewall \(ufw\) of pi4 blocks UDP port 7700 for pi1. Set bramble_open_firewall/);
  t.deepEqual(refused.changed, { pi1: 0, pi2: 0, pi4: 0 }, problems(refused));
});

test.serial('site.yml lets one node join despite its busy apt, and another leave', async (t) => {
  const { bed, deployment, pi1, pi2, pi3, pi4 } = setUp();
  await bed.on(pi4, 'apt-get install -y --no-install-recommends nftables prometheus-node-exporter');
  await occupyApt(pi4, 'deb=/var');
  deployment.describe([pi1, pi2, pi4], { prometheus: false, variables: { bramble_open_firewall: true } });
  const text = textOf(await deployment.succeed('site.yml'));
  t.regex(text, /RETRYING.*Run apt once it is free/);
  t.regex(text, /pi3 is no longer a member/);
  for (const hint of [
    `Console: http://${pi1.address}:7710`,
    deployment.tokenFile,
    'fault add delay --node pi4',
  ])
    t.true(text.includes(hint), hint);
  await bed.cutPower(pi3);
  t.deepEqual(await voters(), ['pi1', 'pi2', 'pi4']);
  t.is(await bed.on(pi4, 'bramble kv get kept'), 'yes\n');
});

test.serial('reset.yml removes a real member, even if the inventory has renamed it', async (t) => {
  const { deployment, pi1, pi2, pi4 } = setUp();
  deployment.describe([pi1, pi2, { ...pi4, name: 'renamed' }], { prometheus: false });
  await deployment.succeed('reset.yml', '--limit', 'renamed', ...CONFIRMED);
  t.deepEqual(await voters(), ['pi1', 'pi2']);
});

test.serial(
  'restore.yml names a member that has left the inventory, and status reports its return',
  async (t) => {
    const { bed, deployment, pi1, pi2 } = setUp();
    await bed.on(pi1, 'bramble backup /srv/last.backup');
    await bed.cutPower(pi2);
    deployment.describe([pi1], { prometheus: false });
    const options = 'restore_from=/srv/last.backup restore_from_node=pi1 restore_confirmed=yes';
    const text = textOf(await deployment.succeed('restore.yml', '-e', options));
    t.true(text.includes(`old data: pi2 (${pi2.address}:7700)`));
    t.is(await bed.on(pi1, 'bramble kv get kept'), 'yes\n');
    await bed.start(pi2);
    await eventually(
      async () => /two clusters: the old one.* on pi2 /.test((await bed.ssh(pi1, 'bramble status')).stdout),
      'status reports the former member',
    );
  },
);
