/**
 * Writes the files of the units that an inventory declares for this node, and enables those units. It starts and stops
 * nothing: the playbook's guarded restart does that, for each unit whose files are newer than its process.
 */

import { existsSync, statSync, utimesSync } from 'node:fs';
import { isDeepStrictEqual } from 'node:util';
import { type Client, connect } from '../../core/index.ts';
import { splitCommandLine } from '../../host/installation/environment-file.ts';
import { writeFile } from '../../host/installation/files.ts';
import { thisNode } from '../../host/installation/node-config.ts';
import { findCommand } from '../../host/parsing/arguments.ts';
import type { Command, Context } from '../../host/parsing/command.ts';
import { formatDuration } from '../../host/parsing/durations.ts';
import { shellWord } from '../../host/parsing/paths.ts';
import { readSettings } from '../../host/parsing/read-settings.ts';
import { badConfiguration } from '../../host/process/exit.ts';
import { runTool } from '../../host/process/system-tool.ts';
import { LocalFolder, type Place } from '../folder/local-folder.ts';
import { readFirstMark, readMarker } from '../folder/markers.ts';
import { declareFirst } from '../folder/open-folder.ts';
import { renameMarkers, renameSaves } from '../folder/rename.ts';
import { readHead } from '../folder/replay.ts';
import { readServiceOptions } from '../service/service-flags.ts';
import {
  type Description,
  lockOfUnit,
  parseDescription,
  TEMPLATES,
  type Template,
  type UnitId,
  unitName,
  variablesOf,
} from './description.ts';
import { isInStateDirectory, setDropIn } from './drop-in.ts';
import { prepareGrants, requireProgram } from './enable.ts';
import {
  DROP_IN_FIELDS,
  formatDeclared,
  fromEntry,
  INVENTORY_LISTS,
  type InventoryEntry,
  isDeclaredFile,
  textOf,
  toEntry,
  unitOf,
} from './entry.ts';
import {
  enabledUnits,
  hasOwnersCommandLine,
  isEnabled,
  readManagedDescription,
  settingsFile,
} from './installed.ts';
import { TEMPLATE_TIMES, withFittingGrace } from './times.ts';
import { isAlias, requireUnadopted, verifyUnit } from './unit-adoption.ts';
import { adoptContainer, declaresAdoption } from './unit-container.ts';

export interface Declaration extends Readonly<Record<Template, readonly InventoryEntry[]>> {
  /** This node's name in the inventory, which an entry's `first` may have. */
  readonly host: string;
  readonly isDryRun: boolean;
}

export interface Outcome {
  readonly unit: string;
  readonly isChanged: boolean;
  readonly needsRestart: boolean;
}

export async function applyDeclaration(context: Context, declaration: Declaration): Promise<Outcome[]> {
  const outcomes: Outcome[] = [];
  for (const template of TEMPLATES)
    for (const entry of declaration[template]) {
      const unit = unitOf(template, entry);
      const refuse = ({ message }: Error): never => {
        throw badConfiguration(`Cannot set up ${unit.name} of ${INVENTORY_LISTS[template]}: ${message}`);
      };
      outcomes.push(await applyEntry(context, unit, entry, declaration).catch(refuse));
    }
  return outcomes;
}

async function applyEntry(
  context: Context,
  unit: UnitId,
  entry: InventoryEntry,
  { host, isDryRun }: Declaration,
): Promise<Outcome> {
  const file = thisNode.unitSettings(settingsFile(unit)) ?? '';
  const present = readManagedDescription(unit);
  const declared = fromEntry(entry, present, file);
  const wanted =
    unit.template === 'vip' ? declared : { ...declared, settings: withFittingGrace(declared.settings) };
  const text = formatDeclared(wanted, entry);
  const hasNewVariables = !isDeepStrictEqual(parseDescription(unit, file), parseDescription(unit, text));
  const [before, after] = [toEntry(present), toEntry(wanted)];
  const fields = [...DROP_IN_FIELDS, ...((wanted.unit ?? wanted.container) === null ? [] : ['grace'])];
  const hasNewDropIn = fields.some((field) => !isDeepStrictEqual(before[field], after[field]));
  const needsRestart = hasNewVariables || hasNewDropIn;
  const outcome = {
    unit: unitName(unit),
    needsRestart,
    isChanged: needsRestart || text !== file || !isEnabled(unit),
  };
  const adopts = declaresAdoption(entry, wanted);
  if (needsRestart) await prepare(context, wanted, textOf(entry.owner), { hasNewDropIn, isDryRun, adopts });
  if (adopts && (await adoptContainer(context, wanted, isDryRun))) outcome.isChanged = true;
  if (isDryRun) return outcome;
  const hasNewMark =
    wanted.folder !== null && (await markFolder(context, unit, wanted.folder, textOf(entry.first) === host));
  if (text !== file) {
    const path = thisNode.path(settingsFile(unit));
    const writtenAt = statSync(path, { throwIfNoEntry: false })?.mtime ?? 0;
    if (file !== '' && !isDeclaredFile(unit.template, file)) writeFile(`${path}.bak`, file, { mode: 0o600 });
    thisNode.setUnitSettings(settingsFile(unit), text);
    // Another spelling of the same settings must not restart the unit.
    if (!needsRestart) utimesSync(path, writtenAt, writtenAt);
  } else if (needsRestart) utimesSync(thisNode.path(settingsFile(unit)), new Date(), new Date());
  if (!isEnabled(unit)) await runTool('systemctl', 'enable', unitName(unit));
  return { ...outcome, isChanged: outcome.isChanged || hasNewMark };
}

