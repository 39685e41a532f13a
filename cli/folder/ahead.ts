/** What a standby does with files that have more unsaved changes than a crash may lose. */

import { rm } from 'node:fs/promises';
import type { SaveId } from '../services/folders.ts';
import { isOutdated } from './decision.ts';
import { STATE_FOLDER } from './exclusions.ts';
import { isImmovable, type LocalFolder } from './local-folder.ts';
import { readMarker, updateMarker } from './markers.ts';
import { nextAsideName, setAside } from './set-aside.ts';
import { inspect, whileExclusive } from './takeover.ts';

/** The wrapper creates this file when it has stopped a service whose watcher had died or stalled. */
export const UNWATCHED_FILE = `${STATE_FOLDER}/unwatched`;

/** Nothing has saved what the service wrote without its watcher, and nothing has recorded that in the marker. */
export async function markIfUnwatched(folder: LocalFolder): Promise<void> {
  if ((await folder.stat(UNWATCHED_FILE)) === null) return;
  const { marker, listing } = await inspect(folder);
  // Each save updates the marker.
  const savedAtUs = 1_000 * ((await folder.stat(`${STATE_FOLDER}/state`))?.mtimeMs ?? 0);
  const hasChanged = listing === null || [...listing.values()].some(({ entry }) => entry.mtimeUs > savedAtUs);
  if (marker?.phase === 'held' && marker.fingerprint === null && hasChanged)
    await updateMarker(folder, { ...marker, isAhead: true });
  await rm(folder.at(UNWATCHED_FILE));
}

/**
 * Once a later holder has saved, these files can no longer win. They become a copy now, as the next restore would make
 * them, so that the report can name something that the owner may move or delete.
 */
export async function setAsideIfOutdated(folder: LocalFolder, head: SaveId): Promise<void> {
  if (!isOutdated(await readMarker(folder), head)) return;
  await whileExclusive(folder, async () => {
    const { marker, listing } = await inspect(folder);
    if (marker === null || !isOutdated(marker, head)) return;
    const { name, exclusions } = marker;
    const immovable = [...(listing?.unreadable ?? [])].flatMap(([path, entry]) =>
      isImmovable(entry) ? path : [],
    );
    const aside = await nextAsideName(folder, 'newer');
    await updateMarker(folder, { name, exclusions, phase: 'clearing', aside });
    await setAside(folder, aside, new Map(), immovable);
    await updateMarker(folder, { name, exclusions, phase: 'filling' });
  });
}
