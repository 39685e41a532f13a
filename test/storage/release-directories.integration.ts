// The storages of earlier releases, from git history, and the current one open each other's directories.

import { readdir } from 'node:fs/promises';
import { pathToFileURL } from 'node:url';
import test from 'ava';
import { Prng } from '#core/base/prng.ts';
import type { StorageOptions } from '#core/storage/disk-storage.ts';
import { realFileSystem } from '#core/storage/fs/real-file-system.ts';
import type { Storage } from '#core/storage/interface.ts';
import { CRASH_STATES, FaultyFileSystem } from '../support/faulty-file-system.ts';
import { temporaryFolder } from '../support/processes.ts';
import { release } from '../support/releases.ts';
import { scale } from '../support/scale.ts';
import {
  abandonedClock,
  LogModel,
  openTest,
  TEST_RESERVE_BYTES,
  TestLogger,
} from '../support/storage-kit.ts';
import { assertRecords, DIRECTORY, dataFiles, openAt, save, TINY } from './record-kit.ts';
import { modelAfter, recover, run, TRIMS } from './steps.ts';

async function storageOf(commit: Parameters<typeof release>[0]) {
  const source = new URL('../core/storage/disk-storage.ts', pathToFileURL((await release(commit)).entry));
  return (await import(source.href)) as { openStorage(options: StorageOptions): Promise<Storage> };
}

const [f2b6ee89, c07638f2] = [await storageOf('f2b6ee89'), await storageOf('c07638f2')];
const PLAN = { steps: TRIMS, snapshotsAfter: [7, 10] };

type Open = (disk: FaultyFileSystem, logsCheckedMax: number) => Promise<Storage>;

function openOld(options: Partial<StorageOptions>, old = f2b6ee89): Promise<Storage> {
  const ports = {
    fileSystem: realFileSystem,
    clock: abandonedClock,
    entropy: new Prng(1),
    logger: new TestLogger(),
  };
  return old.openStorage({ directory: DIRECTORY, reserveBytes: TEST_RESERVE_BYTES, ...ports, ...options });
}

/** Release 0.9.0 stores every log with retention in segments. */
async function openSegmenting(options: Partial<StorageOptions>): Promise<Storage> {
  const storage = await openOld({ ...TINY, ...options }, c07638f2);
  const source = { version: () => 5, keep: () => ({ bytes: 100 }) };
  storage.setRetentionSource(source);
  return storage;
}

const segmenting: Open = (fileSystem, logsCheckedMax) => openSegmenting({ fileSystem, logsCheckedMax });
const released: Open = (fileSystem, logsCheckedMax) => openOld({ fileSystem, logsCheckedMax });
const atVersion4: Open = (disk, logsCheckedMax) =>
  openAt(disk, { keep: { bytes: 100 } }, { ...TINY, logsCheckedMax });
const atVersion5: Open = (disk, logsCheckedMax) => openAt(disk, {}, { ...TINY, logsCheckedMax });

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

for (const [title, first, second, third] of [
  ['f2b6ee89, then the current storage, then f2b6ee89', released, atVersion4, released],
  ['f2b6ee89, then the current storage at cluster version 5', released, atVersion5, atVersion5],
  ['the current storage, then f2b6ee89', atVersion4, released, atVersion4],
  ['0.9.0, then the current storage, then 0.9.0', segmenting, atVersion5, segmenting],
] as const) {
  test(`a directory survives a power cut at every call of its trims: ${title}`, async (t) => {
    const whole = new FaultyFileSystem();
    await run(await first(whole, 100), PLAN, { durable: 0 });
    const stride = scale(10) < 10 ? 5 : 1;
    for (let crashAt = whole.calls + 1; crashAt > 0; crashAt -= stride) {
      const disk = new FaultyFileSystem();
      disk.crashAt = crashAt;
      const progress = { durable: 0 };
      await Promise.race([disk.crashed, first(disk, 100).then((storage) => run(storage, PLAN, progress))]);
      for (const [at, left] of CRASH_STATES.entries()) {
        const after = disk.powerCut(left);
        const logsCheckedMax = (crashAt + at) % 2 === 0 ? 100 : 0;
        const both = async (): Promise<void> => {
          await resume(await second(after, logsCheckedMax), progress.durable);
          await resume(await third(after.reboot(), 100), progress.durable);
        };
        await t.notThrowsAsync(both, `crash at call ${crashAt}, names ${left.names}, data ${left.data}`);
      }
    }
  });
}

test('the segments of 0.9.0 become one whole file, even after a power cut at any call', async (t) => {
  const [original, model] = [new FaultyFileSystem(), new LogModel()];
  const first = await segmenting(original, 100);
  first.applyFiles([
    model.create(1, 'a'),
    ...Array.from({ length: 9 }, (_, at) => model.append(1, `record ${at}`)),
  ]);
  await save(first, model, 1);
  await first.close();
  t.notDeepEqual(original.get(`${DIRECTORY}/files/a`), model.plain(1));
  const merge = async (disk: FaultyFileSystem): Promise<true> => {
    const storage = await atVersion5(disk, 100);
    await storage.filesWritten();
    await storage.saveSnapshot(model.snapshot(1));
    await assertRecords(storage, model);
    t.deepEqual(await disk.list(`${DIRECTORY}/files`), ['a']);
    t.deepEqual(disk.get(`${DIRECTORY}/files/a`), model.plain(1));
    t.is(Object.keys(dataFiles(disk)).length, 1);
    await storage.close();
    return true;
  };
  for (let crashAt = 1, isComplete = false; !isComplete; crashAt++) {
    const disk = original.reboot();
    disk.crashAt = crashAt;
    isComplete = (await Promise.race([disk.crashed, merge(disk)])) === true;
    for (const left of CRASH_STATES) await merge(disk.powerCut(left));
  }
});

test('f2b6ee89 refuses a directory with segments, and does not quarantine it', async (t) => {
  const directory = temporaryFolder(t);
  await run(await openSegmenting({ directory }), PLAN, { durable: 0 });
  const before = await readdir(directory, { recursive: true });
  await t.throwsAsync(openOld({ directory, setsDamageAside: true }));
  t.deepEqual(await readdir(directory, { recursive: true }), before);
  await resume(await openTest(directory), TRIMS.length);
});