/** The settings that the unit's own process would read, so that the same code validates them. */
function asUnit(context: Context, { template, settings, unit, container, folder }: Description): Context {
  const command = findCommand(context.commands, [template === 'vip' ? 'vip' : 'elect']) as Command;
  const flags = new Map(
    Object.entries({
      ...(unit !== null && { unit }),
      ...(container !== null && { container }),
      ...(folder !== null && { folder: folder.path, 'save-interval': formatDuration(folder.intervalMs) }),
      ...(folder !== null && folder.patterns.length > 0 && { exclude: folder.patterns.join() }),
    }),
  );
  const environment = variablesOf('vip', template === 'vip' ? settings : { ...TEMPLATE_TIMES, ...settings });
  const child = settings.command === undefined ? null : splitCommandLine(settings.command);
  return { ...context, command, child, settings: readSettings({ ...context, command, flags, environment }) };
}

/** Checks the settings, and writes the drop-in unless this is a dry run. */
async function prepare(
  context: Context,
  wanted: Description,
  owner: string,
  { hasNewDropIn, isDryRun, adopts }: { hasNewDropIn: boolean; isDryRun: boolean; adopts: boolean },
): Promise<void> {
  const { template, name, folder, unit, container } = wanted;
  const own = asUnit(context, wanted);
  // Inventories may declare an address before its program is installed.
  if (template !== 'vip' && (unit ?? container) === null && !hasOwnersCommandLine(wanted)) {
    if (own.child?.[0] === undefined)
      throw new Error('the entry has neither a command nor a container nor a unit');
    requireProgram(own.child[0], 'command');
  }
  const options = { ...readServiceOptions(own), adopts };
  if (template === 'work' || !hasNewDropIn) return;
  const instance = { template, name };
  if (unit !== null) {
    const adopted = await verifyUnit(unit);
    if (isAlias(unit, adopted)) throw new Error(`${unit} is an alias. Name its unit, ${adopted.id}`);
    // In a dry run, the entry's former address or name may still have the unit.
    if (!isDryRun) await requireUnadopted(instance, unit);
  }
  if (folder !== null && !existsSync(folder.path) && !isInStateDirectory(instance, folder.path)) {
    if (owner === '')
      throw new Error(
        `${folder.path} does not exist. Mount its disk, or give the entry an owner, for whom it is then created`,
      );
    if (isDryRun) {
      await prepareGrants(own, instance, { ...options, folder: null });
      return;
    }
    const [user = '', group] = owner.split(':');
    await runTool(
      'install',
      '--directory',
      `--owner=${user}`,
      ...(group ? [`--group=${group}`] : []),
      folder.path,
    );
  }
  const grants = await prepareGrants(own, instance, options);
  if (!isDryRun) await setDropIn(instance, grants);
}

/** Lets the saves follow a new address or name, and declares the first files. Resolves to true if it has done either. */
async function markFolder(context: Context, unit: UnitId, place: Place, isFirst: boolean): Promise<boolean> {
  // systemd creates a state directory only when the unit starts.
  if (!existsSync(place.path)) {
    if (isFirst)
      context.output.message(`Warning: ${place.path} does not exist. Run site.yml again once it does.`);
    return false;
  }
  const [folder, lock] = [new LocalFolder(place.path, place.patterns), lockOfUnit(unit)];
  const marker = await readMarker(folder);
  const former = (marker ?? (await readFirstMark(folder)))?.name ?? lock;
  const hasMoved =
    former !== lock &&
    !enabledUnits().some((each) => each.template !== 'work' && lockOfUnit(each) === former);
  if (!hasMoved && !isFirst) return false;
  const client: Client = await connect({
    servers: [...(thisNode.read('client')?.servers ?? [])],
    key: thisNode.secret('client.key'),
  });
  try {
    if (hasMoved) {
      await renameSaves(client, former, lock);
      await renameMarkers(folder, former, lock);
    }
    if (!isFirst || (await readFirstMark(folder)) !== null || (await readHead(client, lock)).head !== null)
      return hasMoved;
    if (marker !== null) {
      context.output.message(
        `Warning: the cluster has no save of ${unit.name}, but ${place.path} has been in use, so "first" is ignored. On the node with the newest files, run: sudo bramble folder init ${shellWord(lock)} ${shellWord(place.path)}`,
      );
      return hasMoved;
    }
    await declareFirst(context, lock, place, true);
    return true;
  } finally {
    await client.close();
  }
}
