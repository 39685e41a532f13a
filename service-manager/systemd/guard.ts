/**
 * The guard: a drop-in with which an adopted unit starts only under its lease. It needs no bramble program, so it also
 * works during a boot and after a rollback. The unit stays enabled, because packages restart only enabled units.
 */

import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { basename, dirname } from 'node:path';
import { makeDurable, removeEmptyFolder, removeFile } from '../../core/node/durable-files.ts';
import { writeFile } from '../../host/installation/files.ts';
import { entriesOf } from '../../host/io/folder-entries.ts';
import { runTool } from '../../host/process/system-tool.ts';
import { serviceOfLock } from '../records/names.ts';
import { turnBackOn, turnOff, UNITS } from './boot-setting.ts';
import { leaseConditions, requiresLease } from './lease.ts';
import { readUnitState, systemctl, UnitError, type UnitState, unitList } from './unit-state.ts';

/** systemd reads it after `override.conf`, which may clear the conditions. */
const FILE = 'zz-bramble-guard.conf';

export interface Guard {
  /** The unit's full name. */
  readonly id: string;
  readonly lock: string;
}

const pathOf = (id: string): string => `${UNITS}/${id}.d/${FILE}`;

export function disableCommand(lock: string): string {
  const { kind, name } = serviceOfLock(lock);
  return `sudo bramble ${kind === 'address' ? 'vip' : 'failover'} disable ${name}`;
}

export const describeGuard = ({ id, lock }: Guard): string =>
  `${id} now starts only while this node holds the lock. To undo that, run: ${disableCommand(lock)}`;

export const listGuards = (): Guard[] =>
  entriesOf(UNITS, '.d')
    .map((name) => basename(name, '.d'))
    .filter((id) => existsSync(pathOf(id)))
    .map((id) => ({ id, lock: /^# Lock: (.*)/m.exec(readFileSync(pathOf(id), 'utf8'))?.[1] ?? '' }));

/** Resolves to whether the unit had no effective guard for this lock. */
export async function installGuard({ Id: id, ExecCondition }: UnitState, lock: string): Promise<boolean> {
  const text = [
    '# bramble starts this unit only on the node that holds its lock. bramble status names that node.',
    `# To undo that, run: ${disableCommand(lock)}`,
    '# Without that command, delete this file, and run: sudo systemctl daemon-reload',
    `# Lock: ${lock}`,
    ...leaseConditions(id),
    '',
  ].join('\n');
  const isWritten = existsSync(pathOf(id)) && readFileSync(pathOf(id), 'utf8') === text;
  if (isWritten && requiresLease(id, ExecCondition)) return false;
  // With the umask of bramble's unit, only root could read the folder, and `systemctl cat` would hide the guard.
  await runTool('install', '--directory', dirname(pathOf(id)));
  if (!isWritten) writeFile(pathOf(id), text);
  makeDurable(pathOf(id));
  await systemctl('daemon-reload');
  if (!requiresLease(id, (await readUnitState(id)).ExecCondition))
    throw new UnitError(`another drop-in clears the conditions of ${pathOf(id)}`);
  await turnBackOn(id);
  return true;
}

/** Removes the guard of a unit that has stopped, and keeps that unit off at boot. Resolves to what the owner must know. */
export async function removeGuard(state: UnitState): Promise<string[]> {
  const { Id: id } = state;
  const undo = state.LoadState === 'loaded' ? await turnOff(state) : null;
  removeFile(pathOf(id));
  if (readdirSync(dirname(pathOf(id))).length === 0) removeEmptyFolder(dirname(pathOf(id)));
  await systemctl('daemon-reload');
  if (undo === null) return [];
  const { WantedBy, RequiredBy, BoundBy, UpheldBy } = await readUnitState(id);
  const starters = unitList([WantedBy, RequiredBy, BoundBy, UpheldBy].join(' '));
  return [
    `${id} is stopped and off at boot, because its files on this node may be stale. To run it here as before, disable it on the other nodes, and run: ${undo}`,
    ...starters.map((starter) => `Warning: ${starter} depends on ${id}, and can start it.`),
  ];
}
