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

function partition(place: string | null): BlockDevice {
  return card({ path: '/dev/sdx1', type: 'part', mountpoints: [place] });
}

test('refusal: a card that is not in use may be written to', (t) => {
  t.is(refusal(card({ children: [partition(null)] }), IMAGE_BYTES, false), null);
});

test('refusal: a disk that is in use is refused, even with --yes', (t) => {
  for (const yes of [false, true]) {
    const used = (place: string): string | null =>
      refusal(card({ children: [partition(null), partition(place)] }), IMAGE_BYTES, yes);
    t.regex(used('/') ?? '', /own disk/);
    t.regex(used('/boot/firmware') ?? '', /own disk/);
    t.regex(used('[SWAP]') ?? '', /own disk/);
    t.regex(used('/media/me/photos') ?? '', /unmount \/media\/me\/photos first/);
    t.regex(refusal(partition(null), IMAGE_BYTES, yes) ?? '', /name the whole device/);
    t.regex(refusal(card({ size: 1e9 }), IMAGE_BYTES, yes) ?? '', /has 1.0 GB, but the image needs 3.0 GB/);
  }
});

test('refusal: a device larger than a card needs --yes', (t) => {
  const disk = card({ size: 2e12, model: 'Backup' });
  t.regex(refusal(disk, IMAGE_BYTES, false) ?? '', /\(Backup\) has 2000.0 GB, more than a card.*--yes/);
  t.is(refusal(disk, IMAGE_BYTES, true), null);
});
