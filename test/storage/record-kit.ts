// Helpers for the tests of the logs' record files.

import type { Storage } from '#core/storage/interface.ts';
import { FaultyFileSystem } from '../support/faulty-file-system.ts';
import { abandonedClock, DurableWatch, entry, LogBook, openTest } from '../support/storage-kit.ts';

export const DIRECTORY = '/data';

/** Makes a snapshot of the book at `index`, so that everything is in the files. */
export async function save(storage: Storage, book: LogBook, index: number): Promise<void> {
  const watch = new DurableWatch(storage);
  await watch.reach(storage.write({ entries: [entry(index)] }));
  if (!(await storage.saveSnapshot(book.snapshot(index)))) throw new Error('no snapshot');
}

/** A disk with one log of a few records and a snapshot of it. */
export async function makeLog(
  texts: readonly string[],
  trim = 0,
): Promise<{ disk: FaultyFileSystem; book: LogBook }> {
  const fileSystem = new FaultyFileSystem();
  const storage = await openTest(DIRECTORY, { fileSystem });
  const book = new LogBook();
  storage.applyFiles([book.create(1, 'a'), ...texts.map((text) => book.append(1, text))]);
  if (trim > 0) storage.applyFiles([book.trim(1, trim)]);
  await save(storage, book, 1);
  await storage.close();
  return { disk: fileSystem.reboot(), book };
}

export function open(disk: FaultyFileSystem): Promise<Storage> {
  return openTest(DIRECTORY, { fileSystem: disk, clock: abandonedClock });
}
