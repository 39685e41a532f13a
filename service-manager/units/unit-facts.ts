/** What the playbooks must know about this node's addresses, services and workers, as data. It changes nothing. */

import { readFile } from 'node:fs/promises';
import { thisNode } from '../../host/installation/node-config.ts';
import { parseUnitProperties, showArguments, type UnitProperties } from '../../host/linux/unit-properties.ts';
import { runTool } from '../../host/process/system-tool.ts';
import { countStarts, holderOf } from '../status/contest.ts';
import type { Facts } from '../status/facts.ts';
import { type ServiceRow, serviceRows } from '../status/rows.ts';
import { type Description, lockOfUnit, TEMPLATES, type UnitId, unitName } from './description.ts';
import { dropInPath } from './drop-in.ts';
import { declaredFields } from './entry.ts';
import {
  enabledUnits,
  hasUnsavedFiles,
  isFromInventory,
  readDescription,
  readManagedDescription,
  settingsFile,
  unitsWithSettings,
} from './installed.ts';
import { hasChangedSince, hasNewSettingsSince } from './unit-start.ts';

const PROPERTIES = [
  'Id',
  'ActiveState',
  'UnitFileState',
  'InvocationID',
  'ExecMainStatus',
  'ExecMainStartTimestampMonotonic',
] as const;
type Properties = UnitProperties<(typeof PROPERTIES)[number]>;

const KINDS = { vip: 'address', failover: 'election', work: 'queue' } as const;
const RESOURCES = ['unit', 'container', 'folder'] as const;
const CLIENT_FILES = ['client.key', 'client.json', 'client.env'] as const;

/** The service as a whole. Without a response from the cluster, it has no row and no term. */
interface ServiceFacts {
  readonly row: ServiceRow | null;
  /** Changes with each takeover. Null unless the holder has started the service, and still runs it. */
  readonly term: string | null;
  /** The same while the holder waits for the service's daemon or its probe. Otherwise absent. */
  readonly startingTerm?: string;
  /** Present if that wait is for a probe whose command is missing or not executable. */
  readonly cannotProbe?: true;
  /** Present from `failover stop` until `failover start`. */
  readonly isStopped?: true;
  /** The recent ones, on all nodes. */
  readonly failedStarts: number;
}

/** The playbooks of later releases read this too, so a field keeps its meaning. */
export interface UnitFacts extends UnitId, ServiceFacts {
  /** Its name in systemd. */
  readonly id: string;
  readonly lock: string | null;
  /** The unit, the container or the command that it runs. */
  readonly job: string | null;
  readonly folder: string | null;
  /** Which of `--unit`, `--container` and `--folder` it has. */
  readonly needs: readonly string[];
  readonly isLastResort: boolean;
  /** Whether an inventory has written its settings, and the files that go when its entry does. */
  readonly isDeclared: boolean;
  readonly declaredFiles: readonly string[];
  readonly isEnabled: boolean;
  /** `refused`: it has exited because of its settings, so systemd does not restart it. */
  readonly process: 'active' | 'activating' | 'refused' | 'stopped';
  /** Changes with each start of the process. */
  readonly invocation: string;
  /** This node's state in the life cycle. A worker has none. */
  readonly state: string | null;
  readonly isUnsaved: boolean;
  /** Whether its settings have changed since the process started. */
  readonly hasNewSettings: boolean;
  /** The same for its settings, the program, the key or the servers. */
  readonly isOutdated: boolean;
}

export function serviceFactsOf(unit: Description, cluster: Facts | null): ServiceFacts {
  const { template, name, settings } = unit;
  const label = template === 'work' ? `${name} of ${settings.log}` : name;
  const rows = cluster === null ? [] : serviceRows({ ...cluster, isRollout: true });
  const row = rows.find((each) => each.kind === KINDS[template] && each.name === label) ?? null;
  if (template === 'work') return { row, term: null, failedStarts: 0 };
  const lock = cluster?.locks?.find((each) => each.name === lockOfUnit(unit));
  const lifeCycle = cluster?.recipes?.lifeCycles.find((each) => each.name === lockOfUnit(unit));
  const { state, condition, cannotProbe } = holderOf(lifeCycle, lock) ?? {};
  return {
    row,
    term: lock?.holder && state === 'holding' && condition !== 'unproven' ? String(lock.holder.token) : null,
    ...(condition === 'starting' && { startingTerm: String(lock?.holder?.token) }),
    ...(cannotProbe && { cannotProbe }),
    ...(lifeCycle?.stop && { isStopped: true }),
    failedStarts: countStarts(lifeCycle?.failures ?? []),
  };
}

