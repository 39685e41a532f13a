/**
 * The guard: a drop-in with which an adopted unit starts only under its lease. It needs no bramble program, so it also
 * works during a boot and after a rollback. The unit stays enabled, because packages restart only enabled units.
 */

import {
  existsSync,
  globSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmdirSync,
  rmSync,
  symlinkSync,
} from 'node:fs';
import { basename, dirname } from 'node:path';
import { writeFile } from '../installation/files.ts';
import { runTool } from '../process/system-tool.ts';
import { leaseConditions, requiresLease } from './lease.ts';
import { readUnitState, systemctl, UnitError, type UnitState, unitList } from './unit-state.ts';

const UNITS = '/etc/systemd/system';
/** systemd reads it after `override.conf`, which may clear the conditions. */
const FILE = 'zz-bramble-guard.conf';

export interface Guard {
  /** The unit's full name. */
  readonly id: string;
  readonly lock: string;
}

const pathOf = (id: string): string => `${UNITS}/${id}.d/${FILE}`;

export const disableCommand = (lock: string): string =>
  `sudo bramble ${/^vip-[\d.]+$/.test(lock) ? lock.replace('-', ' disable ') : `failover disable ${lock}`}`;

export const describeGuard = ({ id, lock }: Guard): string =>
  `${id} now starts only while this node holds the lock. To undo that, run: ${disableCommand(lock)}`;

export const listGuards = (): Guard[] =>
  globSync(pathOf('*')).map((path) => ({
    id: basename(dirname(path), '.d'),
    lock: /^# Lock: (.*)/m.exec(readFileSync(path, 'utf8'))?.[1] ?? '',
  }));

/** Resolves to whether the unit had no effective guard for this lock. */
export async function installGuard({ Id: id, ExecCondition }: UnitState, lock: string): Promise<boolean> {
  const text = [
    '# bramble starts this unit only on the node that holds its lock. bramble status names that node.',
    `# To undo that, run: ${disableCommand(lock)}`,
    `# Lock: ${lock}`,
    ...leaseConditions(id),
    '',
  ].join('\n');
  const isWritten = existsSync(pathOf(id)) && readFileSync(pathOf(id), 'utf8') === text;
  if (isWritten && requiresLease(id, ExecCondition)) return false;
  // With the umask of bramble's unit, only root could read the folder, and `systemctl cat` would hide the guard.
  await runTool('install', '--directory', dirname(pathOf(id)));
  if (!isWritten) writeFile(pathOf(id), text);
  await runTool('sync', UNITS);
  await systemctl('daemon-reload');
  if (requiresLease(id, (await readUnitState(id)).ExecCondition)) return true;
  throw new UnitError(`another drop-in clears the conditions of ${pathOf(id)}`);
}

/** Removes the guard of a unit that has stopped, and keeps that unit off at boot. Resolves to what the owner must know. */
export async function removeGuard(state: UnitState): Promise<string[]> {
  const { Id: id } = state;
  const { undo, starters } =
    state.LoadState === 'loaded' ? await turnOff(state) : { undo: null, starters: [] };
  rmSync(pathOf(id));
  if (readdirSync(dirname(pathOf(id))).length === 0) rmdirSync(dirname(pathOf(id)));
  await systemctl('daemon-reload');
  if (undo === null) return [];
  return [
    `${id} is stopped and off at boot, because its files on this node may be stale. To run it here as before, disable it on the other nodes, and run: ${undo}`,
    ...starters.map((starter) => `Warning: ${starter} depends on ${id}, and can start it.`),
  ];
}

async function turnOff(state: UnitState): Promise<{ undo: string; starters: string[] }> {
  const { Id: id } = state;
  const triggers = unitList(state.TriggeredBy);
  const states = [state, ...(await Promise.all(triggers.map(readUnitState)))];
  const enabled = states.flatMap(({ Id, UnitFileState }) => (UnitFileState === 'enabled' ? Id : []));
  const generated = globSync(`/{run/systemd/generator*,usr/lib/systemd/system}/*.wants/${id}`);
  if (triggers.length > 0) await systemctl('stop', '--', ...triggers);
  if (enabled.length > 0) await systemctl('disable', '--', ...enabled);
  // `disable` does not reach the links of a generator, such as PostgreSQL's. A link to /dev/null overrides them.
  const masks = [...new Set(generated.map((link) => `${UNITS}/${basename(dirname(link))}/${id}`))];
  for (const mask of masks) {
    mkdirSync(dirname(mask), { recursive: true });
    rmSync(mask, { force: true });
    symlinkSync('/dev/null', mask);
  }
  if (masks.length > 0) await systemctl('daemon-reload');
  await runTool('sync', '--file-system', UNITS);
  const { WantedBy, RequiredBy, BoundBy, UpheldBy } = await readUnitState(id);
  const commands = [
    ...(masks.length > 0 ? [`rm ${masks.join(' ')}`, 'systemctl daemon-reload'] : []),
    enabled.length > 0 ? `systemctl enable --now ${enabled.join(' ')}` : `systemctl start ${id}`,
  ];
  return {
    undo: commands.map((command) => `sudo ${command}`).join(' && '),
    starters: unitList([WantedBy, RequiredBy, BoundBy, UpheldBy].join(' ')),
  };
}
