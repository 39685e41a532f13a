import test from 'ava';
import { type BlockDevice, refusal } from '../../deploy/flash/device.ts';

const IMAGE_BYTES = 3e9;

function card(changes: Partial<BlockDevice> = {}): BlockDevice {
  return {
    path: '/dev/sdx',
    type: 'disk',
    size: 32e9,
    model: 'SD Card Reader ',
    mountpoints: [null],
    ...changes,
  };
}

function partition(mountpoint: string | null): BlockDevice {
  return card({ path: '/dev/sdx1', type: 'part', mountpoints: [mountpoint] });
}

test('refusal: a card that is not in use may be written to', (t) => {
  t.is(refusal(card({ children: [partition(null)] }), IMAGE_BYTES, false), null);
});

test('refusal: a disk that is in use is refused, even with --yes', (t) => {
  for (const yes of [false, true]) {
    const mountedAt = (mountpoint: string): string | null =>
      refusal(card({ children: [partition(null), partition(mountpoint)] }), IMAGE_BYTES, yes);
    t.regex(mountedAt('/') ?? '', /own disk/);
    t.regex(mountedAt('/boot/firmware') ?? '', /own disk/);
    t.regex(mountedAt('[SWAP]') ?? '', /own disk/);
    t.regex(mountedAt('/media/me/photos') ?? '', /unmount \/media\/me\/photos first/);
    t.regex(refusal(partition(null), IMAGE_BYTES, yes) ?? '', /name the whole device/);
    t.regex(refusal(card({ size: 1e9 }), IMAGE_BYTES, yes) ?? '', /has 1.0 GB, but the image needs 3.0 GB/);
  }
});

test('refusal: an empty reader, a locked SD card and a member of a volume group are refused', (t) => {
  t.regex(refusal(card({ size: 0 }), 0, true) ?? '', /insert the SD card/);
  t.regex(refusal(card({ ro: true }), 0, true) ?? '', /lock switch/);
  const member = { ...partition(null), children: [card({ path: '/dev/mapper/data', type: 'lvm' })] };
  t.regex(refusal(card({ children: [member] }), 0, true) ?? '', /in use by \/dev\/mapper\/data/);
});

test('refusal: an internal or USB disk with data needs --yes, but a used card does not', (t) => {
  const disk = card({ size: 256e9, rm: false, children: [partition(null)] });
  t.regex(refusal(disk, IMAGE_BYTES, false) ?? '', /disk with data.*--yes/);
  t.is(refusal(disk, IMAGE_BYTES, true), null);
  t.is(refusal({ ...disk, rm: true }, IMAGE_BYTES, false), null);
  t.is(refusal({ ...disk, path: '/dev/mmcblk0' }, IMAGE_BYTES, false), null);
});

test('refusal: a disk that is blank or has only Raspberry Pi OS needs no --yes', (t) => {
  const disk = card({ size: 256e9, rm: false });
  const labeled = (...labels: string[]) => ({
    ...disk,
    children: labels.map((label) => ({ ...partition(null), label })),
  });
  t.is(refusal(disk, IMAGE_BYTES, false), null);
  t.is(refusal(labeled('bootfs', 'rootfs'), IMAGE_BYTES, false), null);
  t.regex(refusal(labeled('bootfs', 'rootfs', 'photos'), IMAGE_BYTES, false) ?? '', /--yes/);
  t.regex(refusal({ ...disk, fstype: 'ext4' }, IMAGE_BYTES, false) ?? '', /--yes/);
});

test('refusal: a device larger than a card needs --yes', (t) => {
  const disk = card({ size: 2e12, model: 'Backup' });
  t.regex(refusal(disk, IMAGE_BYTES, false) ?? '', /\(Backup\) has 2.0 TB, more than a card.*--yes/);
  t.is(refusal(disk, IMAGE_BYTES, true), null);
});
