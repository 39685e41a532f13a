/** Finds the newest files of a service that this node has: its own, or a save on its server's disk or in a backup. */

import { existsSync } from 'node:fs';
import { readdir } from 'node:fs/promises';
import { hostname } from 'node:os';
import { join } from 'node:path';
import process from 'node:process';
import { escapeControls } from '../../core/base/printable.ts';
import { IDENTITY_NAME } from '../../core/storage/directory/identity.ts';
import { thisNode } from '../../host/installation/node-config.ts';
import { DATA_FOLDER } from '../../host/installation/paths.ts';
import type { Context } from '../../host/parsing/command.ts';
import { compactDuration } from '../../host/parsing/durations.ts';
import { CommandError, EXIT } from '../../host/process/exit.ts';
import { type LocalFolder, type Place, unlessMissing } from '../../service-manager/folder/local-folder.ts';
import {
  chooseNewest,
  installNewest,
  type NewestFiles,
  type StoredSave,
} from '../../service-manager/folder/newest-files.ts';
import { openFolder } from '../../service-manager/folder/open-folder.ts';
import type { Owners } from '../../service-manager/folder/owners.ts';
import { NoSaveError } from '../../service-manager/folder/sources.ts';
import { findSaveInBackup } from './backup-saves.ts';
import { findSaveOnServer } from './server-saves.ts';

export interface RescueFiles {
  readonly origin: 'this-node' | StoredSave['origin'];
  /** In milliseconds since 1970. */
  readonly savedAt: number;
  /** Which files they are, and how old, as a noun phrase. */
  readonly description: string;
  /** Clauses about the places that could not be used. */
  readonly warnings: readonly string[];
  /** The service must be stopped. Resolves to the path of the copy with the node's former files, if there is one. */
  install(): Promise<string | null>;
  close(): Promise<void>;
}

/** It changes nothing, and needs no majority. */
export async function findRescueFiles(
  context: Context,
  name: string,
  place: Place,
  owners?: Owners,
): Promise<RescueFiles> {
  const stores = { data: DATA_FOLDER, backups: thisNode.backupSettings().folder };
  const folder = openFolder(context, place, owners);
  // A temporary file gets the cluster's records.
  const umask = process.umask(0o077);
  return findRescueFilesIn(folder, name, stores, [hostname(), thisNode.read('server')?.node]).finally(() =>
    process.umask(umask),
  );
}

/** Whether this node's server has a save of the service. A directory that cannot be read must not prevent a rescue. */
export async function hasSaveOnServer(name: string, data = DATA_FOLDER): Promise<boolean> {
  if (!existsSync(join(data, IDENTITY_NAME))) return false;
  const umask = process.umask(0o077);
  const save = await findSaveOnServer(data, name).catch(() => null);
  process.umask(umask);
  await save?.close();
  return save !== null;
}

export async function findRescueFilesIn(
  folder: LocalFolder,
  name: string,
  { data, backups }: { readonly data: string; readonly backups: string },
  nodeNames: readonly (string | undefined)[] = [],
): Promise<RescueFiles> {
  const warnings: string[] = [];
  const warn = (text: string): void => void warnings.push(escapeControls(text));
  /** One place that cannot be read must not hide the others. */
  const attempt = <T>(path: string, read: Promise<T>): Promise<T | null> =>
    read.catch((error: Error) => {
      if (!(error instanceof NoSaveError)) warn(`cannot read ${path}: ${error.message}`);
      return null;
    });
  const server = existsSync(join(data, IDENTITY_NAME))
    ? await attempt(data, findSaveOnServer(data, name))
    : null;
  const saves: (StoredSave | null)[] = [server];
  const names = (await attempt(backups, unlessMissing(readdir(backups)))) ?? [];
  for (const file of names
    .filter((each) => each.endsWith('.backup'))
    .sort()
    .reverse())
    saves.push(await attempt(join(backups, file), findSaveInBackup(join(backups, file), name)));
  const close = async (): Promise<void> => server?.close();
  const refuse = (reason: string): Error =>
    new CommandError(`Cannot rescue "${name}" in ${folder.path}: ${reason}`, EXIT.no);
  try {
    const files = await chooseNewest(
      folder,
      name,
      saves.filter((save) => save !== null),
      warn,
    );
    if (files === null) {
      const causes = ['its files do not descend from a save, and this node has none', ...warnings];
      throw new Error(
        `${causes.join('; ')}. Copy a backup of the cluster into ${backups}, or use another node`,
      );
    }
    // During a stop, the owner may have replaced the folder with files that descend from no save.
    const mayBeEdited = nodeNames.some((node) => node !== undefined && node === server?.stoppedOn);
    const chosen: NewestFiles = mayBeEdited ? { ...files, aside: 'newer' } : files;
    return {
      origin: files.save?.origin ?? 'this-node',
      savedAt: files.savedAt,
      description: describe(folder, files),
      warnings,
      install: () =>
        installNewest(folder, name, chosen).catch((error: Error) => Promise.reject(refuse(error.message))),
      close,
    };
  } catch (error) {
    await close();
    throw refuse((error as Error).message);
  }
}

function describe(folder: LocalFolder, { save, savedAt }: NewestFiles): string {
  const ageMs = Date.now() - savedAt;
  // A Raspberry Pi that has booted without a network does not know the time.
  const age =
    ageMs > -60_000
      ? `${compactDuration(Math.max(0, ageMs))} ago`
      : `${compactDuration(-ageMs)} ahead of this node’s clock`;
  if (save === null) return `this node’s own files in ${folder.path}, last saved ${age}`;
  const place =
    save.origin === 'server'
      ? 'on the disk of this node’s server'
      : `in the backup ${escapeControls(save.path)}`;
  return `the last save ${place}, made ${age}`;
}
