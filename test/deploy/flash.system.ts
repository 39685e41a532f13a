// Flashing: an image with the two partitions of a card, written to a file by the real program, and opened again.

import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { parse } from 'yaml';
import { ROOT } from '../../deploy/build/places.ts';
import { type Ended, startProgram, temporaryFolder } from '../support/processes.ts';

const KEY = 'ssh-ed25519 AAAAC3NzaC1lZDI1NTE5 someone@laptop';
const INVENTORY = `
bramble:
  vars:
    bramble_authorized_keys: ['${KEY}']
    bramble_gateway: 192.168.1.1
    bramble_time_servers: [192.168.1.1]
  hosts:
    pi1:
      ansible_host: 192.168.1.11
`;
const CMDLINE = 'console=tty1 root=PARTUUID=1234-02 rootwait quiet\n';
const BOOT_OFFSET = 4 << 20;

/** An image as Raspberry Pi OS has them, only smaller: a boot partition with these files, and a root partition. */
function makeImage(folder: string, files: Readonly<Record<string, string>>): string {
  const run = (script: string): void => {
    execFileSync('sh', ['-ec', script], { cwd: folder, stdio: ['ignore', 'ignore', 'inherit'] });
  };
  mkdirSync(join(folder, 'boot'));
  for (const [name, text] of Object.entries(files)) writeFileSync(join(folder, 'boot', name), text);
  run(`
    truncate -s 64M os.img
    printf 'label: dos\\nstart=4MiB, size=32MiB, type=c\\nstart=36MiB, type=83\\n' | sfdisk --quiet os.img
    truncate -s 32M boot.fat; mkfs.vfat boot.fat; mcopy -i boot.fat boot/* ::
    mkdir root; echo root >root/mark; truncate -s 28M root.ext4; mke2fs -q -t ext4 -d root root.ext4
    dd if=boot.fat of=os.img bs=1M seek=4 conv=notrunc status=none
    dd if=root.ext4 of=os.img bs=1M seek=36 conv=notrunc status=none
    xz -0 --keep os.img
    gzip -1 --keep os.img
    python3 -m zipfile -c os.zip os.img
  `);
  return join(folder, 'os.img.xz');
}

async function flash(
  t: ExecutionContext,
  folder: string,
  more: readonly string[] = [],
  device = 'card.img',
): Promise<Ended> {
  writeFileSync(join(folder, 'inventory.yml'), INVENTORY);
  const args = ['--node', 'pi1', '--image', 'os.img.xz', '--device', device, '--inventory', 'inventory.yml'];
  return startProgram(t, process.execPath, [join(ROOT, 'deploy/flash/main.ts'), ...args, ...more], {
    folder,
  }).ended;
}

function sha256(path: string): string {
  return createHash('sha256').update(readFileSync(path)).digest('hex');
}

function bootFile(folder: string, name: string): string {
  const place = `${join(folder, 'card.img')}@@${BOOT_OFFSET}`;
  return execFileSync('mtype', ['-i', place, `::${name}`], { encoding: 'utf8' });
}

