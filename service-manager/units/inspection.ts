/** Checks a service's program, unit, container and folder on this node, and finds the rights that they need. It changes nothing. */

import { existsSync } from 'node:fs';
import { basename, dirname, isAbsolute, normalize } from 'node:path';
import { findProgram } from '../../core/node/programs.ts';
import { notice } from '../../host/io/report.ts';
import type { Context } from '../../host/parsing/command.ts';
import { wrongUsage } from '../../host/process/exit.ts';
import { readContainer } from '../container/container-flags.ts';
import type { FolderOptions } from '../folder/folder-flags.ts';
import { openFolder, reviewFolder } from '../folder/open-folder.ts';
import { readUnit } from '../job/unit-flag.ts';
import type { ServiceOptions, StopOptions } from '../service/service-flags.ts';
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
import { describeDependents, isAlias, verifyUnit } from './unit-adoption.ts';
import { verifyContainer } from './unit-container.ts';

/** systemd's PATH for services. */
const UNIT_PATH = '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin';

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

export interface Inspection {
  readonly grants: Grants;
  readonly findings: readonly string[];
  /** The adopted unit as the drop-in names it. */
  readonly unit: string | null;
  /** Whether an empty folder may be the first, because a running service may write its first file only when it stops. */
  readonly mayBeEmpty: boolean;
  /** Whether the adopted unit or the container runs on this node. */
  readonly isRunning: boolean;
}

export async function inspectService(
  context: Context,
  instance: Instance,
  options: UnitOptions,
): Promise<Inspection> {
  const { folder, stopTimeoutMs, stopSignal, graceMs } = options;
  const unitFlag = readUnit(context);
  if (unitFlag !== null) {
    const adopted = await verifyUnit(unitFlag);
    const unit = isAlias(unitFlag, adopted) ? adopted.id : unitFlag;
    const { grants, findings } = await inspectFolder(context, instance, folder);
    const timeoutMs = stopTimeoutMs ?? Math.max(adopted.stopTimeoutMs, graceMs ?? 0);
    return {
      grants: withStop(instance, withUnit(grants, unit), timeoutMs, false),
      findings: [...findings, ...describeDependents(adopted)],
      unit,
      mayBeEmpty: adopted.isRunning,
      isRunning: adopted.isRunning,
    };
  }
  const name = readContainer(context);
  const container = name === null ? null : await verifyContainer(context, instance, name, options);
  const ownTimeoutMs = container === null ? 0 : Math.max(container.stopTimeoutMs, graceMs ?? 0);
  const ofFolder = await inspectFolder(context, instance, folder);
  const grants = name === null ? ofFolder.grants : withContainer(instance, ofFolder.grants, name);
  return {
    grants: withStop(instance, grants, stopTimeoutMs ?? ownTimeoutMs, stopSignal !== undefined),
    findings: [...(container?.warnings ?? []), ...ofFolder.findings],
    unit: null,
    mayBeEmpty: false,
    isRunning: container?.isRunning ?? false,
  };
}

async function inspectFolder(
  context: Context,
  instance: Instance,
  folder: FolderOptions | null,
): Promise<Pick<Inspection, 'grants' | 'findings'>> {
  if (folder === null) return { grants: instanceGrants(instance, null), findings: [] };
  // systemd creates the state directory when the unit first starts.
  if (existsSync(folder.path) || !isInStateDirectory(instance, folder.path)) openFolder(context, folder);
  const runsAsOwner =
    (readUnit(context) ?? readContainer(context)) === null && !isInStateDirectory(instance, folder.path);
  const user = runsAsOwner ? await findUnitUser(folder.path) : undefined;
  const grants = instanceGrants(instance, folder, user && (() => user));
  // This refuses a path that a unit cannot express, before anything is changed.
  formatDropIn(instance, grants);
  const { notes, warnings } = await reviewFolder(folder);
  for (const note of notes) notice(context, note);
  return { grants, findings: warnings };
}
