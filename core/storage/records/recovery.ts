/**
 * Finds the logs' segments at startup and checks them against the manifest. format.ts lists the states that a crash can
 * leave.
 *
 * With many files, startup only checks that they exist. The scrubber (scrubber.ts) verifies them in the background, and
 * the WAL replay reuses leftover files instead of rewriting them.
 */

import { CONCURRENT_FILE_OPERATIONS_MAX, FILE_CHUNK_BYTES, VERIFY_AT_OPEN_BYTES } from '../../base/limits.ts';
import type { LogInfo } from '../../state-machine/commands.ts';
import { forEachConcurrently } from '../fs/concurrency.ts';
import type { HandleCache } from '../fs/handle-cache.ts';
import { DamageError } from '../interface.ts';
import type { ManifestFiles } from '../snapshot-file.ts';
import {
  dataPath,
  type Files,
  indexPath,
  loadBase,
  newSegment,
  ORIGIN,
  type Position,
  parseIndexName,
  readHeader,
  readPosition,
  type Segment,
  type SegmentName,
  STORE_DIRECTORY,
  truncateSegment,
} from './format.ts';
import { type Log, newLog, readLog, segmentAt, tailStart } from './log.ts';
import { hasVerifyMarker } from './verify-marker.ts';

/** Records [from, to) that were not verified at startup. */
export interface Unverified {
  readonly log: Log;
  readonly from: number;
  readonly to: number;
  /** The log's end in the manifest, if the segments were not checked against it at startup either. */
  readonly end?: Position;
}

export interface RecoveredRecords {
  readonly logs: readonly Log[];
  readonly unverified: readonly Unverified[];
  /** True if there are too many files to check and repair them at start. */
  readonly isRepairDeferred: boolean;
  /** The paths of all files in the store, and of those that the manifest does not need. */
  readonly found: readonly string[];
  readonly leftovers: readonly string[];
  readonly generationMax: number;
}

/** Changes nothing. Throws a DamageError that names the file and the offset. */
export async function recoverRecords(
  { fileSystem, handles }: Files,
  manifest: { readonly logs: readonly LogInfo[] } & ManifestFiles,
  limits: { readonly verifyBytesMax?: number; readonly logsMax?: number },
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
        const missing = [dataPath(name), indexPath(name)].filter((path) => !unusedPaths.delete(path));
        // An empty segment may be torn, but its header can be rebuilt from the manifest.
        if (name.first > 0 && name.first === info.count)
          return { ...newSegment(name, timing, end), isInherited: isTrusted };
        if (missing[0] !== undefined) throw new DamageError('it is missing', missing[0], 0);
        const base = name.first === 0 && info.start === 0 ? ORIGIN : null;
        return { ...newSegment(name, timing, base), exists: true, isInherited: true, isSynced: true };
      },
    );
    // A follower that was short of disk space may have saved records that its state machine has not applied yet.
    return { ...newLog(info, segments, end), staged: info.count };
  });
  // A log has at least two files.
  const isRepairDeferred = isTrusted && names.length > 2 * (limits.logsMax ?? Number.POSITIVE_INFINITY);
  const unverified = isRepairDeferred
    ? logs.map((log) => ({ log, from: log.start, to: log.end.ordinal, end: log.end }))
    : await verify(handles, logs, limits.verifyBytesMax ?? VERIFY_AT_OPEN_BYTES);
  return { logs, unverified, isRepairDeferred, found, leftovers: [...unusedPaths], generationMax };
}

function neededSegments({ start, count }: LogInfo, names: readonly SegmentName[]): SegmentName[] {
  const sorted = names
    .filter(({ first }) => first < count || first <= start)
    .sort((a, b) => a.first - b.first);
  return sorted.slice(sorted.findLastIndex(({ first }) => first <= start));
}

/** Verifies whole logs until `bytesMax` is used up, and only the tails of the rest. Returns the unverified ranges. */
async function verify(handles: HandleCache, logs: readonly Log[], bytesMax: number): Promise<Unverified[]> {
  const unverified: Unverified[] = [];
  let remainingBytes = bytesMax;
  await forEachConcurrently(logs, CONCURRENT_FILE_OPERATIONS_MAX, async (log) => {
    const { start, end } = log;
    await checkSegments(handles, log, end);
    const bytes = end.bytes - ((log.segments[0] as Segment).base as Position).bytes;
    let from = start;
    if (bytes <= remainingBytes) remainingBytes -= bytes;
    else from = (await tailStart(handles, log, { from, end, bytesMax: FILE_CHUNK_BYTES })).ordinal;
    if (from > start) unverified.push({ log, from: start, to: from });
    while (from < end.ordinal) {
      from += (await readLog(handles, log, { from, to: end.ordinal, bytesMax: FILE_CHUNK_BYTES })).records
        .length;
    }
  });
  return unverified;
}

/** Throws a DamageError unless each segment ends where the next begins, and the last one at the manifest's `end`. */
export async function checkSegments(handles: HandleCache, log: Log, end: Position): Promise<void> {
  const { start } = log;
  const segments = log.segments.slice(segmentAt(log, start), segmentAt(log, end.ordinal) + 1);
  let expected = end;
  for (const segment of segments.filter(({ exists }) => exists).reverse()) {
    const path = indexPath(segment);
    const base = await readHeader(handles, segment);
    if (base.ordinal > start && segment.first === 0) {
      throw new DamageError(
        `it begins with record ${base.ordinal}, but the snapshot needs the records from ${start}`,
        path,
        0,
      );
    }
    segment.base = base;
    const { ordinal } = expected;
    const { bytes, chain } = await readPosition(handles, segment, ordinal);
    if (bytes !== expected.bytes || chain !== expected.chain) {
      const found = `record ${ordinal} begins at byte ${bytes} with chain value ${chain}`;
      throw new DamageError(`${found}, not at byte ${expected.bytes} with ${expected.chain}`, path, 0);
    }
    expected = base;
  }
}

/** Truncates whatever an earlier process wrote beyond the ends of a log's segments. */
export async function truncateInherited(files: Files, log: Log): Promise<void> {
  for (const [at, segment] of log.segments.entries()) {
    const next = log.segments[at + 1];
    // A new generation is a copy that the durable manifest does not name, so recovery still needs all of this segment.
    if (next !== undefined && next.generation !== segment.generation) continue;
    // If records are pending, the writer compares them with the existing contents.
    if (!segment.isInherited || (next === undefined && log.pending.length > 0)) continue;
    await truncateSegment(
      files,
      segment,
      next === undefined ? log.written : await loadBase(files.handles, next),
    );
  }
}
