/** Checks that the folder which a user has named can follow a service, and declares its files the first. */

import { accessSync, constants, existsSync, realpathSync, statSync } from 'node:fs';
import process from 'node:process';
import { CONFIG_FOLDER, DATA_FOLDER } from '../../host/installation/paths.ts';
import type { Context } from '../../host/parsing/command.ts';
import { fromFolder, shellWord } from '../../host/parsing/paths.ts';
import { badConfiguration, CommandError, EXIT } from '../../host/process/exit.ts';
import { codeOf } from './file-calls.ts';
import { LimitError, LocalFolder, type Place } from './local-folder.ts';
import { readFirstMark, writeFirstMark } from './markers.ts';
import type { Owners } from './owners.ts';
import { surveyFolder } from './survey.ts';
import { describeOtherOwner, inspect } from './takeover.ts';

export class UnusableFolderError extends CommandError {
  /** The message as a clause, for the state of a node that is not ready. */
  readonly clause: string;
  constructor(path: string, cause: string, exit: number) {
    super(`Cannot use the folder ${path}: ${cause}`, exit);
    this.clause = `it cannot use the folder ${path}: ${cause}`;
  }
}

/** A missing folder is not created, because it may be on a disk that is not mounted. */
export function openFolder(context: Context, { path, patterns }: Place, owners?: Owners): LocalFolder {
  const refuse = (reason: string): Error => new UnusableFolderError(path, reason, EXIT.configuration);
  let folder: LocalFolder;
  try {
    if (!statSync(path).isDirectory()) throw new Error('it is not a folder');
    accessSync(path, constants.R_OK | constants.W_OK | constants.X_OK);
    folder = new LocalFolder(path, patterns, owners);
  } catch (error) {
    const reasons: Readonly<Record<string, string>> = {
      ENOENT: 'it does not exist; check its spelling, and then create it or mount its disk',
      EACCES: 'this user may not read and change it',
      EROFS: 'it is read-only',
    };
    throw refuse(reasons[codeOf(error)] ?? (error as Error).message);
  }
  const vital = findVitalPath(context, folder);
  if (vital !== null)
    throw refuse(`it contains ${vital}, which bramble needs. Name a folder that only the service uses`);
  return folder;
}

/** One of bramble's own paths in this folder, or null. */
export function findVitalPath({ settings, folder: base }: Context, folder: LocalFolder): string | null {
  const keyFile = settings.text('key-file');
  // A restore would move these away, and a save would publish the keys.
  const vital = [
    CONFIG_FOLDER,
    DATA_FOLDER,
    process.execPath,
    ...(keyFile === null ? [] : [fromFolder(base, keyFile)]),
  ];
  const paths = vital.map((path) => (existsSync(path) ? realpathSync(path) : path));
  return paths.find((path) => `${path}/`.startsWith(folder.path.replace(/\/?$/, '/'))) ?? null;
}

/** What the owner should know about a folder that `enable` was given. */
export async function reviewFolder(place: Place): Promise<Record<'notes' | 'warnings', readonly string[]>> {
  if (!existsSync(place.path)) return { notes: [], warnings: [] };
  const { excess, notes, warnings } = await surveyFolder(place).catch((error: Error) => ({
    excess: null,
    notes: [],
    warnings: [`cannot check the files in ${place.path}: ${error.message}`],
  }));
  if (excess === null) return { notes, warnings };
  const problem = `${excess}, so it would never be saved. Move files out of it, or leave them on this node with --exclude.`;
  // A standby's files lose to the save, and a holder's saves resume once its folder has shrunk.
  return { notes, warnings: [...warnings, `${place.path} is too large: ${problem}`] };
}

/** The declaration stays in the folder until its files are saved, or lose to a save that the cluster already has. */
export async function declareFirst(
  context: Context,
  name: string,
  place: Place,
  allowsEmpty: boolean,
  { isDryRun = false, knowsPatterns = true } = {},
): Promise<void> {
  const folder = openFolder(context, place);
  try {
    const { marker, isEmpty, error } = await inspect(folder);
    if (marker !== null && marker.name !== name) throw new Error(describeOtherOwner(folder, marker.name));
    // The owner has followed the advice below, and now repeats the command.
    const earlier = await readFirstMark(folder);
    const mayBeEmpty = allowsEmpty || (earlier?.name === name && earlier.mayBeEmpty);
    if (isEmpty && !mayBeEmpty) {
      const command = `bramble folder init ${shellWord(name)} ${shellWord(place.path)} --allow-empty`;
      throw new Error(`it is empty. If the service has no files on any node yet, run: ${command}`);
    }
    if (error instanceof LimitError && knowsPatterns)
      throw new Error(
        `${error.message}, so it would never be saved. Move files out of it, or leave them on this node with --exclude`,
      );
    if (isDryRun) return;
    // `folder init` does not know the service's patterns, which may bring the folder within the limits.
    if (error instanceof LimitError)
      context.output.message(
        `Warning: ${place.path} cannot be saved without --exclude, because ${error.message}.`,
      );
    await writeFirstMark(folder, { name, mayBeEmpty });
  } catch (error) {
    throw badConfiguration(
      `Cannot declare the files in ${place.path} the first: ${(error as Error).message}`,
    );
  }
}
