/** The steps that `bramble vip enable` and `bramble failover enable` share. */

import { existsSync } from 'node:fs';
import { basename, dirname, isAbsolute, normalize } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { findProgram } from '../../core/node/programs.ts';
import { formatCommandLine } from '../../host/installation/environment-file.ts';
import { notice } from '../../host/io/report.ts';
import type { Context, Flag } from '../../host/parsing/command.ts';
import { formatDuration } from '../../host/parsing/durations.ts';
import { CommandError, EXIT, wrongUsage } from '../../host/process/exit.ts';
import { runTool, tryTool } from '../../host/process/system-tool.ts';
import { readContainer } from '../container/container-flags.ts';
import type { FolderOptions } from '../folder/folder-flags.ts';
import { declareFirst, openFolder, reviewFolder } from '../folder/open-folder.ts';
import { readUnit } from '../job/unit-flag.ts';
import type { ServiceOptions, StopOptions } from '../service/service-flags.ts';
import { STATE_PREFIX } from '../service/state-log.ts';
import { lockOfUnit, type UnitSettings, unitName } from './description.ts';
import {
  formatDropIn,
  type Grants,
  type Instance,
  instanceGrants,
  isInStateDirectory,
  withContainer,
  withStop,
  withUnit,
} from './drop-in.ts';
import { findUnitUser } from './folder-owner.ts';
import { hasUnsavedFiles } from './installed.ts';
import { isAlias, verifyUnit } from './unit-adoption.ts';
import { verifyContainer } from './unit-container.ts';

/** systemd's PATH for services. */
const UNIT_PATH = '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin';
const POLL_MS = 250;
const MESSAGES_MAX = 10;

/** A standby runs no command, so its unit would start without an error, and the mistake would show only at a takeover. */
export function requireProgram(program: string, command = 'bramble vip enable'): void {
  const refuse = (reason: string) =>
    wrongUsage(`${command}: the unit cannot run ${JSON.stringify(program)}: ${reason}`);
  if (isAbsolute(program)) {
    if (findProgram(basename(program), dirname(program)) === normalize(program)) return;
  } else if (program.includes('/')) throw refuse('it starts in another folder, so give the absolute path');
  else if (findProgram(program, UNIT_PATH) !== null) return;
  throw refuse(
    /\s/.test(program)
      ? 'pass the program and its arguments as separate words, or use sh -c'
      : 'no executable file has that name',
  );
}

export type UnitOptions = StopOptions &
  Pick<ServiceOptions, 'folder'> &
  Partial<Pick<ServiceOptions, 'graceMs'>> & { readonly adopts?: boolean };

/** Checks the unit or the container and the folder, and applies --first. */
export async function prepareGrants(
  context: Context,
  instance: Instance,
  options: UnitOptions,
): Promise<Grants> {
  const { folder, stopTimeoutMs, stopSignal, graceMs } = options;
  const unit = readUnit(context);
  if (unit !== null) {
    const adopted = await verifyUnit(unit);
    // A running service may write its first file only when it stops.
    const grants = withUnit(
      await prepareFolder(context, instance, folder, adopted.isRunning),
      isAlias(unit, adopted) ? adopted.id : unit,
    );
    return withStop(instance, grants, stopTimeoutMs ?? Math.max(adopted.stopTimeoutMs, graceMs ?? 0), false);
  }
  const name = readContainer(context);
  const ownTimeoutMs =
    name === null ? 0 : Math.max(await verifyContainer(context, instance, name, options), graceMs ?? 0);
  const ofFolder = await prepareFolder(context, instance, folder);
  const grants = name === null ? ofFolder : withContainer(instance, ofFolder, name);
  return withStop(instance, grants, stopTimeoutMs ?? ownTimeoutMs, stopSignal !== undefined);
}

