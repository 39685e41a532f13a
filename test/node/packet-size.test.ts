import { mkdirSync, writeFileSync } from 'node:fs';
import type { networkInterfaces } from 'node:os';
import { join } from 'node:path';
import test from 'ava';
import { currentPacketBytesMax, packetBytesMax } from '#core/node/packet-size.ts';
import { temporaryFolder } from '../support/processes.ts';

test('packetBytesMax: returns the smallest MTU of the external interfaces, or null if the system does not report it', (t) => {
  const folder = temporaryFolder(t);
  for (const [name, bytes] of [
    ['lo', 1_000],
    ['eth0', 1_500],
    ['wg0', 1_420],
  ] as const) {
    mkdirSync(join(folder, name));
    writeFileSync(join(folder, name, 'mtu'), `${bytes}\n`);
  }
  const names = {
    lo: [{ internal: true }],
    eth0: [{ internal: false }],
    wg0: [{ internal: false }],
    gone: [{ internal: false }],
  };
  const interfaces = names as unknown as ReturnType<typeof networkInterfaces>;
  t.is(packetBytesMax(interfaces, folder), 1_420);
  t.is(packetBytesMax(interfaces, join(folder, 'none')), null);
});

test('currentPacketBytesMax: notices an interface that appears after the start', (t) => {
  let [size, now]: [number | null, number] = [null, 0];
  const current = currentPacketBytesMax(
    () => size,
    () => now,
  );
  t.is(current(), null);
  [size, now] = [1_420, 60_000];
  t.is(current(), 1_420);
});
