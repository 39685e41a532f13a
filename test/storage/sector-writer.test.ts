// Small durable writes over zeros, on the real file system. The file ends up the same as with plain writes, but fewer
// bytes go to the disk.

import { readFileSync } from 'node:fs';
import { open } from 'node:fs/promises';
import test from 'ava';
import { Prng } from '#core/base/prng.ts';
import { realFileSystem } from '#core/storage/fs/real-file-system.ts';
import { SectorWriter } from '#core/storage/wal/sector-writer.ts';
import { temporaryFolder } from '../support/processes.ts';
import { same } from '../support/same.ts';

const SIZE = 16_384;

test.serial(
  'writeDurably: records over zeros, other writes between them, and a file that was reopened',
  async (t) => {
    const path = `${temporaryFolder(t)}/log`;
    const prng = new Prng(7);
    const expected = new Uint8Array(SIZE);
    await (await realFileSystem.open(path, 'create')).close();
    let file = await realFileSystem.open(path, 'write');
    await file.write(expected, 0);
    await file.sync();
    for (let at = 0; ;) {
      const record = prng.bytes(prng.between(1, prng.chance(0.1) ? 5_000 : 400));
      if (at + record.length > SIZE) break;
      await file.writeDurably(record, at, prng.chance(0.9) ? SIZE : undefined);
      expected.set(record, at);
      at += record.length;
      same(t, new Uint8Array(readFileSync(path)), expected);
      if (!prng.chance(0.05)) continue;
      await file.close();
      file = await realFileSystem.open(path, 'write');
    }
    await file.close();
  },
);

test.serial(
  'SectorWriter: writes sectors instead of pages, and only where it knows that the file holds zeros',
  async (t) => {
    const path = `${temporaryFolder(t)}/log`;
    const file = await open(path, 'w+');
    await file.write(new Uint8Array(SIZE));
    await file.sync();
    const writer = await SectorWriter.open(path);
    const read = async (target: Uint8Array, position: number) =>
      (await file.read(target, 0, target.length, position)).bytesRead;
    const record = new Uint8Array(200).fill(7);
    const written = () => Number(/^write_bytes: (\d+)/m.exec(readFileSync('/proc/self/io', 'latin1'))?.[1]);
    if (writer === null || !(await writer.write(record, { position: 0, zerosUntil: SIZE }, read))) {
      t.log('this file system or its disk does not support single-sector writes');
    } else {
      t.false(await writer.write(record, { position: 200, zerosUntil: 511 }, read));
      const before = written();
      for (let count = 1; count < 20; count++) {
        t.true(await writer.write(record, { position: 200 * count, zerosUntil: SIZE }, read));
      }
      const sectors = (written() - before) / 512;
      t.log(`${sectors} sectors for 19 records of 200 bytes`);
      t.true(sectors < 8 * 19, 'a page has eight sectors');
    }
    await writer?.close();
    await file.close();
    t.pass();
  },
);

// Other systems do not report how much address space a process has.
const onLinux = process.platform === 'linux' ? test.serial : test.serial.skip;
onLinux('SectorWriter: creating many WAL segments does not leak address space', async (t) => {
  const path = `${temporaryFolder(t)}/log`;
  await (await open(path, 'w+')).close();
  const gigabytes = () =>
    Number(/^VmSize:\s+(\d+)/m.exec(readFileSync('/proc/self/status', 'latin1'))?.[1]) / 1e6;
  await (await SectorWriter.open(path))?.close();
  const before = gigabytes();
  for (let count = 0; count < 10; count++) await (await SectorWriter.open(path))?.close();
  t.true(gigabytes() < before + 5, `${before} GB before, ${gigabytes()} GB after`);
});
