/** Finds the version of a service's files that an owner has named. */

import { existsSync, realpathSync, statSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import process from 'node:process';
import type { Client } from '../../core/index.ts';
import { withClient } from '../../host/connection/client.ts';
import { thisNode } from '../../host/installation/node-config.ts';
import type { Context } from '../../host/parsing/command.ts';
import { fromFolder, shellWord } from '../../host/parsing/paths.ts';
import { CommandError, EXIT, exitForError } from '../../host/process/exit.ts';
import { saveInBackup } from '../../node-manager/backup/backup-saves.ts';
import { STATE_FOLDER } from '../../service-manager/folder/exclusions.ts';
import { codeOf } from '../../service-manager/folder/file-calls.ts';
import { relativePatterns } from '../../service-manager/folder/folder-flags.ts';
import { readIndex } from '../../service-manager/folder/history-index.ts';
import { LocalFolder, type Place } from '../../service-manager/folder/local-folder.ts';
import { ASIDE_NAME, readMarker } from '../../service-manager/folder/markers.ts';
import { findVitalPath } from '../../service-manager/folder/open-folder.ts';
import {
  earlierSave,
  filesIn,
  lastSave,
  SAVE_NAME,
  type Source,
} from '../../service-manager/folder/sources.ts';
import { STAGING } from '../../service-manager/folder/staging.ts';
import { findUnitFolder } from '../../service-manager/units/installed.ts';
import { localTime, parseSaveTime, TIME_EXAMPLES } from '../times.ts';
import { saveAtTime } from './save-by-time.ts';

export const LAST_SAVE = 'last-save';
export const THIS_NODE = 'this-node';
export const NO_FOLDER =
  'no unit on this node has a folder for a service of that name. Check the name in bramble status, or pass the folder with --folder';

export type Choice =
  | { readonly type: 'save'; sourceIn(client: Client): Source }
  /** `own` is the service's folder on this node, and `other` a folder that the owner has prepared. */
  | { readonly type: 'backup' | 'own' | 'other'; readonly source: Source }
  | { readonly type: 'copy'; readonly source: Source; readonly home: LocalFolder; readonly name: string };

export const describeError = (error: unknown): string =>
  `${(error as Error).message}${codeOf(error) === 'EACCES' ? '; use sudo' : ''}`;

/** Returns a handler that names the action, unless the error has a message and an exit code of its own. */
export function failing(action: string): (error: unknown) => never {
  return (error) => {
    throw exitForError(error) === null
      ? new CommandError(`${action}: ${describeError(error)}`, EXIT.no)
      : error;
  };
}

/** The service's folder on this node, from the flags or else from its unit. */
export function findPlace({ settings, folder: base }: Context, name: string): Place | null {
  const [given, unit] = [settings.text('folder'), findUnitFolder(name)];
  const path = given === null ? unit?.path : fromFolder(base, given);
  if (path === undefined) return null;
  return { path, patterns: relativePatterns(path, settings.list('exclude') ?? unit?.patterns ?? []) };
}

export async function openPlace(place: Place | null, name: string): Promise<LocalFolder> {
  if (place === null) throw new Error(NO_FOLDER);
  if (statSync(place.path, { throwIfNoEntry: false })?.isDirectory() !== true)
    throw new Error(
      `the service’s folder ${place.path} is missing. Create it for the service’s user, or use another node`,
    );
  const folder = new LocalFolder(place.path, place.patterns);
  const owner = (await readMarker(folder))?.name ?? name;
  if (owner !== name) throw new Error(`${place.path} follows ${JSON.stringify(owner)}`);
  return folder;
}

/** Whether a takeover is still moving files into this copy. */
export async function isIncomplete(folder: LocalFolder, copy: string): Promise<boolean> {
  const marker = await readMarker(folder);
  return marker?.phase === 'clearing' && marker.aside === copy;
}

/** The names that `folder history` prints take precedence over paths. */
async function pathOf(context: Context, name: string, version: string, place: Place | null): Promise<string> {
  if (version === THIS_NODE) return (await openPlace(place, name)).path;
  if (ASIDE_NAME.test(version)) return join((await openPlace(place, name)).path, STATE_FOLDER, version);
  const path = fromFolder(context.folder, version);
  return /^[^/]+\.backup$/.test(version) && !existsSync(path)
    ? join(thisNode.backupSettings().folder, version)
    : path;
}

/** An owner may have exported a version under its own name, and corrected the files there. */
export function warnOfNamesake({ folder, output }: Context, version: string): void {
  const isName =
    version === LAST_SAVE || version === THIS_NODE || SAVE_NAME.test(version) || ASIDE_NAME.test(version);
  if (isName && basename(folder) !== STATE_FOLDER && existsSync(fromFolder(folder, version)))
    output.message(
      `Warning: ${version} means the version of that name. For the folder here, write ./${version}.`,
    );
}

/** Only the cluster knows a folder's former names. Without it, the error lists the names that the backup has. */
export function backupSource(context: Context, path: string, name: string): Source {
  return saveInBackup(path, name, async () => {
    let formerNames: readonly string[] = [];
    await withClient(context, async (client) => {
      ({ formerNames } = await readIndex(client, name));
    }).catch(() => {});
    return formerNames;
  });
}

/** Null if `version` is no time. */
function chooseTime({ output }: Context, name: string, version: string): Choice | null {
  const now = Date.now();
  const timeMs = parseSaveTime(version, now);
  if (timeMs === null) return null;
  if (timeMs > now + 1_000)
    throw new Error(`${localTime(timeMs)} is in the future; this node’s clock shows ${localTime(now)}`);
  return {
    type: 'save',
    sourceIn: (client) => saveAtTime(client, name, timeMs, (text) => output.message(text)),
  };
}

/** With `isWhole`, a copy includes the files that the service now excludes, which may be why it was kept. */
export async function choose(
  context: Context,
  name: string,
  version: string,
  { isWhole = false } = {},
): Promise<Choice> {
  if (version === LAST_SAVE) return { type: 'save', sourceIn: (client) => lastSave(client, name) };
  if (SAVE_NAME.test(version))
    return { type: 'save', sourceIn: (client) => earlierSave(client, name, version) };
  const place = findPlace(context, name);
  const path = await pathOf(context, name, version, place);
  // An unset variable in a script must not mean the working directory.
  const stats = version === '' ? undefined : statSync(path, { throwIfNoEntry: false });
  // A folder that is named after a time keeps its meaning.
  const byTime = stats === undefined ? chooseTime(context, name, version) : null;
  if (byTime !== null) return byTime;
  if (stats === undefined)
    throw new Error(
      `this node has no version, folder or backup ${JSON.stringify(version)}. Each node has its own copies and backups, and a time is written like ${TIME_EXAMPLES}. To list the versions, run: ${process.getuid?.() === 0 ? 'sudo ' : ''}bramble folder history ${shellWord(name)}`,
    );
  if (!stats.isDirectory()) return { type: 'backup', source: backupSource(context, path, name) };
  const folder = new LocalFolder(path, place?.patterns ?? []);
  const vital = findVitalPath(context, folder);
  if (vital !== null)
    throw new Error(
      `${path} contains ${vital}, which belongs to bramble. Name a folder with only the service’s files`,
    );
  const [source, parent, copy] = [filesIn(folder), dirname(folder.path), basename(folder.path)];
  if (copy === STATE_FOLDER) throw new Error(`${path} has all the copies; name one of them`);
  if (basename(parent) === STATE_FOLDER && ASIDE_NAME.test(copy)) {
    const home = await openPlace({ path: dirname(parent), patterns: [] }, name);
    if (await isIncomplete(home, copy))
      throw new Error(`${copy} is incomplete until this node’s next takeover has ended`);
    return { type: 'copy', source: isWhole ? filesIn(new LocalFolder(path, [])) : source, home, name: copy };
  }
  const isOwn = place !== null && existsSync(place.path) && realpathSync(place.path) === folder.path;
  if (!isOwn && (await folder.stat(STAGING)) !== null && (await readMarker(folder)) === null)
    throw new Error(`${path} is incomplete, because its export has not finished. Export it again`);
  return { type: isOwn ? 'own' : 'other', source };
}
