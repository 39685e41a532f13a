/**
 * Plans and writes the files of the units that an inventory declares for this node, and enables them. It starts and stops
 * nothing: the playbook's guarded restart does that, for each unit whose files are newer than its process.
 */

import { existsSync, statSync } from 'node:fs';
import { isDeepStrictEqual } from 'node:util';
import { makeDurable, setFileTime } from '../../core/node/durable-files.ts';
import { splitCommandLine } from '../../host/installation/environment-file.ts';
import { writeFile } from '../../host/installation/files.ts';
import { thisNode } from '../../host/installation/node-config.ts';
import { changeUnitLinks } from '../../host/installation/unit-links.ts';
import { findCommand } from '../../host/parsing/arguments.ts';
import type { Command, Context } from '../../host/parsing/command.ts';
import { readSettings } from '../../host/parsing/read-settings.ts';
import { badConfiguration } from '../../host/process/exit.ts';
import { runTool } from '../../host/process/system-tool.ts';
import { readServiceOptions } from '../service/service-flags.ts';
import {
  type Description,
  parseDescription,
  TEMPLATES,
  type Template,
  type UnitId,
  unitName,
  valuesOf,
  variablesOf,
} from './description.ts';
import { isInStateDirectory, setDropIn } from './drop-in.ts';
import { INVENTORY_LISTS, type InventoryEntry, isDeclaredFile, textOf, unitOf } from './entry.ts';
import { forecastEntryFolder, markFolder } from './entry-folder.ts';
import { type Inspection, inspectService, requireProgram } from './inspection.ts';
import {
  hasOwnersCommandLine,
  isEnabled,
  isFromInventory,
  isSetUp,
  readInstalled,
  readManagedDescription,
  settingsFile,
  unitsWithSettings,
} from './installed.ts';
import { keepLosingFiles } from './losing-files.ts';
import { requireGroupSupport } from './older-nodes.ts';
import { type Plan, planChange } from './plan.ts';
import { readFacts } from './plan-facts.ts';
import { afterEntry, describeResult, type Target } from './rules.ts';
import { isVariable, selectValues } from './settings.ts';
import { TEMPLATE_TIMES } from './times.ts';
import { isAlias, requireUnadopted, verifyUnit } from './unit-adoption.ts';
import { adoptContainer, declaresAdoption } from './unit-container.ts';

export interface Declaration extends Readonly<Record<Template, readonly InventoryEntry[]>> {
  /** This node's name in the inventory, which an entry's `first` may have. */
  readonly host: string;
  readonly isDryRun: boolean;
  /** If true, the result also has the plans for the units that have left the inventory. */
  readonly listsRemovals?: boolean;
}

export interface Outcome extends Plan {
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
  const removals = declaration.listsRemovals ? await planRemovals(declaration) : [];
  return [...outcomes, ...removals.map((plan) => ({ ...plan, isChanged: true, needsRestart: false }))];
}

function leavingUnits(declaration: Declaration): UnitId[] {
  const isDeclared = ({ template, name }: UnitId): boolean =>
    declaration[template].some((entry) => unitOf(template, entry).name === name);
  return unitsWithSettings().filter((unit) => isFromInventory(unit) && !isDeclared(unit));
}

const planRemovals = (declaration: Declaration): Promise<Plan[]> =>
  Promise.all(
    leavingUnits(declaration).map(async (unit) =>
      planChange(readManagedDescription(unit), null, await readFacts(unit, 'inventory')),
    ),
  );

