/**
 * Plans and makes the change of an `enable` or `set` command.
 *
 * Invariant: nothing is written before the settings are checked and the plan's warnings are printed.
 */

import { setTimeout as sleep } from 'node:timers/promises';
import { thisNode } from '../../host/installation/node-config.ts';
import { changeUnitLinks } from '../../host/installation/unit-links.ts';
import { print } from '../../host/io/report.ts';
import type { Context } from '../../host/parsing/command.ts';
import { badConfiguration, CommandError, EXIT } from '../../host/process/exit.ts';
import { runTool, tryTool } from '../../host/process/system-tool.ts';
import { declareFirst } from '../folder/open-folder.ts';
import { hasFolderSettled, hasUnitSettled } from '../health/health-file.ts';
import { readUnit } from '../job/unit-flag.ts';
import { STATE_PREFIX } from '../service/state-log.ts';
import { readUnitState, type UnitState } from '../systemd/unit-state.ts';
import { type Description, lockOfUnit, unitName } from './description.ts';
import { dropInText, type Instance, setDropIn } from './drop-in.ts';
import { INVENTORY_LISTS } from './entry.ts';
import { inspectService, type UnitOptions } from './inspection.ts';
import { hasUnsavedFiles, isFromInventory, isSetUp, settingsFile } from './installed.ts';
import { keepLosingFiles } from './losing-files.ts';
import { requireGroupSupport } from './older-nodes.ts';
import { type Plan, planChange } from './plan.ts';
import { readFacts, readFolderFacts, readProperty, withFirstMark } from './plan-facts.ts';
import { describeResult, type Installed, type Target } from './rules.ts';
import type { SettingName } from './settings.ts';
import { adoptUnit, releaseUnits, requireUnadopted } from './unit-adoption.ts';
import { adoptIfRequested } from './unit-container.ts';
import { hasNewSettingsSince } from './unit-start.ts';

const POLL_MS = 250;
const MESSAGES_MAX = 10;

const START_WAITS_MS = {
  // Longer than a refusal takes with the default TTL, and than the client's timeout.
  vip: 20_000,
  // A standby does not settle, so this is only the time in which a unit with invalid settings exits.
  failover: 3_000,
} as const;

export interface Change {
  readonly instance: Instance;
  readonly origin: 'enable' | 'set';
  readonly installed: Installed;
  readonly target: Target;
  readonly named: readonly SettingName[];
  readonly options: UnitOptions;
  installTools?(): Promise<void>;
}

/** Prints the warnings, and with --dry-run the plan. Resolves to whether the command may act. */
export async function announce(context: Context, plan: Plan): Promise<boolean> {
  for (const warning of plan.warnings) context.output.message(`Warning: ${warning}`);
  if (!context.settings.switch('dry-run')) return true;
  await print(context, plan, [...describePlan(plan), 'This was a dry run.'].join('\n'));
  return false;
}

const describePlan = ({ unit, lines }: Plan): readonly string[] =>
  lines.length > 0 ? lines : [`Nothing changes for ${unit}.`];

function requireChangeable({ instance, origin, target }: Change): void {
  const { template, name } = instance;
  if (hasUnsavedFiles(instance))
    throw new CommandError(
      `Cannot change ${unitName(instance)}: its saves fail, so a restart would return the service to its last save. Stop the unit on the standbys and then here, and run this command here first`,
      EXIT.no,
    );
  if (origin === 'enable' && !target.keepsDropIn && isFromInventory(instance))
    throw badConfiguration(
      `Cannot change ${thisNode.path(settingsFile(instance))}: site.yml would overwrite it. Change ${INVENTORY_LISTS[template]} instead, or until the next play use: sudo bramble ${template} set ${name}`,
    );
}

/** An editor or an interrupted command may have written settings that the unit has yet to read. */
async function isOutdated(instance: Instance): Promise<boolean> {
  const startUs = Number(await readProperty(instance, 'ExecMainStartTimestampMonotonic'));
  return startUs > 0 && hasNewSettingsSince(startUs, instance);
}

