// Gives the flasher's files to the programs that read them at a first boot: Debian's cloud-init, and a shell.

import { execFileSync } from 'node:child_process';
import { readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import type { NodeSettings } from '../../deploy/flash/inventory.ts';
import { cloudInitFiles, type Files, firstRunFiles } from '../../deploy/flash/seed.ts';
import { Bed, type TestNode } from '../support/nodes/bed.ts';
import { eventually, temporaryFolder } from '../support/processes.ts';

test('first-boot files: a node that boots with them has its name, address, user, groups, key and time server', async (t) => {
  t.timeout(20 * 60_000, 'the first run builds the image');
  const bed = await Bed.open(t);
  const node = bed.node(1);
  await bed.start(node);
  const key = join(temporaryFolder(t), 'key');
  execFileSync('ssh-keygen', ['-q', '-t', 'ed25519', '-N', '', '-f', key]);
  /** Settings that all differ from the node's current ones. */
  const settings = (name: string, index: number): NodeSettings => ({
    name,
    address: { ip: bed.node(index).address, prefix: 24, gateway: bed.controller, nameServers: [] },
    user: `${name}-admin`,
    authorizedKeys: [readFileSync(`${key}.pub`, 'utf8').trim()],
    timeServers: [bed.controller],
  });
  const upload = async (folder: string, files: Files): Promise<void> => {
    for (const [name, text] of Object.entries(files)) {
      const bytes = Buffer.from(text).toString('base64');
      await bed.on(node, `mkdir -p ${folder}; echo ${bytes} | base64 -d >${folder}/${name}`);
    }
  };
  /** Runs a command as a user who logs in with the key. */
  const runAs = (user: string, place: TestNode, line: string): string => {
    const options = bed.sshOptions.map((option) => (option === bed.sshKey ? key : option));
    return execFileSync('ssh', [...options, `${user}@${place.address}`, line], {
      encoding: 'utf8',
      stdio: 'pipe',
    });
  };
  const inspect =
    'cat /etc/hostname /etc/systemd/timesyncd.conf.d/bramble.conf; sudo id -un; id -nG | grep -ow video';

  // Bookworm's script. It leaves the address to NetworkManager, which test nodes do not have.
  await upload('/boot/firmware', firstRunFiles(settings('older', 2), 'console=tty1 quiet'));
  await bed.on(node, 'sh /boot/firmware/firstrun.sh');
  t.is(runAs('older-admin', node, inspect), `older\n[Time]\nNTP=${bed.controller}\nroot\nvideo\n`);
  t.is(await bed.on(node, 'cd /boot/firmware; ls; cat cmdline.txt'), 'cmdline.txt\nconsole=tty1 quiet\n');

  // cloud-init reads its files when the node boots.
  await bed.on(
    node,
    'DEBIAN_FRONTEND=noninteractive apt-get install --yes --no-install-recommends cloud-init',
  );
  const seed = '/var/lib/cloud/seed/nocloud';
  await upload(seed, cloudInitFiles(settings('newer', 3)));
  t.log((await bed.on(node, `cloud-init schema --config-file ${seed}/user-data`)).trim());
  // On Raspberry Pi OS, NetworkManager applies cloud-init's network settings. A test node uses systemd-networkd.
  await bed.on(node, 'systemctl enable systemd-networkd');
  await bed.cutPower(node);
  const rebooted = { name: node.name, address: bed.node(3).address };
  await bed.start(rebooted);
  // cloud-init gives a new node new host keys and restarts sshd, possibly after the test has already reached it.
  await eventually(
    async () => {
      rmSync(bed.knownHosts, { force: true });
      return (await bed.ssh(rebooted, 'test -e /var/lib/cloud/instance/boot-finished')).code === 0;
    },
    'cloud-init has finished',
    5 * 60_000,
  );
  t.is(runAs('newer-admin', rebooted, inspect), `newer\n[Time]\nNTP=${bed.controller}\nroot\nvideo\n`);
});
