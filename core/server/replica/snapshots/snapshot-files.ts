/** Compares a server's record files with a snapshot's manifest, and reconciles them. */

import { INDEX_ENTRY_BYTES, TIMED_ENTRY_BYTES } from '../../../base/record-page.ts';
import type { LogInfo } from '../../../state-machine/commands.ts';
import type { Storage } from '../../../storage/interface.ts';

/**
 * Returns a manifest that describes this server's record files. It may differ from `logs`, because a follower may trim
 * files ahead of its state machine. Returns null if an interrupted snapshot fetch has left other records in the files.
 */
export function manifestOf(storage: Storage, logs: readonly LogInfo[]): LogInfo[] | null {
  if (storage.fileStates().length !== logs.length) return null;
  const manifest: LogInfo[] = [];
  for (const log of logs) {
    const state = storage.fileState(log.id);
    if (state === null || state.start < log.start || state.count !== log.count || state.chain !== log.chain)
      return null;
    manifest.push(state.start === log.start ? log : { ...log, start: state.start });
  }
  return manifest;
}

/** Deletes the logs and trims the records that a manifest does not have. Returns whether the files now match it. */
export function reconcileFiles(storage: Storage, manifest: readonly LogInfo[]): boolean {
  const logsById = new Map(manifest.map((log) => [log.id, log]));
  for (const { id, name, start } of storage.fileStates()) {
    const log = logsById.get(id);
    if (log === undefined) storage.applyFiles([{ type: 'delete', id, name }]);
    else if (start < log.start) storage.applyFiles([{ type: 'trim', id, before: log.start }]);
  }
  return manifestOf(storage, manifest)?.every((log, at) => log === manifest[at]) ?? false;
}

/**
 * Trims the records that the leader's snapshot shows to be trimmed or deleted. Their removal is committed, so no client
 * can need them. A deleted log is only emptied, since entries for it may still arrive. Returns whether anything was
 * trimmed.
 */
export function trimAhead(storage: Storage, manifest: readonly LogInfo[]): boolean {
  const starts = new Map(manifest.map(({ id, start }) => [id, start]));
  const trims = storage.fileStates().flatMap(({ id, start, count }) => {
    const before = Math.min(count, starts.get(id) ?? count);
    return before > start ? [{ type: 'trim', id, before } as const] : [];
  });
  storage.applyFiles(trims);
  return trims.length > 0;
}

/** The disk space that a log's records take from a given position to its end. */
export function bytesFrom(
  log: LogInfo,
  position: { readonly count: number; readonly bytes: number },
  hasTimes: boolean,
): number {
  const entryBytes = hasTimes ? TIMED_ENTRY_BYTES : INDEX_ENTRY_BYTES;
  return Math.max(0, log.bytes - position.bytes + (log.count - position.count) * entryBytes);
}

/**
 * Bounds the disk space that the missing records need. The exact size is unknown, because a manifest does not give the
 * size of a log's trimmed part, nor which records have a time.
 */
export function missingBytes(
  storage: Storage,
  manifest: readonly LogInfo[],
): { bytesMin: number; bytesMax: number } {
  const missing = { bytesMin: 0, bytesMax: 0 };
  for (const log of manifest) {
    const current = storage.fileState(log.id) ?? { count: 0, bytes: 0 };
    if (log.start === log.count) continue;
    missing.bytesMax += bytesFrom(log, current, true);
    if (current.count >= log.start) missing.bytesMin += bytesFrom(log, current, false);
  }
  return missing;
}
