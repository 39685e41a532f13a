/** Chooses the earlier saves that `folder history` lists, since a busy service has a thousand of them. */

import type { Summary } from '../../service-manager/folder/summaries.ts';

const LATEST = 3;
const AGES_MS = [1, 5, 15, 60, 360, 1_440, 10_080].map((minutes) => minutes * 60_000);

/** A change is unusual if it is this many times as large as the median. */
const UNUSUAL_FACTOR = 4;

type Candidate = Pick<Summary, 'changedAt' | 'files' | 'bytes'> &
  Partial<Pick<Summary, 'changedBytes' | 'isRestore'>>;

/** The indexes of the last restores, and of the largest and the last unusual changes. An emptied database keeps its size. */
function findEvents(saves: readonly Candidate[]): number[] {
  const sizeOf = (index: number): number => saves[index]?.changedBytes ?? 0;
  const indexes = [...saves.keys()].slice(1);
  const bySize = indexes.filter((index) => !saves[index]?.isRestore).sort((a, b) => sizeOf(a) - sizeOf(b));
  const medianBytes = sizeOf(bySize[(bySize.length - 1) >> 1] ?? 0);
  const unusual = bySize.filter((index) => sizeOf(index) > UNUSUAL_FACTOR * medianBytes);
  const restores = indexes.filter((index) => saves[index]?.isRestore);
  return [restores, unusual, unusual.toSorted((a, b) => a - b)].flatMap((events) => events.slice(-LATEST));
}

/**
 * The oldest and the latest few, one for each age, those just before the largest losses of files and of bytes, and
 * those on both sides of restores and unusual changes. `saves` ends with the last save, which the result omits.
 */
export function notableSaves<T extends Candidate>(saves: readonly T[]): T[] {
  const earlier = saves.slice(0, -1);
  const lastAt = saves.at(-1)?.changedAt ?? 0;
  const beforeLargestLoss = (field: 'files' | 'bytes'): T | undefined => {
    const losses = earlier.map((save, index) => save[field] - (saves[index + 1] as T)[field]);
    return earlier[losses.lastIndexOf(losses.reduce((a, b) => Math.max(a, b), 1))];
  };
  const chosen = new Set([
    earlier[0],
    ...earlier.slice(-LATEST),
    ...AGES_MS.map((ageMs) => earlier.findLast(({ changedAt }) => lastAt - changedAt >= ageMs)),
    beforeLargestLoss('files'),
    beforeLargestLoss('bytes'),
    ...findEvents(saves).flatMap((index) => [saves[index - 1], saves[index]]),
  ]);
  return earlier.filter((save) => chosen.has(save));
}
