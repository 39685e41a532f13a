/** Describes this node's addresses, services and workers as the variables of each node that runs them. */

import process from 'node:process';
import { readClusterAgent } from '../../host/installation/agent-view.ts';
import { thisNode } from '../../host/installation/node-config.ts';
import { notice } from '../../host/io/report.ts';
import type { Context } from '../../host/parsing/command.ts';
import type { NodeFacts } from '../../service-manager/status/facts.ts';
import { lockOf } from '../../service-manager/status/names.ts';
import { readServices } from '../../service-manager/status/summary.ts';
import { lockOfUnit, unitName } from '../../service-manager/units/description.ts';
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

/** By member ID. `self` is this node's. */
export async function describeUnits(context: Context, self: string): Promise<Map<string, Lists>> {
  const hosts = new Map<string, Lists>();
  const units = enabledUnits();
  if (units.length === 0) return hosts;
  if (process.getuid?.() !== 0) {
    notice(
      context,
      `This inventory lacks ${units.map(unitName).join(', ')}, which site.yml will leave unchanged. For a complete inventory, run this command with sudo.`,
    );
    return hosts;
  }
  const client = await connectTo(
    context,
    thisNode.read('client')?.servers ?? [],
    thisNode.secret('client.key'),
  );
  const status = await client.status({ everyMember: true });
  const [rows, agent] = await Promise.all([
    readServices(client, status),
    readClusterAgent(status, '/api/services'),
  ]);
  const nodes: readonly (Partial<NodeFacts> & { id: string })[] = agent?.nodes ?? [];
  const candidates = nodes.flatMap(({ id, units = [] }) =>
    units.map((unit) => ({ ...unit, id, lock: lockOf(unit) })),
  );
  const versionOf = (node: string) =>
    status.servers.find((server) => server.status?.node === node)?.status?.version;
  for (const unit of units.map(readManagedDescription)) {
    const others =
      unit.template === 'work'
        ? (rows.find(({ kind, name }) => kind === 'queue' && name === `${unit.name} of ${unit.settings.log}`)
            ?.on ?? [])
        : candidates.filter(({ lock }) => lock === lockOfUnit(unit)).map(({ id }) => id);
    const owner = unit.folder && (await describeOwner(unit.folder.path));
    const entry = withoutTemplates({
      ...toEntry(unit),
      ...(owner !== null && { owner }),
      ...(isAdopted(unit) && { adopt: true }),
    });
    const { client_name: _, interface: _interface, ...shared } = entry;
    const list = INVENTORY_LISTS[unit.template];
    // An earlier release may refuse the entry.
    const skipped = others.filter((id) => versionOf(id) !== versionOf(self));
    for (const id of new Set(skipped))
      notice(
        context,
        `${id} gets no entry for ${unit.name}, because it does not report the same release as ${self}.`,
      );
    for (const id of new Set([self, ...others.filter((other) => !skipped.includes(other))]))
      hosts.set(id, {
        ...hosts.get(id),
        [list]: [...(hosts.get(id)?.[list] ?? []), id === self ? entry : shared],
      });
    for (const path of ownersDropIns(unit)) notice(context, `A new node also needs a copy of ${path}.`);
  }
  for (const { id, name, lock } of candidates)
    if (!units.map(lockOfUnit).includes(lock))
      notice(context, `To get the entry of ${name}, run this command on ${id}.`);
  notice(
    context,
    `Each node’s entries have the settings of ${self}, including any password among them. Correct those that differ.`,
  );
  return hosts;
}
