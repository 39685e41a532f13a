/** Finds the address or service of this node that an owner means, also by the name of its unit or container. */

import { aliasOf, serviceOfLock } from '../records/names.ts';
import { resolveService } from '../status/aliases.ts';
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
  const known = units
    .filter((each) => each.template === 'vip' || each.template === template)
    .map((each) => {
      const { unit, container } = readDescription(each);
      return {
        ...serviceOfLock(lockOfUnit(each)),
        alias: aliasOf(unit ?? container),
        isDisabled: !isEnabled(each),
      };
    });
  const found = resolveService(name, known);
  return found.name === name
    ? typed
    : { template: found.kind === 'address' ? 'vip' : 'failover', name: found.name };
}
