/** Reads and verifies the contents of a server's data directory. Read-only. */

import type { Logger } from '../../base/ports.ts';
import type { KnownBytes } from '../fs/damaged-files.ts';
import { asError, type FileSystem } from '../fs/file-system.ts';
import { HandleCache } from '../fs/handle-cache.ts';
import type { Backlog, Snapshot } from '../interface.ts';
import { type RecoveredRecords, recoverRecords } from '../records/recovery.ts';
import { readSnapshot } from '../snapshot-file.ts';
import { type RecoveredLog, recoverLog } from '../wal/recovery.ts';

export interface Contents {
  readonly snapshot: Snapshot | null;
  readonly snapshotFile: readonly KnownBytes[];
  /** The data that was verified but not kept in memory. Null unless the option `streams` is set. */
  readonly backlog: Backlog | null;
  /** The entries after the snapshot, and the segments that hold them. */
  readonly log: RecoveredLog;
  /** The logs' records up to the snapshot. */
  readonly records: RecoveredRecords;
  /** The open record files. The caller closes them. */
  readonly handles: HandleCache;
  /** Files that are no longer needed. */
  readonly leftovers: readonly string[];
}

/** Throws a DamageError that names the file and the offset. */
export async function readContents(
  fileSystem: FileSystem,
  options: {
    readonly storageId: string;
    readonly logger: Logger;
    /** If true, neither the snapshot's state nor the older part of a long WAL is kept in memory. */
    readonly streams?: boolean;
    /** With more logs than this, their files are not opened. By default all are. */
    readonly logsMax?: number;
  },
): Promise<Contents> {
  const { storageId, logger, streams = false, ...limits } = options;
  const { stored, leftovers } = await readSnapshot(fileSystem, storageId, streams);
  const snapshot = stored?.snapshot ?? null;
  const position = stored === null ? null : { ...stored.snapshot, segment: stored.segment };
  const source = { storageId, snapshot: position };
  const log = await recoverLog(fileSystem, streams ? { ...source, onSkipped: async () => {} } : source);
  const { skipped } = log;
  const backlog: Backlog | null = !streams
    ? null
    : {
        stateBytes: stored?.stateBytes ?? 0,
        readState: stored?.readState ?? (async () => {}),
        configuration: skipped?.configuration ?? null,
        readEntries: async (onSkipped) => {
          if (skipped !== null)
            await recoverLog(fileSystem, { ...source, onSkipped, skipsTo: skipped.last.index });
        },
      };
  const { generations = new Map(), timedFrom = new Map() } = stored ?? {};
  const handles = new HandleCache(fileSystem, {
    onError: (error) => logger.log('warn', 'a file could not be closed', { problem: asError(error).message }),
  });
  try {
    const manifest = { logs: snapshot?.logs ?? [], generations, timedFrom };
    const records = await recoverRecords({ fileSystem, handles }, manifest, limits);
    const snapshotFile = stored?.file ?? [];
    return {
      snapshot,
      snapshotFile,
      backlog,
      log,
      records,
      handles,
      leftovers: [...leftovers, ...log.leftovers],
    };
  } catch (error) {
    await handles.close();
    throw error;
  }
}
