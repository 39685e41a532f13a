/** What an inventory's entry does to its folder: the saves follow a new address or name, and `first` declares the first files. */

import { existsSync } from 'node:fs';
import type { Context } from '../../host/parsing/command.ts';
import { shellWord } from '../../host/parsing/paths.ts';
import { LocalFolder, type Place } from '../folder/local-folder.ts';
import { readFirstMark, readMarker } from '../folder/markers.ts';
import { declareFirst } from '../folder/open-folder.ts';
import { renameMarkers, renameSaves } from '../folder/rename.ts';
import { readHead } from '../folder/replay.ts';
import { type Description, lockOfUnit, type UnitId } from './description.ts';
import { enabledUnits } from './installed.ts';
import { type Facts, readFolderFacts, withFirstMark, withNodeClient } from './plan-facts.ts';

/** Longer than a command waits, because a play decides by the result whether it may stop the service. */
const TIMEOUT_MS = 10_000;

/** The lock that the folder has followed, if no unit but those of `leaving` has it. Otherwise `lock`. */
async function findFormerLock(
  lock: string,
  { path, patterns }: Place,
  leaving: readonly UnitId[],
): Promise<string> {
  const folder = new LocalFolder(path, patterns);
  const former = ((await readMarker(folder)) ?? (await readFirstMark(folder)))?.name ?? lock;
  const hasLock = (unit: UnitId): boolean => unit.template !== 'work' && lockOfUnit(unit) === former;
  return enabledUnits().some(hasLock) && !leaving.some(hasLock) ? lock : former;
}

/** The folder as `markFolder` will leave it. */
export async function forecastEntryFolder(
  wanted: Description,
  { isFirst, isCreated, leaving }: { isFirst: boolean; isCreated: boolean; leaving: readonly UnitId[] },
): Promise<Pick<Facts, 'folder' | 'findings'>> {
  if (wanted.folder === null) return { folder: null, findings: [] };
  const { path } = wanted.folder;
  const lock = lockOfUnit(wanted);
  const former = await findFormerLock(lock, wanted.folder, leaving).catch(() => lock);
  const folder = await readFolderFacts(lock, wanted.folder, { former, timeoutMs: TIMEOUT_MS });
  // systemd creates a state directory only when the unit starts.
  if (isFirst && !isCreated && !existsSync(path))
    return {
      folder,
      findings: [`${path} does not exist. Check its spelling, and run site.yml again once it exists.`],
    };
  if (!isFirst || !folder?.isSaveKnown || (folder.situation.first ?? folder.situation.head) !== null)
    return { folder, findings: [] };
  if (folder.situation.marker === null) return { folder: withFirstMark(folder), findings: [] };
  // The plan warns that the folder follows another service, whose files must not be declared this one's.
  if (folder.situation.marker.name !== former) return { folder, findings: [] };
  const finding = `the cluster has no save of ${wanted.name}, but ${path} has been in use, so "first" is ignored. On the node with the newest files, run: sudo bramble folder init ${shellWord(lock)} ${shellWord(path)}`;
  return { folder, findings: [finding] };
}

/** Resolves to true if it has renamed the saves or declared the first files. */
export async function markFolder(context: Context, wanted: Description, isFirst: boolean): Promise<boolean> {
  const place = wanted.folder;
  if (place === null || !existsSync(place.path)) return false;
  const folder = new LocalFolder(place.path, place.patterns);
  const lock = lockOfUnit(wanted);
  const former = await findFormerLock(lock, place, []);
  const hasMoved = former !== lock;
  const mayBeFirst = isFirst && ((await readMarker(folder)) ?? (await readFirstMark(folder))) === null;
  if (!hasMoved && !mayBeFirst) return false;
  return withNodeClient(async (client) => {
    if (hasMoved) {
      await renameSaves(client, former, lock, undefined, (text) => context.output.message(text));
      await renameMarkers(folder, former, lock);
    } else if ((await readHead(client, lock)).head === null) await declareFirst(context, lock, place, true);
    else return false;
    return true;
  });
}