async function applyEntry(
  context: Context,
  unit: UnitId,
  entry: InventoryEntry,
  declaration: Declaration,
): Promise<Outcome> {
  const { host, isDryRun } = declaration;
  const installed = readInstalled(unit);
  const target = afterEntry(installed, entry);
  const { wanted } = target;
  const needsRestart =
    !target.keepsDropIn ||
    !isDeepStrictEqual(parseDescription(unit, installed.file), parseDescription(unit, target.file));
  const owner = textOf(entry.owner);
  const isFirst = textOf(entry.first) === host;
  const adopts = declaresAdoption(entry, wanted);
  const inspect = () => inspectEntry(context, target, { owner, isDryRun, adopts });
  let inspection = needsRestart ? await inspect() : null;
  const newFolder = inspection && findMissingFolder(wanted);
  const { folder, findings } = await forecastEntryFolder(wanted, {
    isFirst,
    isCreated: newFolder !== null,
    // Before a real run, the play has disabled them.
    leaving: isDryRun ? leavingUnits(declaration) : [],
  });
  const present = isSetUp(unit) ? installed.present : null;
  await requireGroupSupport(present, wanted);
  const plan = planChange(present, describeResult(installed, target), {
    ...(await readFacts(unit, 'inventory', target)),
    isFirst,
    folder,
    runsWithoutFolder: newFolder !== null && inspection?.isRunning === true,
    findings: [...(inspection?.findings ?? []), ...findings],
    hasOtherChange: needsRestart,
  });
  for (const warning of plan.warnings) context.output.message(`Warning: ${warning}`);
  const clearsPolicy = adopts && (await adoptContainer(context, wanted, true));
  const isChanged = needsRestart || clearsPolicy || target.file !== installed.file || !isEnabled(unit);
  if (isDryRun) return { ...plan, needsRestart, isChanged };

  if (newFolder !== null) {
    const [user = '', group] = owner.split(':');
    await runTool(
      'install',
      '--directory',
      `--owner=${user}`,
      ...(group ? [`--group=${group}`] : []),
      newFolder,
    );
    makeDurable(newFolder);
    inspection = await inspect();
  }
  await keepLosingFiles(context, present, wanted, folder);
  const { template, name } = unit;
  if (inspection !== null && template !== 'work') await setDropIn({ template, name }, inspection.grants);
  if (clearsPolicy) await adoptContainer(context, wanted);
  const hasNewMark = await markFolder(context, wanted, isFirst);
  writeSettings(unit, installed.file, target.file, needsRestart);
  if (!isEnabled(unit)) await changeUnitLinks(['enable', unitName(unit)]);
  return { ...plan, needsRestart, isChanged: isChanged || hasNewMark };
}

function writeSettings(unit: UnitId, former: string, text: string, needsRestart: boolean): void {
  const path = thisNode.path(settingsFile(unit));
  if (text !== former) {
    const writtenAt = statSync(path, { throwIfNoEntry: false })?.mtime ?? 0;
    if (former !== '' && !isDeclaredFile(unit.template, former))
      writeFile(`${path}.bak`, former, { mode: 0o600 });
    thisNode.setUnitSettings(settingsFile(unit), text);
    // Another spelling of the same settings must not restart the unit.
    if (!needsRestart) setFileTime(path, writtenAt);
  } else if (needsRestart) setFileTime(path, new Date());
}

/** systemd creates a state directory by itself. */
function findMissingFolder(wanted: Description): string | null {
  const path = wanted.folder?.path;
  return path === undefined || existsSync(path) || isInStateDirectory(wanted, path) ? null : path;
}

/** The settings that the unit's own process would read, so that the same code validates them. */
function asUnit(context: Context, wanted: Description): Context {
  const { template, settings } = wanted;
  const command = findCommand(context.commands, [template === 'vip' ? 'vip' : 'elect']) as Command;
  const flags = new Map(Object.entries(selectValues(valuesOf(wanted), (name) => !isVariable(name))));
  const environment = variablesOf('vip', template === 'vip' ? settings : { ...TEMPLATE_TIMES, ...settings });
  const child = settings.command === undefined ? null : splitCommandLine(settings.command);
  return { ...context, command, child, settings: readSettings({ ...context, command, flags, environment }) };
}

/** Checks the settings. Resolves to null if the drop-in stays as it is. */
async function inspectEntry(
  context: Context,
  { wanted, keepsDropIn }: Target,
  { owner, isDryRun, adopts }: { owner: string; isDryRun: boolean; adopts: boolean },
): Promise<Inspection | null> {
  const { template, name, unit, container } = wanted;
  const own = asUnit(context, wanted);
  // Inventories may declare an address before its program is installed.
  if (template !== 'vip' && (unit ?? container) === null && !hasOwnersCommandLine(wanted)) {
    if (own.child?.[0] === undefined)
      throw new Error('the entry has neither a command nor a container nor a unit');
    requireProgram(own.child[0], 'command');
  }
  // A worker's command is one job, so the rules for a service's command do not apply.
  const options = { ...readServiceOptions(template === 'work' ? { ...own, child: null } : own), adopts };
  if (template === 'work' || keepsDropIn) return null;
  const instance = { template, name };
  if (unit !== null) {
    const adopted = await verifyUnit(unit);
    if (isAlias(unit, adopted)) throw new Error(`${unit} is an alias. Name its unit, ${adopted.id}`);
    // In a dry run, the entry's former address or name may still have the unit.
    if (!isDryRun) await requireUnadopted(instance, unit);
  }
  const missing = findMissingFolder(wanted);
  if (missing !== null && owner === '')
    throw new Error(
      `${missing} does not exist. Check its spelling. If that is right, mount its disk, or give the entry an owner, for whom it is then created`,
    );
  return inspectService(own, instance, missing === null ? options : { ...options, folder: null });
}
