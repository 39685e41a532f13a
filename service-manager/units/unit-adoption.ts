/** Takes an installed systemd service over for one of bramble's units, and returns it to its owner. */

import { readdirSync } from 'node:fs';
import type { Context } from '../../host/parsing/command.ts';
import { STATE_FOLDER } from '../folder/exclusions.ts';
import { AdoptedUnit, refuseUnit } from '../systemd/adopted-unit.ts';
import {
  describeGuard,
  disableCommand,
  type Guard,
  installGuard,
  listGuards,
  removeGuard,
} from '../systemd/guard.ts';
import { readUnitState, UnitError, unitList } from '../systemd/unit-state.ts';
import { lockOfUnit, type UnitId } from './description.ts';
import { INVENTORY_LISTS } from './entry.ts';
import { enabledUnits, isFromInventory, readDescription } from './installed.ts';

export const verifyUnit = (name: string): Promise<AdoptedUnit> =>
  AdoptedUnit.open(name).catch((error: unknown) => refuseUnit(name, error));

/** bramble does not store an alias, because `systemctl disable` deletes it. */
export const isAlias = (name: string, { id }: AdoptedUnit): boolean =>
  ![name, `${name}.service`].includes(id);

/** Whether an enabled address or service has this unit. */
async function isInUse({ id, lock }: Guard): Promise<boolean> {
  const owner = enabledUnits().find((each) => each.template !== 'work' && lockOfUnit(each) === lock);
  const name = owner === undefined ? null : readDescription(owner).unit;
  return name !== null && (await readUnitState(name)).Id === id;
}

export async function requireUnadopted(instance: UnitId, name: string | null): Promise<void> {
  if (name === null) return;
  const { id } = await verifyUnit(name);
  for (const owner of enabledUnits()) {
    const lock = lockOfUnit(owner);
    if (lock === lockOfUnit(instance) || !(await isInUse({ id, lock }))) continue;
    const remedy = isFromInventory(owner)
      ? `remove ${owner.name} from ${INVENTORY_LISTS[owner.template]}`
      : `run: ${disableCommand(lock)}`;
    refuseUnit(
      name,
      new UnitError(
        `it already runs under "${lock}". If you mean to stop and replace that service, first ${remedy}`,
      ),
    );
  }
}

/** Empty once the unit is adopted, so that the owner is warned only before that. */
export function describeDependents({ id, state }: AdoptedUnit): string[] {
  if (listGuards().some((guard) => guard.id === id)) return [];
  return unitList(`${state.RequiredBy} ${state.BoundBy}`).map(
    (other) => `${other} requires ${id}, so systemd stops it at each move, and nothing starts it again.`,
  );
}

/** Guards and stops the instance's unit, unless it is guarded already. Resolves to what the owner must know. */
export async function adoptUnit({ output, settings }: Context, instance: UnitId): Promise<string[]> {
  const { unit: name, folder } = readDescription(instance);
  const lock = lockOfUnit(instance);
  if (name === null) return [];
  const unit = await verifyUnit(name);
  if (!(await installGuard(unit.state, lock).catch((error: unknown) => refuseUnit(name, error)))) return [];
  if (!unit.lease.isHeld) await unit.stopUnleased(output.message);
  if (
    folder !== null &&
    settings.switch('first') &&
    readdirSync(folder.path).every((name) => name === STATE_FOLDER)
  )
    output.message(
      `Warning: ${folder.path} is empty, although ${unit.id} has run. Check that the service keeps its data there, because no other folder follows it.`,
    );
  return [describeGuard({ id: unit.id, lock })];
}

/** Removes the guards that this lock, or with null any lock, no longer needs. Resolves to what the owner must know. */
export async function releaseUnits(context: Context, lock: string | null): Promise<string[]> {
  const notes: string[] = [];
  for (const guard of listGuards().filter((each) => lock === null || each.lock === lock)) {
    const warn = ({ message }: Error): string[] => [`Warning: ${guard.id} keeps its guard: ${message}`];
    notes.push(...(await releaseUnit(context, guard).catch(warn)));
  }
  return notes;
}

async function releaseUnit({ output }: Context, guard: Guard): Promise<string[]> {
  if (await isInUse(guard)) return [];
  const unit = new AdoptedUnit({ ...(await readUnitState(guard.id)), Id: guard.id });
  if (!(await unit.reserve())) throw new UnitError('a bramble process on this node still runs it');
  await unit.stopUnleased(output.message);
  return removeGuard(unit.state);
}
