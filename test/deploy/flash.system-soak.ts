// Runs the flasher on small images, with image files and loop devices as SD cards.

import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { parse } from 'yaml';
import { ROOT } from '../../deploy/build/places.ts';
import { openTarget } from '../../deploy/flash/target.ts';
import { verifyTarget } from '../../deploy/flash/write.ts';
import { type Ended, startProgram, temporaryFolder } from '../support/processes.ts';

const KEY = 'ssh-ed25519 AAAAC3NzaC1lZDI1NTE5 someone@laptop';
const INVENTORY = `
bramble:
  vars:
    bramble_authorized_keys: ['${KEY}']
    bramble_router: 192.168.1.1
    bramble_time_servers: [192.168.1.1]
  hosts:
    pi1:
      ansible_host: 192.168.1.11
`;
const CMDLINE = 'console=tty1 root=PARTUUID=1234-02 rootwait quiet\n';
const BOOT_OFFSET = 4 << 20;

/** A small image with the layout of Raspberry Pi OS: a boot partition with these files, and a root partition. */
function makeImage(
  folder: string,
  files: Readonly<Record<string, string>>,
  compress = 'xz -0 --keep os.img',
): string {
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
    ${compress}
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

/** Attaches card.img as a loop device, and returns the device's path. */
function attachCard(
  t: ExecutionContext,
  folder: string,
  sizeMiB: number,
  ...options: readonly string[]
): string {
  execFileSync('truncate', ['-s', `${sizeMiB}M`, 'card.img'], { cwd: folder });
  const args = ['--find', '--show', ...options, 'card.img'];
  const device = execFileSync('losetup', args, { cwd: folder, encoding: 'utf8' }).trim();
  t.teardown(() => void execFileSync('losetup', ['--detach', device]));
  return device;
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
  const ended = await flash(t, folder, [], attachCard(t, folder, 80));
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

for (const [archive, compress] of [
  ['os.img.gz', 'gzip -1 os.img'],
  ['os.zip', 'python3 -m zipfile -c os.zip os.img'],
] as const) {
  test(`flash: ${archive} is decompressed while it is written`, async (t) => {
    const folder = temporaryFolder(t);
    makeImage(folder, { 'cmdline.txt': CMDLINE }, compress);
    const sum = sha256(join(folder, archive));
    const ended = await flash(t, folder, ['--sha256', sum, '--image', archive]);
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
  const vars = `ansible_user: admin\nbramble_router: 10.0.0.1\nbramble_authorized_keys: ['${KEY}']\n`;
  file('vars/group_vars/all.yml', `${vars}net: 10.0.0\n`);
  file('vars/host_vars/pi1.yml', 'ansible_host: "{{ net }}.21"\n');
  const ini = `[bramble]\npi[1:3] ansible_host=10.0.0.21\n[all:vars]\nansible_user=admin\nbramble_router=10.0.0.1\nbramble_authorized_keys=['${KEY}']\n`;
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
  t.regex(unknown.stderr, /os\.img\.xz has no checksum/);
  writeFileSync(`${image}.sha256`, `${'0'.repeat(64)}  os.img.xz\n`);
  const damaged = await flash(t, folder);
  t.is(damaged.code, 1);
  t.regex(damaged.stderr, /os\.img\.xz is damaged or another file/);
  t.throws(() => readFileSync(join(folder, 'card.img')), { code: 'ENOENT' });
});

test('flash: names a missing inventory or image', async (t) => {
  const folder = temporaryFolder(t);
  const withoutInventory = await flash(t, folder, ['--inventory', 'none.yml']);
  t.regex(withoutInventory.stderr, /there is no .*none\.yml: copy ansible\/inventory\.example there/);
  const withoutImage = await flash(t, folder);
  t.regex(withoutImage.stderr, /there is no .*os\.img\.xz\n/);
});

test('flash: a defective image or an SD card that is too small is refused before the first write', async (t) => {
  const folder = temporaryFolder(t);
  const variants = `
    head -c 40M os.img >short.img; head -c 1M /dev/zero >blank.img
    gzip -1 <os.img | head -c -100 >short.gz
    cp os.img other.img; mdel -i other.img@@4M ::cmdline.txt
    cp os.img 32-bit.img; echo | mcopy -i 32-bit.img@@4M - ::kernel7.img`;
  makeImage(folder, { 'cmdline.txt': CMDLINE }, variants);
  writeFileSync(join(folder, 'card.img'), Buffer.alloc(8 << 20, 'photos'));
  const device = attachCard(t, folder, 8);
  const before = sha256(join(folder, 'card.img'));
  for (const [image, message] of Object.entries({
    'short.img': /is truncated/,
    'blank.img': /does not start with a boot partition/,
    'short.gz': /is damaged: gzip failed/,
    'other.img': /has no cmdline\.txt/,
    '32-bit.img': /32-bit system/,
    'os.img': /has 8\.4 MB, but the image needs 67 MB/,
  })) {
    const { code, stderr } = await flash(
      t,
      folder,
      ['--image', image, '--sha256', sha256(join(folder, image))],
      device,
    );
    t.is(code, 1, image);
    t.regex(stderr, message);
    t.is(sha256(join(folder, 'card.img')), before, image);
  }
});

test('openTarget: accepts only a writable, unused block device or a new image file', async (t) => {
  const folder = temporaryFolder(t);
  const refuses = (path: string, message: RegExp) => t.throwsAsync(openTarget(path, true), { message });
  writeFileSync(join(folder, 'notes'), 'keep');
  symlinkSync(join(folder, 'missing'), join(folder, 'link'));
  await refuses(join(folder, 'notes'), /already exists/);
  await refuses(join(folder, 'link'), /there is no device/);
  await refuses(join(folder, 'sdb'), /there is no device/);
  await refuses(join(folder, 'missing', 'card.img'), /there is no folder/);
  await refuses(folder, /use --boot-partition/);
  await refuses(attachCard(t, folder, 8, '--read-only'), /read-only/);
  t.false(existsSync(join(folder, 'missing')));
  const device = attachCard(t, folder, 8);
  await using _writer = (await openTarget(device, false)).writer;
  await refuses(device, /is in use/);
});

test('openTarget: a placeholder without data counts as a new image file', async (t) => {
  const path = join(temporaryFolder(t), 'card.img');
  for (const size of [0, 3 << 20]) {
    writeFileSync(path, Buffer.alloc(size));
    await (await openTarget(path, false)).writer.close();
  }
  writeFileSync(path, Buffer.concat([Buffer.alloc(3 << 20), Buffer.from('data')]));
  await t.throwsAsync(openTarget(path, true), { message: /already exists/ });
});

test('flash: a path in /dev that is not a device is refused, and no file is created', async (t) => {
  const folder = temporaryFolder(t);
  writeFileSync(join(folder, 'inventory.yml'), INVENTORY);
  writeFileSync(join(folder, 'os.img'), '');
  // The mount namespace has a /dev of its own, without any disk.
  const script = `
    mount -t tmpfs none /dev; mknod -m 666 /dev/null c 1 3; mkdir /dev/shm; echo stale >/dev/stale
    for name in card stale; do "$@" --device /dev/$name || true; done; ls /dev; cat /dev/stale`;
  const flasher = [
    process.execPath,
    join(ROOT, 'deploy/flash/main.ts'),
    '--node',
    'pi1',
    '--image',
    'os.img',
  ];
  const args = ['--mount', 'sh', '-ec', script, 'sh', ...flasher, '--inventory', 'inventory.yml'];
  const { stdout, stderr } = await startProgram(t, 'unshare', args, { folder }).ended;
  t.regex(stderr, /there is no device \/dev\/card.*\/dev\/stale is not a block device/s);
  t.is(stdout.toString(), 'null\nshm\nstale\nstale\n');
});

test('flash: a device with a mounted partition is refused', async (t) => {
  const folder = temporaryFolder(t);
  makeImage(folder, { 'cmdline.txt': CMDLINE }, 'cp os.img card.img');
  writeFileSync(join(folder, 'inventory.yml'), INVENTORY);
  const device = attachCard(t, folder, 64, '--partscan');
  const script = `partx --update ${device}; mount -o ro ${device}p2 root; "$@" --device ${device}`;
  const flasher = [process.execPath, join(ROOT, 'deploy/flash/main.ts'), '--node', 'pi1'];
  const flags = ['--image', 'os.img', '--inventory', 'inventory.yml'];
  const args = ['--mount', 'sh', '-ec', script, 'sh', ...flasher, ...flags];
  const { stderr } = await startProgram(t, 'unshare', args, { folder }).ended;
  t.regex(stderr, /is in use: unmount .*root first/);
});

test('verifyTarget: reads from the device, not from the page cache', async (t) => {
  const folder = temporaryFolder(t);
  const target = await openTarget(attachCard(t, folder, 8), false);
  await using writer = target.writer;
  const data = Buffer.alloc((5 << 20) + 512, 'image');
  await writer.write(data);
  await writer.sync();
  const checksum = createHash('sha256').update(data).digest('hex');
  await verifyTarget(target, data.length, checksum, () => {});
  // Corrupt the medium underneath the device's page cache.
  writeFileSync(join(folder, 'card.img'), 'X', { flag: 'r+' });
  await t.throwsAsync(
    verifyTarget(target, data.length, checksum, () => {}),
    { message: /different data/ },
  );
});
