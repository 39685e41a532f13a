/**
 * Decides which copies a node keeps, and deletes the others.
 *
 * A node always keeps the last few copies of a kind. A service that fails at each start displaces those within a minute,
 * so the node also keeps *spare* copies, while its disk has room: the two on either side of the last quiet period. No
 * series of takeovers removes them, however long it lasts. Nor does one that resumes after days, as when the owner has
 * switched the failing service off meanwhile.
 *
 * Invariants:
 * - Only copies of the kinds `unsaved` and `previous` are ever deleted.
 * - The clock and the free space affect only the spare copies.
 * - A copy loses its name before its first file, so that no half-deleted copy can be restored.
 */

import { statfs } from 'node:fs/promises';
import { STATE_FOLDER } from './exclusions.ts';
import type { LocalFolder } from './local-folder.ts';
import { type Copy, listCopies } from './set-aside.ts';
import { removeTree } from './staging.ts';

/** Each kind has its own limit, so that routine moves do not displace the changes that a crash has left unsaved. */
const COPIES_KEPT = { unsaved: 3, previous: 1 } as const;
/** The longer periods cover a slow series, and one that the owner interrupts for a night. */
const QUIET_PERIODS_MS = { short: [5 * 60_000, 2 * 3_600_000], longest: 2 * 86_400_000 };
/** If this many copies precede the longest quiet period, it may only have interrupted their series. */
const SERIES_COPIES_MIN = 3;
/** Of consecutive series, a node keeps the beginnings of the first and of the last few. */
const SERIES_KEPT = 3;
/** Spare copies leave a tenth of the disk free, or this much, besides the room for the next restore. */
const RESERVE_BYTES_MAX = 2 ** 30;
const TRASH = `${STATE_FOLDER}/deleted`;

/** The copies after and before each quiet period, newest first. The oldest copy counts as following one. */
function findBeginnings(copies: readonly Copy[], periodMs: number): [Copy, ...Copy[]][] {
  return copies.flatMap((copy, index): [Copy, ...Copy[]][] => {
    const before = copies[index + 1];
    if (before === undefined) return [[copy]];
    // A gap in the numbers is no quiet period, since the copies from that time were deleted.
    return before.number === copy.number - 1 && copy.madeAt - before.madeAt >= periodMs
      ? [[copy, before]]
      : [];
  });
}

function chooseByAge(copies: readonly Copy[]): Copy[] {
  const beginnings = findBeginnings(copies, QUIET_PERIODS_MS.longest);
  const first = beginnings.findIndex(
    ([{ number }], index) => number - (beginnings[index + 1]?.[0].number ?? number) < SERIES_COPIES_MIN,
  );
  return [
    ...QUIET_PERIODS_MS.short.flatMap((periodMs) => findBeginnings(copies, periodMs)[0] ?? []),
    ...beginnings.filter((_, index) => index === first || index < Math.min(first, SERIES_KEPT)).flat(),
  ];
}

/** `copies` has the highest number first. In the result, `spare` has the oldest first. */
export function sortOut(copies: readonly Copy[]): { spare: Copy[]; expired: Copy[] } {
  const spare: Copy[] = [];
  const expired: Copy[] = [];
  for (const [kind, kept] of Object.entries(COPIES_KEPT)) {
    const series = copies.filter((copy) => copy.kind === kind);
    const chosen = chooseByAge(series);
    for (const copy of series.slice(kept)) (chosen.includes(copy) ? spare : expired).push(copy);
  }
  return { spare: spare.sort((a, b) => a.madeAt - b.madeAt), expired };
}

export const listSpareCopies = async (folder: LocalFolder): Promise<Copy[]> =>
  sortOut(await listCopies(folder)).spare;

export async function deleteCopy(folder: LocalFolder, { path }: Copy): Promise<void> {
  // Each copy has its own name there, so that one which resists does not keep the others.
  const trash = path.replace(`${STATE_FOLDER}/`, `${TRASH}.`);
  await folder.rename(path, trash);
  await removeTree(folder, trash);
}

/** `restoreBytes` is the room that the next restore will need. A copy that cannot be deleted only takes space. */
export async function deleteOldCopies(folder: LocalFolder, restoreBytes: number): Promise<void> {
  for (const path of await folder.children(STATE_FOLDER))
    if (/^\.(unsaved|previous)-\d+$/.test(path.replace(TRASH, '')))
      await removeTree(folder, path).catch(() => {});
  const { spare, expired } = sortOut(await listCopies(folder));
  for (const copy of expired) await deleteCopy(folder, copy).catch(() => {});
  for (const copy of spare) {
    const { bavail, blocks, bsize, ffree, files } = await statfs(folder.path);
    const reserveBytes = Math.min(RESERVE_BYTES_MAX, (blocks * bsize) / 10);
    if (blocks === 0 || (bavail * bsize >= reserveBytes + restoreBytes && ffree >= files / 10)) return;
    await deleteCopy(folder, copy).catch(() => {});
  }
}
