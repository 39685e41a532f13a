// Runs the playbooks on nodes with the mishaps of a home cluster: a busy apt, files that a power cut damaged, a cloned
// SD card and a slow recovery. Each test continues from the state that the previous one left.

import test from 'ava';
import { identityOfCheckout } from '../../deploy/build/identity.ts';
import { Bed } from '../support/nodes/bed.ts';
import { Deployment } from '../support/nodes/deployment.ts';

const undos: (() => Promise<void> | void)[] = [];
const scope = { teardown: (undo: () => Promise<void> | void) => void undos.push(undo) };
const bed = await Bed.open(scope);
const [original, clone] = [bed.node(1), bed.node(2)];
const deployment = new Deployment(scope, bed);

/** Holds the locks of apt and dpkg until a task has failed on them, which the journal shows as a repeated invocation. */
const BUSY_APT = `import fcntl, os, subprocess, sys
locks = [open(path, "w") for path in ("/var/lib/dpkg/lock-frontend", "/var/lib/apt/lists/lock")]
for lock in locks: fcntl.lockf(lock, fcntl.LOCK_EX)
journal = subprocess.Popen(["journalctl", "--follow", "--lines=0", "--all", "--output=cat"], stdout=subprocess.PIPE, text=True)
os.system("systemd-notify --ready")
attempts = (line for line in journal.stdout if line.startswith("Invoked with") and sys.argv[1] in line)
next(attempts), next(attempts)`;

/** `argument` is a part of the waiting task's arguments. */
async function occupyApt(argument: string, node = original): Promise<void> {
  await bed.on(node, `systemd-run -p Type=notify -p NotifyAccess=all python3 -c '${BUSY_APT}' '${argument}'`);
}

async function members(): Promise<string[]> {
  const { stdout } = await deployment.start(['status', '--json', '--timeout', '1m']).ended;
  return JSON.parse(stdout.toString()).members.map(({ id }: { id: string }) => id);
}

test.before(async () => {
  await deployment.package(identityOfCheckout().version);
  await Promise.all([bed.start(original), bed.start(clone)]);
  deployment.describe([original], { prometheus: false });
});

test.after.always(async () => {
  for (const undo of undos.reverse()) await undo();
});

test.serial('site.yml: waits for a busy apt to install bramble', async (t) => {
  await bed.on(original, 'apt-get install -y --no-install-recommends nftables prometheus-node-exporter');
  await occupyApt('deb=/var');
  t.regex((await deployment.succeed('site.yml')).output, /RETRYING.*Run apt once it is free/);
});

test.serial(
  'site.yml: rewrites files that are empty, cut short or full of zeros, and keeps the data',
  async (t) => {
    await deployment.start(['kv', 'put', 'kept', 'yes']).ended;
    const checksums = () => bed.on(original, 'cksum /etc/bramble/* /etc/systemd/system/bramble-backup.*/*');
    const before = await checksums();
    await bed.on(
      original,
      `cd /etc/bramble; truncate --size 20 server.json; truncate --size 0 *.key agent.* gateway.* tokens.json backup.*
    truncate --size 100 cluster.key agent.json; truncate --size 0 /etc/systemd/system/bramble-backup.*/*`,
    );
    await bed.restartAs([original], 'container');
    deployment.disconnect();
    await deployment.succeed('site.yml');
    t.is(await checksums(), before);
    t.is(`${(await deployment.start(['kv', 'get', 'kept']).ended).stdout}`.trim(), 'yes');
  },
);

test.serial(
  'upgrade.yml: waits for a busy dpkg, and for a recovery that outlasts bramble_patience',
  async (t) => {
    const dropIn = '/run/systemd/system/bramble.service.d/slow.conf';
    const server = 'bramble server --config /etc/bramble/server.json --data /var/lib/bramble';
    // Without its cached package, the node counts as having another build of the same version.
    await bed.on(
      original,
      `rm /var/cache/bramble/current.deb
    printf '[Service]\\nExecStart=\\nExecStart=sh -c "sleep 60; exec ${server}"\\n' | install -D -m 644 /dev/stdin ${dropIn}`,
    );
    await occupyApt('--install');
    const { output } = await deployment.succeed('upgrade.yml', '-e', 'bramble_patience=10');
    t.regex(output, /RETRYING.*Run dpkg once it is free/);
    t.regex(await bed.on(original, 'systemctl show bramble'), /^ExecStart=.*sleep 60.* pid=[1-9]/m);
    await bed.on(original, `rm ${dropIn}; systemctl daemon-reload`);
  },
);

test.serial(
  'reset.yml: erases a cloned SD card and keeps the original, and the clone then joins',
  async (t) => {
    await bed.cutPower(original);
    await bed.cutPower(clone);
    await bed.copyDisk(original, clone);
    await Promise.all([bed.start(original), bed.start(clone)]);
    deployment.disconnect();
    deployment.describe([original, clone], { prometheus: false });
    t.regex(
      (await deployment.play('site.yml')).output.replace(/\s+/g, ' '),
      /cloning.*reset\.yml --limit pi2/,
    );
    await occupyApt('purge=True', clone);
    await deployment.succeed('reset.yml', '--limit', 'pi2', '-e', 'reset_confirmed=yes');
    t.deepEqual(await members(), ['pi1']);
    await deployment.succeed('site.yml');
    t.deepEqual(await members(), ['pi1', 'pi2']);
  },
);

test.serial('reset.yml: removes a real member, even if the inventory has renamed it', async (t) => {
  deployment.describe([original, { ...clone, name: 'renamed' }], { prometheus: false });
  await deployment.succeed('reset.yml', '--limit', 'renamed', '-e', 'reset_confirmed=yes');
  t.deepEqual(await members(), ['pi1']);
});
