/** Reads the descriptions of this node's addresses, services and workers. */

import { existsSync, readFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { thisNode } from '../../host/installation/node-config.ts';
import { entriesOf, wantsLinks } from '../../host/io/folder-entries.ts';
import type { Place } from '../folder/local-folder.ts';
import { serviceOfLock } from '../records/names.ts';
import { type Description, hasCommandLine, parseDescription, TEMPLATES, type UnitId } from './description.ts';
import { dropInPath } from './drop-in.ts';
import { isDeclaredFile } from './entry.ts';
import type { Installed } from './rules.ts';

export const settingsFile = ({ template, name }: UnitId) => `${template}/${name}.env` as const;

export function enabledUnits(): UnitId[] {
  const links = wantsLinks().filter((path) => path.endsWith('.service'));
  return TEMPLATES.flatMap((template) =>
    links
      .filter((path) => path.includes(`/bramble-${template}@`))
      .map((path) => ({ template, name: path.slice(path.lastIndexOf('@') + 1, -'.service'.length) })),
  );
}

export const isEnabled = ({ template, name }: UnitId): boolean =>
  enabledUnits().some((unit) => unit.template === template && unit.name === name);

/** Empty if the file is missing, or if this user may not read it. */
function readIfAllowed(path: string): string {
  try {
    return readFileSync(path, 'utf8');
  } catch {
    return '';
  }
}

function dropInsOf(unit: UnitId): string[] {
  const cwd = dirname(dropInPath(unit));
  return entriesOf(cwd, '.conf').map((name) => `${cwd}/${name}`);
}

export const ownersDropIns = (unit: UnitId): string[] =>
  dropInsOf(unit).filter((path) => path !== dropInPath(unit));

/** Any user gets the folder and the container, but the settings may need root. */
export const readDescription = (unit: UnitId): Description =>
  parseDescription(
    unit,
    readIfAllowed(thisNode.path(settingsFile(unit))),
    dropInsOf(unit).map(readIfAllowed),
  );

/** Ignores the owner's drop-ins, which an inventory neither describes nor changes. */
export const readManagedDescription = (unit: UnitId): Description =>
  parseDescription(unit, readIfAllowed(thisNode.path(settingsFile(unit))), [readIfAllowed(dropInPath(unit))]);

export const hasOwnersCommandLine = (unit: UnitId): boolean =>
  hasCommandLine(unit, ownersDropIns(unit).map(readIfAllowed));

export const findUnitFolder = (lock: string): Place | null => findFolderUnit(lock).folder;

/** The description is empty if this node has no unit for the lock. */
export function findFolderUnit(lock: string): Description {
  const { kind, name } = serviceOfLock(lock);
  const address = kind === 'address' ? readDescription({ template: 'vip', name }) : null;
  return address?.folder ? address : readDescription({ template: 'failover', name: lock });
}

/** Whether the unit holds its service, and cannot save the folder. */
export const hasUnsavedFiles = ({ template, name }: UnitId): boolean =>
  existsSync(`/run/bramble-${template}/${name}/unsaved`);

export const isFromInventory = (unit: UnitId): boolean =>
  isDeclaredFile(unit.template, readIfAllowed(thisNode.path(settingsFile(unit))));

export const isSetUp = (unit: UnitId): boolean => isEnabled(unit) || thisNode.has(settingsFile(unit));

/** Includes the units that are disabled, and still have their settings. */
export const unitsWithSettings = (): UnitId[] =>
  TEMPLATES.flatMap((template) =>
    entriesOf(`${thisNode.folder}/${template}`, '.env').map((file) => ({
      template,
      name: file.slice(0, -'.env'.length),
    })),
  );

/** What a change begins with. Unlike the readers above, it throws if the settings cannot be read. */
export function readInstalled(unit: UnitId): Installed {
  const file = thisNode.unitSettings(settingsFile(unit)) ?? '';
  const dropIn = readIfAllowed(dropInPath(unit));
  return { present: parseDescription(unit, file, [dropIn]), file, dropIn };
}

/** The owner's drop-in whose command line replaces bramble's, and what it runs with `file` as the .env file. */
export function readOverride(unit: UnitId, file: string): { path: string; description: Description } | null {
  const path = dropInsOf(unit).findLast(
    (each) => each > dropInPath(unit) && hasCommandLine(unit, [readIfAllowed(each)]),
  );
  return path === undefined
    ? null
    : { path, description: parseDescription(unit, file, [readIfAllowed(path)]) };
}