test('flash: on a device, an image with cloud-init gets its three files and is otherwise unchanged', async (t) => {
  const folder = temporaryFolder(t);
  const stock = {
    'cmdline.txt': CMDLINE,
    'user-data': '#cloud-config\n',
    'meta-data': '',
    'network-config': '',
  };
  const image = makeImage(folder, stock);
  writeFileSync(`${image}.sha256`, `${sha256(image)}  os.img.xz\n`);
  // A card of 80 MB, as a device of the machine.
  writeFileSync(join(folder, 'card.img'), Buffer.alloc(80 << 20));
  const device = execFileSync('losetup', ['--find', '--show', 'card.img'], { cwd: folder, encoding: 'utf8' });
  t.teardown(() => void execFileSync('losetup', ['--detach', device.trim()]));
  const ended = await flash(t, folder, [], device.trim());
  t.is(ended.code, 0, ended.stderr);
  t.regex(ended.stderr, /Done: pi1, 192\.168\.1\.11, user pi/);

  const userData = bootFile(folder, 'user-data');
  t.regex(userData, /^#cloud-config\n/);
  t.like(parse(userData), { hostname: 'pi1', ssh_pwauth: false });
  t.deepEqual(parse(userData).users[0].ssh_authorized_keys, [KEY]);
  t.deepEqual(parse(bootFile(folder, 'network-config')).network.ethernets.eth0.addresses, [
    '192.168.1.11/24',
  ]);
  t.regex(parse(bootFile(folder, 'meta-data'))['instance-id'], /^bramble-pi1-/);
  t.is(bootFile(folder, 'cmdline.txt'), CMDLINE);
  const root = (name: string): Buffer => readFileSync(join(folder, name)).subarray(36 << 20, 64 << 20);
  t.true(root('card.img').equals(root('os.img')));
});

test('flash: an older image gets a script that runs at the first boot', async (t) => {
  const folder = temporaryFolder(t);
  const image = makeImage(folder, { 'cmdline.txt': CMDLINE });
  const ended = await flash(t, folder, ['--sha256', sha256(image)]);
  t.is(ended.code, 0, ended.stderr);
  t.regex(
    bootFile(folder, 'cmdline.txt'),
    /^console=tty1 .* quiet systemd\.run=\/boot\/firmware\/firstrun\.sh /,
  );
  const script = join(folder, 'firstrun.sh');
  writeFileSync(script, bootFile(folder, 'firstrun.sh'));
  execFileSync('sh', ['-n', script]);
  t.true(readFileSync(script, 'utf8').includes(KEY));
});

for (const packed of ['os.img.gz', 'os.zip']) {
  test(`flash: ${packed} is unpacked on its way to the card`, async (t) => {
    const folder = temporaryFolder(t);
    makeImage(folder, { 'cmdline.txt': CMDLINE });
    const sum = sha256(join(folder, packed));
    const ended = await flash(t, folder, ['--sha256', sum, '--image', packed]);
    t.is(ended.code, 0, ended.stderr);
    t.regex(bootFile(folder, 'cmdline.txt'), /^console=tty1/);
    t.is(bootFile(folder, 'ssh'), '');
  });
}

test('flash --show: reads the settings as Ansible does, from YAML with variable folders and from INI', async (t) => {
  const folder = temporaryFolder(t);
  const file = (name: string, text: string): string => {
    const path = join(folder, name);
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, text);
    return path;
  };
  const vars = `ansible_user: admin\nbramble_gateway: 10.0.0.1\nbramble_authorized_keys: ['${KEY}']\n`;
  file('vars/group_vars/all.yml', `${vars}net: 10.0.0\n`);
  file('vars/host_vars/pi1.yml', 'ansible_host: "{{ net }}.21"\n');
  const ini = `[bramble]\npi[1:3] ansible_host=10.0.0.21\n[all:vars]\nansible_user=admin\nbramble_gateway=10.0.0.1\nbramble_authorized_keys=['${KEY}']\n`;
  const inventories = [
    file('vars/inventory.yml', 'bramble: { hosts: { pi1: { ansible_host: 10.0.0.11 } } }\n'),
    file('ini/hosts.ini', ini),
  ];
  for (const inventory of inventories) {
    const args = [join(ROOT, 'deploy/flash/main.ts'), '--node', 'pi1', '--show', '--inventory', inventory];
    const { code, stdout, stderr } = await startProgram(t, process.execPath, args, { folder }).ended;
    t.is(code, 0, stderr);
    t.deepEqual(parse(stdout.toString()), {
      name: 'pi1',
      address: { ip: '10.0.0.21', prefix: 24, gateway: '10.0.0.1', nameServers: [] },
      user: 'admin',
      authorizedKeys: [KEY],
      timeServers: [],
    });
  }
});

test('flash: an image that is damaged, or has no known checksum, is not written', async (t) => {
  const folder = temporaryFolder(t);
  const image = makeImage(folder, { 'cmdline.txt': CMDLINE });
  const unknown = await flash(t, folder);
  t.is(unknown.code, 1);
  t.regex(unknown.stderr, /Cannot tell whether os\.img\.xz is whole/);
  writeFileSync(`${image}.sha256`, `${'0'.repeat(64)}  os.img.xz\n`);
  const damaged = await flash(t, folder);
  t.is(damaged.code, 1);
  t.regex(damaged.stderr, /os\.img\.xz is damaged or another file/);
  t.throws(() => readFileSync(join(folder, 'card.img')), { code: 'ENOENT' });
});

test('flash: says which file is missing, and where an inventory comes from', async (t) => {
  const folder = temporaryFolder(t);
  const withoutInventory = await flash(t, folder, ['--inventory', 'none.yml']);
  t.regex(withoutInventory.stderr, /there is no .*none\.yml: copy ansible\/inventory\.example there/);
  const withoutImage = await flash(t, folder);
  t.regex(withoutImage.stderr, /there is no .*os\.img\.xz\n/);
});
