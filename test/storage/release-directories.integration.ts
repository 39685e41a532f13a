// Today's storage opens the directories that a power cut has left to earlier releases, and the previous release opens
// today's.

import test from 'ava';
import type { Storage } from '#core/storage/interface.ts';
import { CRASH_STATES, type FaultyFileSystem } from '../support/faulty-file-system.ts';
import { previousReleaseFolder } from '../support/releases.ts';
import { scale } from '../support/scale.ts';
import { type Open, powerCuts, recordedPowerCuts, storageOf } from './old-directories.ts';
import { assertRecords, DIRECTORY, dataFiles, openAt, TINY } from './record-kit.ts';
import { modelAfter, recover, TRIMS } from './steps.ts';

const previous = await storageOf(previousReleaseFolder());
const current: Open = (disk, logsCheckedMax) =>
  openAt(disk, { keep: { bytes: 100 } }, { ...TINY, logsCheckedMax });
const withoutRetention: Open = (disk, logsCheckedMax) => openAt(disk, {}, { ...TINY, logsCheckedMax });

/** Replays the write-ahead log, checks the records, and takes a snapshot so that the next start needs the files. */
async function resume(storage: Storage, durable: number): Promise<void> {
  const { count } = recover(storage);
  if (count < durable) throw new Error(`${durable} steps were durable, ${count} are there`);
  const model = modelAfter(TRIMS, count);
  await storage.filesWritten();
  await assertRecords(storage, model);
  if (count > 0 && !(await storage.saveSnapshot(model.snapshot(count)))) throw new Error('no snapshot');
  await storage.close();
}

for (const [title, cuts, second, third] of [
  ['0.2.0, then the current storage', recordedPowerCuts('0.2.0'), current, withoutRetention],
  ['0.9.0, then the current storage', recordedPowerCuts('0.9.0'), withoutRetention, current],
  [
    'the previous release, then the current storage',
    powerCuts(previous, scale(10) < 10 ? 5 : 1),
    current,
    previous,
  ],
  [
    'the current storage, then the previous release',
    powerCuts(current, scale(10) < 10 ? 5 : 1),
    previous,
    current,
  ],
] as const) {
  test(`a directory survives a power cut during its trims: ${title}`, async (t) => {
    let number = 0;
    for await (const { disk, durable } of cuts) {
      const both = async (): Promise<void> => {
        await resume(await second(disk, number % 2 === 0 ? 100 : 0), durable);
        await resume(await third(disk.reboot(), 100), durable);
      };
      await t.notThrowsAsync(both, `power cut ${number++}`);
    }
  });
}

test('the segments of 0.9.0 become one whole file, even after a power cut at any call', async (t) => {
  const beforeTrim = TRIMS.findIndex(({ type }) => type === 'trim');
  const model = modelAfter(TRIMS, beforeTrim);
  const { disk: original } = recordedPowerCuts('0.9.0').findLast(({ durable }) => durable === beforeTrim)!;
  t.true(Object.keys(dataFiles(original)).length > 1);
  const merge = async (disk: FaultyFileSystem): Promise<true> => {
    await resume(await withoutRetention(disk, 100), beforeTrim);
    t.deepEqual(await disk.list(`${DIRECTORY}/files`), ['a']);
    t.deepEqual(disk.get(`${DIRECTORY}/files/a`), model.plain(1));
    t.is(Object.keys(dataFiles(disk)).length, 1);
    return true;
  };
  for (let crashAt = 1, isComplete = false; !isComplete; crashAt++) {
    const disk = original.reboot();
    disk.crashAt = crashAt;
    isComplete = (await Promise.race([disk.crashed, merge(disk)])) === true;
    for (const left of CRASH_STATES) await merge(disk.powerCut(left));
  }
});
