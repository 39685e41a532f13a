/** Converts between a unit's description and its entry in an Ansible inventory. No IO. */

import { posix } from 'node:path';
import { formatDuration, parseDuration } from '../../host/parsing/durations.ts';
import { badConfiguration } from '../../host/process/exit.ts';
import {
  collectSettings,
  type Description,
  formatVariables,
  SAVE_INTERVAL_MS,
  type Template,
  type UnitId,
  variablesOf,
} from './description.ts';

export const INVENTORY_LISTS = {
  vip: 'bramble_vips',
  failover: 'bramble_services',
  work: 'bramble_workers',
} as const satisfies Record<Template, string>;

/** The playbooks and the package of every release recognize their files by this beginning. */
const ANSIBLE_HEADER = '# Written by Ansible';
const DECLARED = '# The entry has:';

const headerOf = (template: Template): string => `${ANSIBLE_HEADER} from ${INVENTORY_LISTS[template]}.`;

/** Owners' own playbooks also write files for services and workers, so those need the whole header. */
export const isDeclaredFile = (template: Template, file: string): boolean =>
  file.startsWith(template === 'vip' ? ANSIBLE_HEADER : headerOf(template));

export const DROP_IN_FIELDS = [
  'unit',
  'container',
  'folder',
  'exclude',
  'save_interval',
  'stop_signal',
  'stop_timeout',
];
/** If the owner has set one of these by hand, it stays although the entry omits it. */
const KEPT_FIELDS = [...DROP_IN_FIELDS, 'holder_wait', 'environment'];

/** The role's argument specification has checked the fields, but YAML may give a text any scalar type. */
export type InventoryEntry = Readonly<Record<string, unknown>>;

const fieldOf = (setting: string): string => setting.replaceAll('-', '_');
export const textOf = (value: unknown): string => String(value ?? '').trim();
export const unitOf = (template: Template, entry: InventoryEntry): UnitId => ({
  template,
  name: textOf(entry.address ?? entry.name),
});

export function toEntry({
  template,
  name,
  settings,
  environment,
  unit,
  container,
  folder,
}: Description): InventoryEntry {
  return {
    [template === 'vip' ? 'address' : 'name']: name,
    ...Object.fromEntries(
      Object.entries(settings).map(([setting, value]) => [
        fieldOf(setting),
        setting === 'last-resort' || value,
      ]),
    ),
    ...(unit !== null && { unit }),
    ...(container !== null && { container }),
    ...(folder !== null && { folder: folder.path }),
    ...(folder !== null && folder.patterns.length > 0 && { exclude: folder.patterns }),
    ...(folder !== null &&
      folder.intervalMs !== SAVE_INTERVAL_MS && { save_interval: formatDuration(folder.intervalMs) }),
    ...(Object.keys(environment).length > 0 && { environment }),
  };
}

/** The kept fields that the entry had when Ansible wrote this .env file. */
export const declaredFields = (file: string): string[] =>
  new RegExp(`^${DECLARED} (.*)`, 'm').exec(file)?.[1]?.split(' ') ?? [];

/** `present` is what the node has now, and `file` the text of its .env file. */
export function fromEntry(declared: InventoryEntry, present: Description, file: string): Description {
  const { template, name } = present;
  const handMade = Object.entries(toEntry(present)).filter(
    ([field]) =>
      KEPT_FIELDS.includes(field) && declared[field] == null && !declaredFields(file).includes(field),
  );
  const entry = { ...declared, ...Object.fromEntries(handMade) };
  const path = posix.normalize(textOf(entry.folder)).replace(/(?<=.)\/$/, '');
  const hasFolder = textOf(entry.folder) !== '';
  if (hasFolder && !path.startsWith('/'))
    throw badConfiguration(`folder must be an absolute path, not ${JSON.stringify(entry.folder)}`);
  const intervalMs =
    entry.save_interval == null ? SAVE_INTERVAL_MS : parseDuration(textOf(entry.save_interval));
  if (intervalMs === null) throw badConfiguration('save_interval must be a time with its unit, such as 30s');
  const patterns = textOf(entry.exclude)
    .split(',')
    .flatMap((each) => each.trim() || [])
    .map((each) => (each.startsWith(`${path}/`) ? each.slice(path.length) : each));
  const variables = Object.entries(entry.environment ?? {}).map(
    ([variable, value]) => [variable, String(value ?? '')] as const,
  );
  const invalid = variables.find(([variable]) => !/^[A-Za-z_]\w*$/.test(variable));
  if (invalid !== undefined)
    throw badConfiguration(
      `environment has ${JSON.stringify(invalid[0])}, which is not the name of a variable`,
    );
  return {
    template,
    name,
    settings: collectSettings(template, (setting) => textOf(entry[fieldOf(setting)])),
    environment: Object.fromEntries(variables),
    unit: textOf(entry.unit) || null,
    container: textOf(entry.container) || null,
    folder: hasFolder ? { path, patterns, intervalMs } : null,
  };
}

/** The text of the .env file. */
export function formatDeclared(
  { template, settings, environment }: Description,
  entry: InventoryEntry,
): string {
  const fields = KEPT_FIELDS.filter((field) => entry[field] != null);
  return [
    headerOf(template),
    ...(fields.length === 0 ? [] : [`${DECLARED} ${fields.join(' ')}`]),
    ...formatVariables({ ...environment, ...variablesOf(template, settings) }),
    '',
  ].join('\n');
}
