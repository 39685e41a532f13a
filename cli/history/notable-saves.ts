/** Chooses the earlier saves that `folder history` lists, since a busy service has a thousand of them. */

import type { Summary } from '../../service-manager/folder/replay.ts';

const LATEST = 3;
const AGES_MS = [1, 5, 15, 60, 360, 1_440, 10_080].map((minutes) => minutes * 60_000);

/**
 * The oldest and the latest few, one for each age, and those just before the largest losses of files and of bytes.
 * `saves` ends with the last save, which the result omits.
 */
export function notableSaves(saves: readonly Summary[]): Summary[] {
  const earlier = saves.slice(0, -1);
  const lastAt = saves.at(-1)?.changedAt ?? 0;
  const beforeLargestLoss = (field: 'files' | 'bytes'): Summary | undefined => {
    const losses = earlier.map((save, index) => save[field] - (saves[index + 1] as Summary)[field]);
    return earlier[losses.lastIndexOf(losses.reduce((a, b) => Math.max(a, b), 1))];
  };
  const chosen = new Set([
    earlier[0],
    ...earlier.slice(-LATEST),
    ...AGES_MS.map((ageMs) => earlier.findLast(({ changedAt }) => lastAt - changedAt >= ageMs)),
    beforeLargestLoss('files'),
    beforeLargestLoss('bytes'),
  ]);
  return earlier.filter((save) => chosen.has(save));
}
