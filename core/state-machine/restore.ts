/**
 * Computes the state with which a cluster starts when it is restored from a backup.
 *
 * Clients may still hold numbers that the lost cluster issued after the backup, or that an earlier restore of the same
 * backup issued. The caller supplies a floor that is at least as high as all of them, and every number of the new
 * cluster is above it: fencing tokens, session ids, revisions and log ids.
 *
 * - Existing keys and logs are renumbered too. They may have been rolled back, and a watch that resumes from an old
 *   revision reports only keys with a higher one.
 * - The change history is compacted, so such a watch lists the keys again.
 * - Sessions, locks, leases, client ids and ephemeral keys end. Other keys keep the rest of their TTL.
 * - Records keep their times, and their offsets, which are positions in a log. A cursor names the cluster and the log
 *   id, so it detects the restore.
 * - Idempotency keys stay, so a retry of a write that the backup contains is not executed twice. It returns the original
 *   response, whose revision or log id no longer matches anything.
 */

import { assert } from '../base/assert.ts';
import type { MachineImage } from './image.ts';

/** The highest allowed floor. It leaves 10^15 numbers below 2^53, which last 30 years at a million per second. */
export const RESTORE_FLOOR_MAX = 8e15;

/** The highest fencing token, session id, log id or revision that was issued up to this state. */
export function highestIssued({ nextToken, nextSession, nextLog, revision }: MachineImage): number {
  return Math.max(nextToken - 1, nextSession - 1, nextLog - 1, revision);
}

/** `floor` must be in [highestIssued(image), RESTORE_FLOOR_MAX]. Logs keep their order and change only their ids. */
export function restoredImage(image: MachineImage, floor: number): MachineImage {
  assert(
    Number.isInteger(floor) && floor >= highestIssued(image) && floor <= RESTORE_FLOOR_MAX,
    () => `restore floor ${floor} is out of range`,
  );
  const ephemeralKeys = new Set(image.ephemeralKeys.map(({ key }) => key));
  const entries = image.entries.filter(({ key }) => !ephemeralKeys.has(key));
  // Keys keep the order of their revisions, in which a watch reports them.
  const revisions = entries.map(({ revision }) => revision).sort((a, b) => a - b);
  const renumbered = new Map(revisions.map((revision, rank) => [revision, floor + 1 + rank]));
  // Every field is listed, so that a new one does not compile until its behaviour in a restore is decided.
  return {
    index: image.index,
    nextSession: floor + 1,
    nextToken: floor + 1,
    nextLog: floor + 1 + image.logs.length,
    // This is above the floor even if there are no keys, so that a watch that resumes from the floor finds its revision
    // compacted.
    revision: floor + 1 + entries.length,
    sessions: [],
    locks: [],
    logs: image.logs.map((log, rank) => ({ ...log, id: floor + 1 + rank })),
    entries: entries.map((entry) => ({ ...entry, revision: renumbered.get(entry.revision) as number })),
    changes: [],
    keeps: image.keeps,
    recordTimes: image.recordTimes,
    timeBounds: image.timeBounds,
    ephemeralKeys: [],
    timeMs: image.timeMs,
    cachedResults: image.cachedResults,
    clientIds: [],
    keyExpiries: image.keyExpiries
      .filter(({ key }) => !ephemeralKeys.has(key))
      .map((expiry) => ({ ...expiry, revision: renumbered.get(expiry.revision) as number })),
  };
}
