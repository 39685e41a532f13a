// Helpers for the tests of the logs' record files.

import type { Retention } from '#core/state-machine/commands.ts';
import type { StorageOptions } from '#core/storage/disk-storage.ts';
import type { Storage } from '#core/storage/interface.ts';
import type { FaultyFileSystem } from '../support/faulty-file-system.ts';
import {
  abandonedClock,
  DIRECTORY,
  entry,
  type LogModel,
  modelTime,
  newStorage,
  openTest,
  writeDurably,
} from '../support/storage-kit.ts';

export { DIRECTORY };

/** Makes a snapshot of the model at `index`, so that everything is in the files. */
export async function save(storage: Storage, model: LogModel, index: number): Promise<void> {
  await writeDurably(storage, { entries: [entry(index)] });
  if (!(await storage.saveSnapshot(model.snapshot(index)))) throw new Error('no snapshot');
}

/** A disk with one log of a few records and a snapshot of it. */
export async function makeLog(
  texts: readonly string[],
  trim = 0,
): Promise<{ disk: FaultyFileSystem; model: LogModel }> {
  const { fileSystem, storage, model } = await newStorage();
  storage.applyFiles([model.create(1, 'a'), ...texts.map((text) => model.append(1, text))]);
  if (trim > 0) storage.applyFiles([model.trim(1, trim)]);
  await save(storage, model, 1);
  await storage.close();
  return { disk: fileSystem.reboot(), model };
}

/** With this segment size of the write-ahead log, a log's segment is full at 32 bytes, index entries included. */
export const TINY = { segmentBytes: 32 * 256 } as const;

/** Opens a storage whose logs all have the retention `keep`. */
export async function openAt(
  disk: FaultyFileSystem,
  cluster: { readonly keep?: Retention },
  options: Partial<StorageOptions> = {},
): Promise<Storage> {
  const storage = await openTest(DIRECTORY, { fileSystem: disk, clock: abandonedClock, ...options });
  storage.setRetentionSource({ keep: () => cluster.keep ?? {} });
  return storage;
}

/** The sizes of the data files in the store, by name. */
export function dataFiles(disk: FaultyFileSystem): Record<string, number> {
  const files = [...disk.contents()].filter(([path]) => path.endsWith('.data'));
  return Object.fromEntries(files.map(([path, { length }]) => [path.replace(/.*\//, ''), length]));
}

/** Throws unless the storage returns exactly the records that the model retains. */
export async function assertRecords(storage: Storage, model: LogModel): Promise<void> {
  for (const [id, log] of model.logs) {
    const { info, records } = log;
    const from = Math.min(info.count, Math.max(info.start, log.timedFrom));
    const expected = Array.from({ length: info.count - from }, (_, at) => modelTime(log, from + at)).join();
    const range = { from: info.start, to: info.count, bytesMax: Number.MAX_SAFE_INTEGER };
    const [{ records: found, times }, indexed] = await Promise.all([
      storage.readRecords(id, range),
      from < info.count ? storage.readTimes(id, { from, to: info.count }) : [],
    ]);
    if (times.join() !== expected || indexed.join() !== expected)
      throw new Error(`log ${id} has other times`);
    const isSame = found.length === info.count - info.start && Buffer.concat(found).equals(model.plain(id));
    if (!isSame) throw new Error(`log ${id} has ${found.length} records, or others than ${records.length}`);
  }
}
