/** Reads and saves the descriptions of this node's addresses, services and workers. */

import { existsSync, globSync, readFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { type Entry, replaceAssignments } from '../../host/installation/environment-file.ts';
import { thisNode } from '../../host/installation/node-config.ts';
import { badConfiguration } from '../../host/process/exit.ts';
import type { Place } from '../folder/local-folder.ts';
import { serviceOfLock } from '../status/names.ts';
import {
  type Description,
  formatVariables,
  hasCommandLine,
  parseDescription,
  type Setting,
  TEMPLATES,
  type UnitId,
  type UnitSettings,
  variableOf,
  variablesOf,
} from './description.ts';
import { dropInPath } from './drop-in.ts';
import { INVENTORY_LISTS, isDeclaredFile } from './entry.ts';

export const settingsFile = ({ template, name }: UnitId) => `${template}/${name}.env` as const;

export const enabledUnits = (): UnitId[] =>
  TEMPLATES.flatMap((template) =>
    globSync(`/etc/systemd/system/*.wants/bramble-${template}@*.service`)
      .sort()
      .map((path) => ({ template, name: path.slice(path.lastIndexOf('@') + 1, -'.service'.length) })),
  );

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
  return globSync('*.conf', { cwd })
    .sort()
    .map((name) => `${cwd}/${name}`);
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

/** Replaces the variables of `replaced` and of `settings`, and keeps all other lines. `dropped` has those that are now unset. */
export function saveSettings(
  unit: UnitId,
  settings: UnitSettings,
  replaced: readonly Setting[],
): { isChanged: boolean; dropped: Entry[] } {
  const { template } = unit;
  const file = settingsFile(unit);
  if (isFromInventory(unit))
    throw badConfiguration(
      `Cannot change ${thisNode.path(file)}: site.yml would overwrite it. Change ${INVENTORY_LISTS[template]} instead`,
    );
  const previous = thisNode.unitSettings(file);
  const variables = variablesOf(template, settings);
  const unset = replaced
    .filter((setting) => !(setting in settings))
    .map((setting) => variableOf(template, setting));
  const { text, removed } = replaceAssignments(
    previous ?? '',
    [...unset, ...Object.keys(variables)],
    formatVariables(variables),
  );
  if (text !== previous) thisNode.setUnitSettings(file, text);
  return { isChanged: text !== previous, dropped: removed.filter(({ name }) => unset.includes(name)) };
}
