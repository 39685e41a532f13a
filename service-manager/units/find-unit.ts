/** Finds the address or service of this node that an owner means, also by the name of its unit or container. */

import { wrongUsage } from '../../host/process/exit.ts';
import { listGuards } from '../systemd/guard.ts';
import { lockOfUnit } from './description.ts';
import type { Instance } from './drop-in.ts';
import { isEnabled, isSetUp, readDescription, unitsWithSettings } from './installed.ts';

/** Returns `typed` if nothing else matches. The commands of `failover` also find an address. */
export function findUnit(typed: Instance): Instance {
  const { template, name } = typed;
  if (isSetUp(typed) || listGuards().some(({ lock }) => lock === lockOfUnit(typed))) return typed;
  if (isSetUp({ template: 'vip', name })) return { template: 'vip', name };
  const units = unitsWithSettings();
  if (units.some((each) => each.name === name)) return typed;
  const bare = (unit: string): string => unit.replace(/\.service$/, '');
  const matches = units
    .filter((each): each is Instance => each.template === 'vip' || each.template === template)
    .filter((each) => {
      const { unit, container } = readDescription(each);
      return container === name || (unit !== null && bare(unit) === bare(name));
    });
  // A former address keeps its settings.
  const candidates = matches.some(isEnabled) ? matches.filter(isEnabled) : matches;
  if (candidates.length > 1)
    throw wrongUsage(
      `${JSON.stringify(name)} is ambiguous, because it belongs to ${candidates.map((each) => each.name).join(' and ')}. Name one of them`,
    );
  return candidates[0] ?? typed;
}
