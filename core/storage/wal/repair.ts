/** Prepares a recovered WAL for new records. Recovery itself is read-only (recovery.ts). */

import { assert } from '../../base/assert.ts';
import { type FileSystem, withFile } from '../fs/file-system.ts';
import { segmentName, WAL_DIRECTORY } from './format.ts';
import type { RecoveredLog } from './recovery.ts';

/**
 * Truncates the torn tail and rewrites the last record. Without that, the server might acknowledge entries from a
 * page that never reached the disk: if Linux fails to write a page, it keeps the page as clean, and a later fdatasync
 * writes nothing and succeeds (Rebello et al., "Can Applications Recover from fsync Failures?", USENIX ATC 2020).
 * Earlier records need no second write, since each was durable before the next one was written.
 */
export async function repairWal(fileSystem: FileSystem, log: RecoveredLog): Promise<void> {
  const current = log.segments.at(-1);
  assert(current !== undefined, 'the WAL has no segment');
  await withFile(fileSystem, `${WAL_DIRECTORY}/${segmentName(current.number)}`, 'write', async (file) => {
    if (log.hasTail) await file.truncate(current.size);
    const record = new Uint8Array(log.sealed ? 0 : current.size - log.lastRecordAt);
    if (record.length > 0) {
      const size = await file.read(record, log.lastRecordAt);
      assert(
        size === record.length,
        () => `read only ${size} of the ${record.length} bytes of the last WAL record`,
      );
      await file.write(record, log.lastRecordAt);
    }
    await file.sync();
  });
}