/** CMD, and those of `flags` that the command line has. */
export function givenSettings({ settings, child }: Context, flags: readonly Flag[]): UnitSettings {
  const format = ({ name, type }: Flag): string => {
    if (type === 'text') return settings.text(name) as string;
    if (type === 'switch') return String(Number(settings.switch(name)));
    const value = settings.number(name) as number;
    return type === 'duration' ? formatDuration(value) : String(value);
  };
  const given = flags.filter(({ name }) => settings.source(name) === 'flag');
  return {
    ...Object.fromEntries(given.map((flag) => [flag.name, format(flag)])),
    ...(child !== null && { command: formatCommandLine(child) }),
  };
}

export function refuseUnsaved(instance: Instance): void {
  if (hasUnsavedFiles(instance))
    throw new CommandError(
      `Cannot change ${unitName(instance)}: its saves fail, so a restart would return the service to its last save. Stop the unit on the standbys and then here, and run this command here first`,
      EXIT.no,
    );
}

async function prepareFolder(
  context: Context,
  instance: Instance,
  folder: FolderOptions | null,
  mayBeEmpty = false,
): Promise<Grants> {
  if (folder === null) return instanceGrants(instance, null);
  // systemd creates the state directory when the unit first starts.
  if (existsSync(folder.path) || !isInStateDirectory(instance, folder.path)) openFolder(context, folder);
  const runsAsOwner =
    (readUnit(context) ?? readContainer(context)) === null && !isInStateDirectory(instance, folder.path);
  const user = runsAsOwner ? await findUnitUser(folder.path) : undefined;
  const grants = instanceGrants(instance, folder, user && (() => user));
  // This refuses a path that a unit cannot express, before anything is changed.
  formatDropIn(instance, grants);
  for (const note of await reviewFolder(context, folder)) notice(context, note);
  if (context.settings.switch('first')) await declareFirst(context, lockOfUnit(instance), folder, mayBeEmpty);
  return grants;
}

export const describeDropped = (unit: string, flags: readonly string[]): string[] =>
  flags.map(
    (flag) => `${unit} no longer has ${flag}, because this command replaces all saved flags and CMD.`,
  );

export const unitHasExited = (unit: string): CommandError =>
  new CommandError(
    `${unit} has exited. It stays enabled, and retries unless its settings are invalid. To undo this, run: sudo systemctl disable --now ${unit}`,
    EXIT.no,
  );

export interface Start {
  /** If true, a unit that is running is restarted. */
  readonly isChanged: boolean;
  hasSettled(): boolean;
  /** Matches a message that also shows that it has settled. */
  readonly settledMessage: RegExp;
  readonly waitMs: number;
}

/** Resolves to the messages of the unit's current run, once it has settled or exited, or has stayed undecided for too long. */
export async function startInstance(
  unit: string,
  { isChanged, hasSettled, settledMessage, waitMs }: Start,
): Promise<{ messages: string[]; hasExited: boolean }> {
  await runTool('systemctl', 'enable', unit);
  await runTool('sync', '/etc/systemd/system/multi-user.target.wants');
  await runTool('systemctl', isChanged ? 'restart' : 'start', unit);
  const property = async (name: string): Promise<string> =>
    (await runTool('systemctl', 'show', `--property=${name}`, '--value', unit)).trim();
  const run = await property('InvocationID');
  for (const deadline = performance.now() + waitMs; ; await sleep(POLL_MS)) {
    const hasExited =
      (await property('ActiveState')) !== 'active' || (await property('InvocationID')) !== run;
    // The unit writes its message first, so the journal has that if the unit has settled by now.
    const hadSettled = hasSettled();
    await tryTool('journalctl', ['--sync']);
    const match = `_SYSTEMD_INVOCATION_ID=${run}`;
    const { stdout } = await tryTool('journalctl', [match, '--quiet', '--output=cat']);
    const messages = stdout.split('\n').filter((line) => line !== '' && !line.startsWith(STATE_PREFIX));
    const hasSaidSo = messages.some((line) => settledMessage.test(line));
    if (hasExited || hadSettled || hasSaidSo || performance.now() > deadline)
      return { messages: messages.slice(0, MESSAGES_MAX), hasExited };
  }
}
