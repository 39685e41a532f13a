/** Describes this node's addresses, services and workers as the variables of each node that runs them. */

import process from 'node:process';
import { escapeControls } from '../../core/base/printable.ts';
import { thisNode } from '../../host/installation/node-config.ts';
import { notice } from '../../host/io/report.ts';
import type { Context } from '../../host/parsing/command.ts';
import type { NodeFacts } from '../../service-manager/status/facts.ts';
import { type ServiceRow, serviceRows } from '../../service-manager/status/rows.ts';
import { describeMissing, readServiceFacts } from '../../service-manager/status/summary.ts';
import { type Description, type UnitId, unitName } from '../../service-manager/units/description.ts';
import { INVENTORY_LISTS, type InventoryEntry, toEntry } from '../../service-manager/units/entry.ts';
import { describeOwner } from '../../service-manager/units/folder-owner.ts';
import {
  enabledUnits,
  ownersDropIns,
  readManagedDescription,
} from '../../service-manager/units/installed.ts';
import { isAdopted } from '../../service-manager/units/unit-container.ts';
import { connectTo } from './cluster.ts';

type Lists = Record<string, InventoryEntry[]>;

/** Ansible would evaluate the braces in a check such as `docker inspect -f {{.State.Running}}`. */
export const withoutTemplates = (entry: InventoryEntry): InventoryEntry =>
  JSON.parse(JSON.stringify(entry), (_, value: unknown) =>
    typeof value === 'string' && /\{[{%#]/.test(value) ? `{% raw %}${value}{% endraw %}` : value,
  );

/** What this node's agent knows of a member. */
type Member = Pick<NodeFacts, 'id'> & Partial<NodeFacts>;

const CONSEQUENCE = 'site.yml disables a unit that it has set up if the inventory lacks its entry.';

const unitsOf = ({ units = [], workers = [] }: Member): UnitId[] => [
  ...units.map(({ kind, name }): UnitId => ({ template: kind === 'address' ? 'vip' : 'failover', name })),
  ...workers.map((name): UnitId => ({ template: 'work', name })),
];

/** A worker that fails is missing from its queue's row, so the row decides only where the agent does not know. */
export function hasUnit(member: Member, unit: Description, rows: readonly ServiceRow[]): boolean {
  const isEnabled = unitsOf(member).map(unitName).includes(unitName(unit));
  if (unit.template !== 'work') return isEnabled;
  const queues = rows.flatMap(({ kind, name, on }) =>
    kind === 'queue' && on.includes(member.id) ? name : [],
  );
  if (queues.includes(`${unit.name} of ${unit.settings.log}`))
    return isEnabled || member.workers === undefined;
  // A unit of the same name may work on another log.
  return isEnabled && !queues.some((queue) => queue.startsWith(`${unit.name} of `));
}

/** Names each unit of these members that has no entry, and each member whose units are not all known. */
export function findOmissions(members: readonly Member[], hosts: ReadonlyMap<string, Lists>): string[] {
  return members.flatMap((member) => {
    const { id, workers } = member;
    const hasEntry = ({ template, name }: UnitId): boolean =>
      hosts.get(id)?.[INVENTORY_LISTS[template]]?.some((entry) => (entry.address ?? entry.name) === name) ===
      true;
    const lacking = unitsOf(member).filter((unit) => !hasEntry(unit));
    return [
      ...lacking.map(({ name }) => `To get the entry of ${name}, run this command on ${id}.`),
      ...(workers === undefined ? [`${id} may have further units, because its agent is down.`] : []),
    ];
  });
}

/** By member ID. `self` is this node's. */
export async function describeUnits(
  context: Context,
  self: string,
  members: readonly Member[],
): Promise<Map<string, Lists>> {
  const units = enabledUnits();
  if (units.length > 0 && process.getuid?.() !== 0) {
    notice(
      context,
      `This inventory lacks ${units.map(({ name }) => name).join(', ')}, because only root can read the settings. What you have set up by hand keeps running without an entry. If site.yml has set it up, run this command with sudo, because the next play would otherwise disable it.`,
    );
    return new Map();
  }
  const others = members.filter(({ id }) => id !== self);
  const hosts = units.length === 0 ? new Map<string, Lists>() : await copyEntries(context, self, others);
  const omissions = findOmissions(others, hosts);
  if (omissions.length > 0)
    for (const line of [`Warning: ${CONSEQUENCE}`, ...omissions])
      context.output.message(escapeControls(line));
  return hosts;
}

/** Gives the entry of each of this node's units to every member that has the unit. */
async function copyEntries(
  context: Context,
  self: string,
  members: readonly Member[],
): Promise<Map<string, Lists>> {
  const hosts = new Map<string, Lists>();
  const client = await connectTo(
    context,
    thisNode.read('client')?.servers ?? [],
    thisNode.secret('client.key'),
  );
  const facts = await readServiceFacts(client, await client.status({ everyMember: true }));
  const missing = describeMissing(facts);
  if (missing !== null) context.output.message(`Warning: check the entries of the workers. ${missing}`);
  const rows = serviceRows(facts);
  for (const unit of enabledUnits().map(readManagedDescription)) {
    const others = members.filter((member) => hasUnit(member, unit, rows)).map(({ id }) => id);
    const owner = unit.folder && (await describeOwner(unit.folder.path));
    const entry = withoutTemplates({
      ...toEntry(unit),
      ...(owner !== null && { owner }),
      ...(isAdopted(unit) && { adopt: true }),
    });
    const { client_name: _, interface: _interface, ...shared } = entry;
    const list = INVENTORY_LISTS[unit.template];
    for (const id of new Set([self, ...others]))
      hosts.set(id, {
        ...hosts.get(id),
        [list]: [...(hosts.get(id)?.[list] ?? []), id === self ? entry : shared],
      });
    for (const path of ownersDropIns(unit)) notice(context, `A new node also needs a copy of ${path}.`);
  }
  notice(
    context,
    `Each node’s entries have the settings of ${self}, including any password among them. Correct those that differ.`,
  );
  return hosts;
}
