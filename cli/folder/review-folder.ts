/** Finds what is probably wrong with a folder that the owner has prepared for a restore. */

import { type Entry, ROOT } from '../../service-manager/folder/format.ts';
import { parentOf, showPath } from '../../service-manager/folder/local-folder.ts';

type Files = ReadonlyMap<string, { readonly entry: Entry }>;

const describePaths = ([first, ...more]: readonly string[]): string =>
  `${showPath(first as string)}${more.length === 0 ? '' : ` and ${more.length} more`}`;

const topNames = (files: Files): string[] =>
  [...files.keys()].filter((path) => path !== ROOT && !path.includes('/'));

function reviewNames(present: Files, prepared: Files): string[] {
  const [expected, found] = [topNames(present), topNames(prepared)];
  if (expected.length === 0 || found.length === 0 || found.some((path) => present.has(path))) return [];
  const nested = [...prepared.keys()].find(
    (path) => path !== ROOT && present.has(path.slice(path.lastIndexOf('/') + 1)),
  );
  const advice =
    nested === undefined
      ? 'Check that it is the right one.'
      : `If you meant its subfolder ${showPath(parentOf(nested))}, restore that next.`;
  return [
    `the folder shares no name with the service’s files: it has ${describePaths(found)}, and the service has ${describePaths(expected)}. ${advice}`,
  ];
}

function mayWrite({ uid, gid }: Entry, entry: Entry): boolean {
  const bit = entry.uid === uid ? 0o200 : entry.gid === gid ? 0o020 : 0o002;
  return uid === 0 || entry.type === 'link' || (entry.mode & bit) !== 0;
}

/** The service's user is taken to be the owner of the file that is replaced, or else of the nearest folder. */
function reviewRights(present: Files, prepared: Files): string[] {
  const nearest = (path: string): Entry | undefined =>
    present.get(path)?.entry ?? (path === ROOT ? undefined : nearest(parentOf(path)));
  const unwritable = [...prepared].flatMap(([path, { entry }]) => {
    const model = nearest(path);
    return model !== undefined && mayWrite(model, model) && !mayWrite(model, entry) ? path : [];
  });
  if (unwritable.length === 0) return [];
  return [
    `the service’s user cannot write ${describePaths(unwritable)}. If it needs to, correct the mode or the owner with chmod or chown, and restore the folder again.`,
  ];
}

/** `prepared` has the owners with which it will be saved. Returns the warnings. */
export const reviewPrepared = (present: Files, prepared: Files): string[] => [
  ...reviewNames(present, prepared),
  ...reviewRights(present, prepared),
];