export async function changeUnit(context: Context, change: Change): Promise<number> {
  const { instance, origin, installed, target, named, options } = change;
  const lock = lockOfUnit(instance);
  const isFirst = context.settings.switch('first');
  requireChangeable(change);
  await requireUnadopted(instance, readUnit(context));
  const { grants, findings, unit, mayBeEmpty } = await inspectService(context, instance, options);
  const firstPlace = isFirst ? options.folder : null;
  if (firstPlace !== null) await declareFirst(context, lock, firstPlace, mayBeEmpty, { isDryRun: true });
  const wanted = { ...describeResult(installed, target), ...(unit !== null && { unit }) };
  const folder = wanted.folder && (await readFolderFacts(lock, wanted.folder));
  const hasNewFile = target.file !== installed.file || !thisNode.has(settingsFile(instance));
  const hasNewDropIn = !target.keepsDropIn && dropInText(instance, grants) !== installed.dropIn;
  const present = isSetUp(instance) ? installed.present : null;
  await requireGroupSupport(present, wanted);
  const plan = planChange(present, wanted, {
    ...(await readFacts(instance, origin, target)),
    named,
    isFirst,
    findings,
    hasOtherChange: hasNewFile || hasNewDropIn || (origin === 'set' && (await isOutdated(instance))),
    folder: folder && isFirst ? withFirstMark(folder) : folder,
  });
  if (!(await announce(context, plan))) return EXIT.fine;

  await change.installTools?.();
  await keepLosingFiles(context, present, wanted, folder);
  if (firstPlace !== null) await declareFirst(context, lock, firstPlace, mayBeEmpty);
  if (hasNewFile) thisNode.setUnitSettings(settingsFile(instance), target.file);
  if (!target.keepsDropIn) await setDropIn(instance, grants);
  const notes = origin === 'enable' || hasNewDropIn ? grants.notes : [];
  return activate(context, change, plan, [
    ...notes,
    ...(named.includes('check') ? explainCheck(wanted) : []),
  ]);
}

/** The plan warns only of the checks that it recognizes, and a script may do anything. */
function explainCheck({ unit, container, settings }: Description): string[] {
  if ((unit ?? container ?? settings.command) === undefined || settings.probe !== undefined) return [];
  return [
    'The check must pass while the service is stopped. To test the service itself, use --probe instead.',
  ];
}

/** Lets the written settings take effect, and reports the result. */
async function activate(
  context: Context,
  { instance, origin }: Change,
  plan: Plan,
  grantNotes: readonly string[],
): Promise<number> {
  const { unit, name, action } = plan;
  const starts = origin === 'enable' || action !== 'none';
  const notes = [...grantNotes, ...(starts ? await adoptUnit(context, instance) : [])];
  await adoptIfRequested(context, instance);
  if (origin === 'enable') {
    await changeUnitLinks(['enable', unit]);
  }
  if (starts) await runTool('systemctl', action === 'none' ? 'start' : 'restart', unit);
  const { messages, hasExited } = starts ? await awaitStart(instance) : { messages: [], hasExited: false };
  notes.push(...(await releaseUnits(context, lockOfUnit(instance))));
  const file = thisNode.path(settingsFile(instance));
  const [result, summary] =
    origin === 'set'
      ? [plan, describePlan(plan)]
      : [
          { [instance.template === 'vip' ? 'address' : 'name']: name, unit },
          [`Enabled ${unit}, with its settings in ${file}.`],
        ];
  await print(context, { ...result, file, messages }, [...summary, ...notes, ...messages].join('\n'));
  if (!hasExited) return EXIT.fine;
  const undo = origin === 'set' ? '' : `. To undo this, run: sudo systemctl disable --now ${unit}`;
  throw new CommandError(
    `${unit} has exited. It stays enabled, and retries unless its settings are invalid${undo}`,
    EXIT.no,
  );
}

/** A change of the members restarts every unit, also just after a join. Only a restart after an exit counts in NRestarts. */
const isRestartedByCommand = ({ ActiveState, Job, NRestarts }: UnitState): boolean =>
  NRestarts === '0' && (ActiveState === 'active' || Job !== '');

/** Resolves to the messages of the unit's current run, once it has settled or exited, or has stayed undecided for too long. */
async function awaitStart(instance: Instance): Promise<{ messages: string[]; hasExited: boolean }> {
  const { template, name } = instance;
  let run = await readProperty(instance, 'InvocationID');
  for (const deadline = performance.now() + START_WAITS_MS[template]; ; await sleep(POLL_MS)) {
    const hasExited =
      (await readProperty(instance, 'ActiveState')) !== 'active' ||
      (await readProperty(instance, 'InvocationID')) !== run;
    const state = hasExited ? await readUnitState(unitName(instance)) : null;
    if (state !== null && isRestartedByCommand(state)) {
      if (performance.now() > deadline) return { messages: [], hasExited: false };
      run = state.InvocationID;
      continue;
    }
    // The unit writes its message first, so the journal has that if the unit has settled by now.
    const hadSettled = template === 'vip' ? hasUnitSettled(name) : hasFolderSettled(name);
    await tryTool('journalctl', ['--sync']);
    const match = `_SYSTEMD_INVOCATION_ID=${run}`;
    const { stdout } = await tryTool('journalctl', [match, '--quiet', '--output=cat']);
    const messages = stdout.split('\n').filter((line) => line !== '' && !line.startsWith(STATE_PREFIX));
    if (hasExited || hadSettled || performance.now() > deadline)
      return { messages: messages.slice(0, MESSAGES_MAX), hasExited };
  }
}
