/**
 * Makes the losing files of a newly chosen folder an `original` copy, so that a plan can name it. Otherwise its kind
 * would depend on whether the service still writes there before it stops, and later takeovers would delete it.
 */

import { type Forecast, predictCopy } from './forecast.ts';
import { LocalFolder, type Place } from './local-folder.ts';
import { readMarker, updateMarker } from './markers.ts';
import { nextCopyName } from './set-aside.ts';

const isTemporary = (forecast: Forecast): boolean =>
  forecast.situation.marker?.phase === 'held' && /^(previous|unsaved)-/.test(predictCopy(forecast) ?? '');

/** The result of `predictCopy` after `makeCopyLast`. */
export const predictLastingCopy = (forecast: Forecast): string | null =>
  isTemporary(forecast) ? nextCopyName(forecast.copies, 'original') : predictCopy(forecast);

export async function makeCopyLast({ path, patterns }: Place, forecast: Forecast): Promise<void> {
  if (!isTemporary(forecast)) return;
  const folder = new LocalFolder(path, patterns);
  const marker = await readMarker(folder);
  if (marker?.phase === 'held') await updateMarker(folder, { ...marker, wasDeclared: true });
}
