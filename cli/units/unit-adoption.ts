/** Takes an installed systemd service over for one of bramble's units, and returns it to its owner. */

import type { Context } from '../parsing/command.ts';
import { AdoptedUnit, refuseUnit } from '../systemd/adopted-unit.ts';
import {
  describeGuard,
  disableCommand,
  type Guard,
  installGuard,
  listGuards,
  removeGuard,
} from '../systemd/guard.ts';
import { readUnitState, UnitError } from '../systemd/unit-state.ts';
import { lockOfUnit, type UnitId } from './description.ts';
import { enabledUnits, readDescription } from './installed.ts';

export const verifyUnit = (name: string): Promise<AdoptedUnit> =>
  AdoptedUnit.open(name).catch((error: unknown) => refuseUnit(name, error));

/** Whether an enabled address or service has this unit. */
async function isInUse({ id, lock }: Guard): Promise<boolean> {
  const owner = enabledUnits().find((each) => each.template !== 'work' && lockOfUnit(each) === lock);
  const name = owner === undefined ? null : readDescription(owner).unit;
  return name !== null && (await readUnitState(name)).Id === id;
}

export async function requireUnadopted(instance: UnitId, name: string | null): Promise<void> {
  if (name === null) return;
  const { id } = await verifyUnit(name);
  const other = listGuards().find((guard) => guard.id === id && guard.lock !== lockOfUnit(instance));
  if (other !== undefined && (await isInUse(other)))
    refuseUnit(
      name,
      new UnitError(`it already runs under "${other.lock}". First run: ${disableCommand(other.lock)}`),
    );
}

/** Guards and stops the instance's unit, unless it is guarded already. Resolves to what the owner must know. */
export async function adoptUnit({ output }: Context, instance: UnitId): Promise<string[]> {
  const [{ unit: name }, lock] = [readDescription(instance), lockOfUnit(instance)];
  if (name === null) return [];
  const unit = await verifyUnit(name);
  if (!(await installGuard(unit.state, lock).catch((error: unknown) => refuseUnit(name, error)))) return [];
  if (!unit.lease.isHeld) await unit.stopUnleased(output.message);
  return [describeGuard({ id: unit.id, lock })];
}

/** Removes the guards that this lock, or with null any lock, no longer needs. Resolves to what the owner must know. */
export async function releaseUnits({ output }: Context, lock: string | null): Promise<string[]> {
  const notes: string[] = [];
  for (const guard of listGuards()) {
    if ((lock ?? guard.lock) !== guard.lock || (await isInUse(guard))) continue;
    const unit = new AdoptedUnit({ ...(await readUnitState(guard.id)), Id: guard.id });
    if (await unit.reserve()) {
      await unit.stopUnleased(output.message);
      notes.push(...(await removeGuard(unit.state)));
    } else
      notes.push(
        `Warning: ${guard.id} keeps its guard, because a bramble process on this node still runs it.`,
      );
  }
  return notes;
}