export const needsOf = (unit: Description): string[] =>
  RESOURCES.filter((field) => unit[field] !== null).map((field) => `--${field}`);

/** False if the drop-in has a unit, a container or a folder that the owner has set by hand. */
export const isDeclaredDropIn = (unit: Description, declared: readonly string[]): boolean =>
  declared.some((field) => [...RESOURCES, 'stop_signal', 'stop_timeout'].includes(field)) &&
  RESOURCES.every((field) => unit[field] === null || declared.includes(field));

function processOf({ ActiveState, ExecMainStatus, UnitFileState }: Properties): UnitFacts['process'] {
  if (ActiveState === 'active' || ActiveState === 'activating') return ActiveState;
  return ActiveState === 'failed' && ExecMainStatus === '2' && UnitFileState === 'enabled'
    ? 'refused'
    : 'stopped';
}

async function factsOf(id: UnitId, properties: Properties, cluster: Facts | null): Promise<UnitFacts> {
  const unit = readDescription(id);
  const files = [thisNode.path(settingsFile(id)), dropInPath(id)];
  const startUs = Number(properties.ExecMainStartTimestampMonotonic);
  const hasNewSettings = hasNewSettingsSince(startUs, id);
  const declared = declaredFields(thisNode.unitSettings(settingsFile(id)) ?? '');
  const state = await readFile(`/run/bramble-${id.template}/${id.name}/state`, 'utf8').catch(() => '');
  return {
    ...id,
    id: unitName(id),
    lock: id.template === 'work' ? null : lockOfUnit(id),
    job: unit.unit ?? unit.container ?? unit.settings.command ?? null,
    folder: unit.folder?.path ?? null,
    needs: needsOf(unit),
    isLastResort: unit.settings['last-resort'] !== undefined,
    isDeclared: isFromInventory(id),
    declaredFiles: isDeclaredDropIn(readManagedDescription(id), declared) ? files : files.slice(0, 1),
    isEnabled: properties.UnitFileState === 'enabled',
    process: processOf(properties),
    invocation: properties.InvocationID,
    state: state.trim() || null,
    isUnsaved: hasUnsavedFiles(id),
    hasNewSettings,
    // dpkg gives the program the modification time of its build.
    isOutdated:
      hasNewSettings ||
      hasChangedSince(startUs, '/usr/bin/bramble', 'ctimeMs') ||
      CLIENT_FILES.some((file) => hasChangedSince(startUs, thisNode.path(file))),
    ...serviceFactsOf(unit, cluster),
  };
}

/** The units that are loaded or enabled, and those that have settings. */
export async function readUnitFacts(cluster: Facts | null): Promise<UnitFacts[]> {
  const patterns = TEMPLATES.map((template) => ({ template, name: '*' }));
  const names = [...patterns, ...unitsWithSettings(), ...enabledUnits()].map(unitName);
  const text = await runTool('systemctl', '--all', ...showArguments(PROPERTIES, names));
  const units = new Map<string, UnitFacts>();
  for (const properties of parseUnitProperties(text, PROPERTIES)) {
    const [, prefix, name = ''] = /^bramble-(\w+)@(.+)\.service$/.exec(properties.Id) ?? [];
    const template = TEMPLATES.find((each) => each === prefix);
    if (template !== undefined && !units.has(properties.Id))
      units.set(properties.Id, await factsOf({ template, name }, properties, cluster));
  }
  return [...units.values()].sort((a, b) => (a.id < b.id ? -1 : 1));
}
