import test from 'ava';
import { DamageError } from '#core/storage/interface.ts';
import { newStorage, openOn } from '../support/storage-kit.ts';
import { assertRecords, DIRECTORY, save } from './record-kit.ts';

const INDEX = `${DIRECTORY}/store/1-1.index`;
const GUARD = `${DIRECTORY}/snapshots/9999999999999998.snapshot`;

test('an index continues with times, and only a snapshot that has such a record locks out older programs', async (t) => {
  const { fileSystem, storage, model } = await newStorage();
  storage.applyFiles([model.create(1, 'a', 2), model.append(1, 'x'), model.append(1, 'y')]);
  await save(storage, model, 1);
  t.is(await fileSystem.status(GUARD), null);
  t.is(await storage.firstTime(1), null);
  storage.applyFiles([model.append(1, 'z')]);
  await save(storage, model, 2);
  await storage.close();
  t.is((await fileSystem.status(GUARD))?.type, 'directory');
  t.is(fileSystem.get(INDEX).length, 64 + 2 * 12 + 20);
  t.is(Buffer.from(fileSystem.get(`${DIRECTORY}/files/a`)).toString(), 'xyz');
  await t.notThrowsAsync(assertRecords(await openOn(fileSystem.reboot()), model));
});

test('any flipped bit in a time is found by a read', async (t) => {
  const { fileSystem, storage, model } = await newStorage();
  storage.applyFiles([model.create(1, 'a', 0), model.append(1, 'x')]);
  await save(storage, model, 1);
  await storage.close();
  for (let bit = 0; bit < 64; bit++) {
    const disk = fileSystem.reboot();
    const bytes = Uint8Array.from(disk.get(INDEX));
    bytes[64 + 12 + (bit >> 3)]! ^= 1 << (bit & 7);
    disk.put(INDEX, bytes);
    const reopened = await openOn(disk);
    await t.throwsAsync(reopened.readTimes(1, { from: 0, to: 1 }), { instanceOf: DamageError });
    await t.throwsAsync(reopened.readRecords(1, { from: 0, to: 1, bytesMax: 9 }), {
      instanceOf: DamageError,
    });
  }
});

test('a read of some offsets spans files and memory, and ends only at damage to one of them', async (t) => {
  const { fileSystem, storage, model } = await newStorage();
  storage.applyFiles([model.create(1, 'a', 0), ...[...'abcdef'].map((text) => model.append(1, text))]);
  await save(storage, model, 1);
  await storage.close();
  const disk = fileSystem.reboot();
  disk.put(`${DIRECTORY}/store/1-1.data`, Buffer.from('abc?ef'));
  const reopened = await openOn(disk);
  reopened.applyFiles([model.append(1, 'g'), model.append(1, 'h')]);
  const read = async (only: number[], bytesMax = 9): Promise<string> => {
    const { records, times } = await reopened.readRecords(1, { from: only[0]!, to: 8, bytesMax, only });
    t.is(times.length, records.length);
    return Buffer.concat(records).toString();
  };
  t.deepEqual(await Promise.all([read([0, 2, 5, 7]), read([0, 2, 5], 2), read([1, 3, 5])]), [
    'acfh',
    'ac',
    'b',
  ]);
  await t.throwsAsync(read([3, 5]), { instanceOf: DamageError });
});
