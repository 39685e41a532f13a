/**
 * Finds the lock of the service that a `bramble folder` command names. Files outlast their service, so a save, a backup
 * or a folder may still have a name that has since become another service's alias. That name then keeps its meaning.
 */

import { stat } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { lockName } from '../../core/client/recipes/layout.ts';
import type { Client } from '../../core/index.ts';
import { withClient } from '../../host/connection/client.ts';
import { thisNode } from '../../host/installation/node-config.ts';
import { entriesOf } from '../../host/io/folder-entries.ts';
import { notice } from '../../host/io/report.ts';
import type { Context } from '../../host/parsing/command.ts';
import { fromFolder } from '../../host/parsing/paths.ts';
import { saveInBackup } from '../../node-manager/backup/backup-saves.ts';
import { STATE_FOLDER } from '../../service-manager/folder/exclusions.ts';
import { LocalFolder } from '../../service-manager/folder/local-folder.ts';
import { readMarker } from '../../service-manager/folder/markers.ts';
import { lockOf, type NamedService } from '../../service-manager/records/names.ts';
import {
  isTaken,
  mayBeAlias,
  readReportedNames,
  resolveService,
  serviceNamed,
  servicesWithAlias,
} from '../../service-manager/status/aliases.ts';
import { readNodes } from '../../service-manager/status/summary.ts';
import { readUnitNames } from '../../service-manager/status/units.ts';
import { findUnitFolder } from '../../service-manager/units/installed.ts';

export interface Lookup {
  /**
   * Where to look besides this node's units. `agents` includes the cluster. They are not authenticated, so they must not
   * choose which saves are deleted.
   */
  readonly reach: 'node' | 'cluster' | 'agents';
  /** If true, a cluster that cannot be read is skipped. */
  readonly worksOffline?: boolean;
  /** The service's folder; the default is --folder. */
  readonly folder?: string;
  /** The version, backup or folder of backups that the command reads. */
  readonly source?: () => string | null;
  /** If true, the word may name a service that will replace a disabled unit, whose alias therefore does not count. */
  readonly isNew?: boolean;
  /** A lock that the word cannot mean. */
  readonly except?: string;
}

export const lockNamed = (word: string): string =>
  lockName(lockOf(serviceNamed(word)), `Cannot use the name ${JSON.stringify(word)}`);

async function readClusterNames(client: Client, word: string, { reach }: Lookup): Promise<NamedService[]> {
  if (await isTaken(client, word)) return [serviceNamed(word)];
  const units = (await readNodes(await client.status())).nodes.flatMap((node) => node.units);
  const reported = await readReportedNames(client);
  return [
    ...reported,
    ...units.map(({ kind, name, alias }) => ({ kind, name, ...(reach === 'agents' && { alias }) })),
  ];
}

/** The lock that a folder follows, if it has a marker that this user may read. */
async function lockOfFolder(path: string): Promise<string | undefined> {
  try {
    return (await readMarker(new LocalFolder(path, [])))?.name;
  } catch {
    return undefined;
  }
}

async function isInSource(context: Context, word: string, source: string): Promise<boolean> {
  const path = fromFolder(context.folder, source);
  const [home = '', copy] = path.split(`/${STATE_FOLDER}/`);
  if (copy !== undefined) return (await lockOfFolder(home)) === word;
  const automatic = /^[^/]+\.backup$/.test(source) ? [join(thisNode.backupSettings().folder, source)] : [];
  const inside = entriesOf(path, '.backup').map((file) => join(path, file));
  // A pipe can be read only once.
  for (const backup of [path, ...automatic, ...inside])
    if (
      (await stat(backup).catch(() => null))?.isFile() &&
      (await saveInBackup(backup, word)(null).then(Boolean, () => false))
    )
      return true;
  return false;
}

/** Whether the files that the command names belong to this service. Any others may be those of a new service. */
async function ownsFiles(context: Context, word: string, lock: string, lookup: Lookup): Promise<boolean> {
  const [given, own] = [lookup.folder ?? context.settings.text('folder'), findUnitFolder(lock)?.path];
  const path = given === null ? own : fromFolder(context.folder, given);
  if (path === undefined) return true;
  const follows = await lockOfFolder(path);
  return follows === lock || (follows !== word && own !== undefined && resolve(own) === resolve(path));
}

/** The service is the command's first argument. */
export async function findLock(context: Context, lookup: Lookup): Promise<string> {
  const word = (context.positionals[0] as string).trim();
  const given = context.settings.text('folder');
  const follows = given === null ? null : await lockOfFolder(fromFolder(context.folder, given));
  if (follows === word) return lockNamed(word);
  const known = await readUnitNames();
  // A folder that follows no service can belong only to one of this node's units, so the cluster has nothing to add.
  if (follows === undefined && servicesWithAlias(word, known).length === 0) return lockNamed(word);
  if (lookup.reach !== 'node' && mayBeAlias(word, known))
    await withClient(context, async (client) => {
      known.push(...(await readClusterNames(client, word, lookup)));
    }).catch((error: unknown) => {
      if (!lookup.worksOffline) throw error;
    });
  const candidates: NamedService[] = [];
  const isEligible = (service: NamedService): boolean =>
    service.name === word || !(lockOf(service) === lookup.except || (lookup.isNew && service.isDisabled));
  for (const service of servicesWithAlias(word, known.filter(isEligible)))
    if (await ownsFiles(context, word, lockOf(service), lookup)) candidates.push(service);
  const source = candidates.length > 0 ? lookup.source?.() : null;
  const { name } = resolveService(
    word,
    source && (await isInSource(context, word, source)) ? [] : candidates,
  );
  const lock = lockNamed(name);
  if (name !== word) notice(context, `${word} is the service ${name}.`);
  return lock;
}
