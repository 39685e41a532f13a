/**
 * Finds changes to a folder between its node's terms.
 *
 * | the files changed                                        | result                                            |
 * |----------------------------------------------------------|---------------------------------------------------|
 * | on a standby                                             | a note in `status`, since cron jobs do that too   |
 * | while the unit was disabled, or without one no `elect` ran | they are ahead: the service may have run alone  |
 * | during a stop that has ended on another node             | they are ahead                                    |
 * | after the last save before a rescue                      | they are ahead                                    |
 */

import { readContentId } from './compare.ts';
import type { Held, Marker, Setting } from './decision.ts';
import type { LocalFolder } from './local-folder.ts';
import {
  type IdleMark,
  readIdleMark,
  readMarker,
  readRemovalMark,
  updateMarker,
  writeIdleMark,
  writeMarker,
} from './markers.ts';
import { inspect, type Local } from './takeover.ts';

/** Stands for the fingerprint of files that cannot be listed, as above the size limit. */
const UNLISTED = 'unlisted';

const termOf = ({ token, number, base }: Held): string => [token, number, base?.token, base?.number].join();

/** Without a mark of this term, the final save is the last time at which the files were seen. */
async function readLastSeen(folder: LocalFolder, marker: Held): Promise<IdleMark> {
  const mark = await readIdleMark(folder);
  const term = termOf(marker);
  return mark?.term === term
    ? mark
    : { term, fingerprint: marker.fingerprint, isEdited: false, isLeft: false };
}

/** Another owner or time, as a package's script or a copy to a new disk gives them, is no change. */
async function differsFrom(
  folder: LocalFolder,
  { listing, isEmpty }: Local,
  contentId: string | undefined,
  signal?: AbortSignal,
): Promise<boolean> {
  if (isEmpty) return false;
  return (
    listing === null ||
    contentId === undefined ||
    (await readContentId(folder, listing, signal)) !== contentId
  );
}

async function look(folder: LocalFolder, marker: Held, signal?: AbortSignal) {
  const before = await readLastSeen(folder, marker);
  const local = await inspect(folder, signal);
  signal?.throwIfAborted();
  const fingerprint = local.fingerprint ?? UNLISTED;
  const isNew = fingerprint !== before.fingerprint;
  const hasChanged =
    isNew && before.fingerprint !== null && (await differsFrom(folder, local, marker.contentId, signal));
  return {
    isNew,
    hasChanged,
    mark: { ...before, fingerprint, isEdited: isNew ? hasChanged : before.isEdited },
  };
}

/** Whether a standby's files have been edited since its last term. */
export async function isEdited(folder: LocalFolder, signal?: AbortSignal): Promise<boolean> {
  const marker = await readMarker(folder);
  // Nobody should be advised to restore what a purge has left.
  if (marker?.phase !== 'held' || marker.isAhead || (await readRemovalMark(folder))) return false;
  const { isNew, mark } = await look(folder, marker, signal);
  if (isNew && !mark.isLeft) await writeIdleMark(folder, mark).catch(() => {});
  return mark.isEdited;
}

/** Ends the note about edits, because a save now has them. */
export async function forgetEdits(folder: LocalFolder, marker: Held, fingerprint: string): Promise<void> {
  await writeIdleMark(folder, { ...(await readLastSeen(folder, marker)), fingerprint, isEdited: false });
}

/** Records the files as bramble leaves them to their owner. A second call changes nothing. */
export async function markLeft(folder: LocalFolder, name: string): Promise<void> {
  const marker = await readMarker(folder);
  if (marker?.phase !== 'held' || marker.name !== name || (await readLastSeen(folder, marker)).isLeft) return;
  await writeIdleMark(folder, { ...(await look(folder, marker)).mark, isLeft: true });
}

/** The marker as `markReturned` would leave it in a unit. */
export async function predictMarker(folder: LocalFolder): Promise<Marker | null> {
  const marker = await readMarker(folder);
  if (marker?.phase !== 'held' || !(await readLastSeen(folder, marker)).isLeft) return marker;
  return (await look(folder, marker)).hasChanged ? { ...marker, isAhead: true } : marker;
}

/** Call it when a process begins to stand by. Outside a unit, the last one has left the files however it ended. */
export async function markReturned(folder: LocalFolder, isInUnit: boolean): Promise<void> {
  const marker = await readMarker(folder);
  if (marker?.phase !== 'held') return;
  const { isLeft, fingerprint } = await readLastSeen(folder, marker);
  if (fingerprint === null || (isInUnit && !isLeft)) return;
  const { hasChanged, mark } = await look(folder, marker);
  if (hasChanged) await updateMarker(folder, { ...marker, isAhead: true });
  if (isLeft) await writeIdleMark(folder, { ...mark, isLeft: false });
}

/** Marks the files as ahead unless they have this content, or come from a later save. */
export async function markIfDifferent(folder: LocalFolder, contentId: string | undefined): Promise<void> {
  const local = await inspect(folder);
  const { marker } = local;
  if (marker?.phase !== 'held' || (marker.base?.token ?? 0) > marker.token) return;
  if (await differsFrom(folder, local, marker.contentId ?? contentId))
    await updateMarker(folder, { ...marker, isAhead: true });
}

/** Marks the files as ahead unless they are those that the stop with this fencing token has saved. */
export async function markEdits(folder: LocalFolder, name: string, token: number): Promise<void> {
  const local = await inspect(folder);
  const { marker, isEmpty, fingerprint } = local;
  if (marker?.phase === 'held' && marker.token >= token) {
    const isUntouched = fingerprint !== null && fingerprint === marker.fingerprint;
    if (!isUntouched && (await differsFrom(folder, local, marker.contentId)))
      await updateMarker(folder, { ...marker, isAhead: true });
    return;
  }
  // The folder was replaced whole, so its files continue no save.
  const setting: Setting = { name, exclusions: folder.exclusions };
  const origin = { clusterId: '', firstToken: token, token, number: 0, base: null, fingerprint: null };
  if (!isEmpty) await writeMarker(folder, { ...setting, ...origin, phase: 'held', isAhead: true });
}
