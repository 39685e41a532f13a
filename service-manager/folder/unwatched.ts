/** Records that a service has changed its files while no process could save them. */

import { STATE_FOLDER } from './exclusions.ts';
import type { LocalFolder } from './local-folder.ts';
import { updateMarker } from './markers.ts';
import { inspect } from './takeover.ts';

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
  await folder.remove(UNWATCHED_FILE);
}
