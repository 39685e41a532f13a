/** Why a unit that is set up on this node would not run its service after a restart, for the check before an upgrade. */

import type { Client } from '../../core/index.ts';
import { hasSave, reportKey } from '../records/folders.ts';
import { remedyForMissingFolder } from '../records/missing-folder.ts';
import { partiesOf, placeSetUps } from '../status/placed-set-ups.ts';
import { lockFacts } from '../status/read.ts';
import { readSetUps } from '../status/set-up-facts.ts';
import { readNodes } from '../status/summary.ts';
import { type Description, lockOfUnit } from './description.ts';

/** Null unless the service has a save, and no node has its folder. Rejects if the cluster does not respond. */
export async function findUnstartableService(client: Client, unit: Description): Promise<string | null> {
  const lock = lockOfUnit(unit);
  if (unit.template === 'work' || unit.folder !== null || !(await hasSave(client, lock))) return null;
  // A holder with a folder reports on its saves, even while full disks refuse its set-up.
  if ((await client.kv.get(reportKey(lock))) !== null) return null;
  const [setUps, { nodes }, locks] = await Promise.all([
    readSetUps(client, lock),
    client.status().then(readNodes),
    client.locks.list(),
  ]);
  const parties = partiesOf(locks.map(lockFacts).find(({ name }) => name === lock));
  if (placeSetUps(setUps, parties, nodes).some(({ parts }) => parts.includes('folder'))) return null;
  return `No node could start ${unit.name}, because it has a save, but none runs it with --folder; ${remedyForMissingFolder(unit.name)}.`;
}
