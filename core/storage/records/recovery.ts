/**
 * Finds the logs' segments at startup. format.ts lists the states that a crash can leave.
 *
 * A start reads no records, so its time does not depend on their number: every read verifies them, and a check in the
 * background finds damage (integrity/scrubber.ts). With many files, a start does not even open them, and the WAL replay
 * reuses leftover files instead of rewriting them.
 */

import { equalBytes } from '../../base/bytes.ts';
import { CONCURRENT_FILE_OPERATIONS_MAX } from '../../base/limits.ts';
import { INDEX_ENTRY_BYTES } from '../../base/record-page.ts';
import type { LogInfo } from '../../state-machine/commands.ts';
import { forEachConcurrently } from '../fs/concurrency.ts';
import { readPart } from '../fs/damaged-files.ts';
import type { HandleCache } from '../fs/handle-cache.ts';
import { DamageError, unlessDamaged } from '../interface.ts';
import type { ManifestFiles } from '../snapshot-file.ts';
import {
  dataPath,
  encodePosition,
  type Files,
  indexOffset,
  indexPath,
  loadBase,
  newSegment,
  ORIGIN,
  parseIndexName,
  type SegmentName,
  STORE_DIRECTORY,
  truncateSegment,
} from './format.ts';
import { type Log, lastSegment, newLog } from './log.ts';
import { readRun } from './runs.ts';
import { hasVerifyMarker } from './verify-marker.ts';

export interface RecoveredRecords {
  readonly logs: readonly Log[];
  /** True if there are too many files to undo the effects of a crash at the start. */
  readonly isRepairDeferred: boolean;
  /** The paths of all files in the store, and of those that the manifest does not need. */
  readonly found: readonly string[];
  readonly leftovers: readonly string[];
  readonly generationMax: number;
}

/** Changes nothing. Throws a DamageError only for files that belong to another history than the manifest. */
export async function recoverRecords(
  { fileSystem, handles }: Files,
  manifest: { readonly logs: readonly LogInfo[] } & ManifestFiles,
  limits: { readonly logsMax?: number },
): Promise<RecoveredRecords> {
  const names = await fileSystem.list(STORE_DIRECTORY);
  const isTrusted = !hasVerifyMarker(names);
  const found = names.map((name) => `${STORE_DIRECTORY}/${name}`);
  const unusedPaths = new Set(found);
  const indexes = new Map<number, SegmentName[]>();
  let generationMax = 1;
  for (const name of names.flatMap((name) => parseIndexName(name) ?? [])) {
    if (!indexes.has(name.id)) indexes.set(name.id, []);
    indexes.get(name.id)?.push(name);
    generationMax = Math.max(generationMax, name.generation);
  }
  const logs = manifest.logs.map((info): Log => {
    const firstSegment = { id: info.id, generation: manifest.generations.get(info.id) ?? 0, first: 0 };
    const candidates = (indexes.get(info.id) ?? []).filter(
      ({ generation }) => generation === firstSegment.generation,
    );
    const end = { ordinal: info.count, bytes: info.bytes, chain: info.chain };
    const timing = { from: manifest.timedFrom.get(info.id) ?? Number.POSITIVE_INFINITY };
    const segments = neededSegments(info, [firstSegment, ...candidates.filter(({ first }) => first > 0)]).map(
      (name) => {
        for (const path of [dataPath(name), indexPath(name)]) unusedPaths.delete(path);
        // An empty segment may be torn, but its header can be rebuilt from the manifest.
        if (name.first > 0 && name.first === info.count)
          return { ...newSegment(name, timing, end), isInherited: isTrusted };
        const base = name.first === 0 && info.start === 0 ? ORIGIN : null;
        return { ...newSegment(name, timing, base), exists: true, isInherited: true, isSynced: true };
      },
    );
    // A follower that was short of disk space may have saved records that its state machine has not applied yet.
    return { ...newLog(info, segments, end), staged: info.count };
  });
  // A log has at least two files.
  const isRepairDeferred = isTrusted && names.length > 2 * (limits.logsMax ?? Number.POSITIVE_INFINITY);
  if (!isRepairDeferred)
    await forEachConcurrently(logs, CONCURRENT_FILE_OPERATIONS_MAX, (log) => checkHistory(handles, log));
  return { logs, isRepairDeferred, found, leftovers: [...unusedPaths], generationMax };
}

function neededSegments({ start, count }: LogInfo, names: readonly SegmentName[]): SegmentName[] {
  const sorted = names
    .filter(({ first }) => first < count || first <= start)
    .sort((a, b) => a.first - b.first);
  return sorted.slice(sorted.findLastIndex(({ first }) => first <= start));
}

/**
 * Throws if the last record is intact, but does not end where the manifest says. No failing disk does that, but files
 * from another directory do, and every record in them would pass its own verification.
 */
async function checkHistory(handles: HandleCache, log: Log): Promise<void> {
  const [segment, { ordinal }] = [lastSegment(log), log.end];
  const base = await unlessDamaged(loadBase(handles, segment));
  if (base === null || ordinal <= base.ordinal) return;
  const at = indexOffset(segment, base, ordinal - 1);
  const { bytes } = await readPart(handles, indexPath(segment), at, INDEX_ENTRY_BYTES);
  if (equalBytes(bytes, encodePosition(log.end))) return;
  if (
    (await unlessDamaged(readRun(handles, segment, { from: ordinal - 1, to: ordinal, bytesMax: 0 }))) !== null
  )
    throw new DamageError(
      `record ${ordinal - 1} is not the one that the snapshot has`,
      indexPath(segment),
      at,
    );
}

/** Truncates whatever an earlier process wrote beyond the ends of a log's segments. */
export async function truncateInherited(files: Files, log: Log): Promise<void> {
  for (const [at, segment] of log.segments.entries()) {
    const next = log.segments[at + 1];
    // A new generation is a copy that the durable manifest does not name, so recovery still needs all of this segment.
    if (next !== undefined && next.generation !== segment.generation) continue;
    // If records are pending, the writer compares them with the existing contents.
    if (!segment.isInherited || (next === undefined && log.pending.length > 0)) continue;
    const end = next === undefined ? log.written : await unlessDamaged(loadBase(files.handles, next));
    if (end !== null) await unlessDamaged(truncateSegment(files, segment, end));
  }
}
