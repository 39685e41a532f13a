/** Converts between a unit's description and its entry in an Ansible inventory. No IO. */

import { posix } from 'node:path';
import { parseDuration } from '../../host/parsing/durations.ts';
import { badConfiguration } from '../../host/process/exit.ts';
import {
  collectSettings,
  type Description,
  formatVariables,
  SAVE_INTERVAL_MS,
  type Template,
  type UnitId,
  valuesOf,
  variablesOf,
} from './description.ts';
import { SETTING_NAMES, type SettingName, TRAITS } from './settings.ts';

export const INVENTORY_LISTS = {
  vip: 'bramble_vips',
  failover: 'bramble_services',
  work: 'bramble_workers',
} as const satisfies Record<Template, string>;

/** The playbooks and the package recognize their files by this beginning. */
const ANSIBLE_HEADER = '# Written by Ansible';
const DECLARED = '# The entry has:';

const headerOf = (template: Template): string => `${ANSIBLE_HEADER} from ${INVENTORY_LISTS[template]}.`;

/** Owners' own playbooks also write files for services and workers, so those need the whole header. */
export const isDeclaredFile = (template: Template, file: string): boolean =>
  file.startsWith(template === 'vip' ? ANSIBLE_HEADER : headerOf(template));

export const fieldOf = (setting: string): string => setting.replaceAll('-', '_');

/** If the owner has set one of these by hand, it stays although the entry omits it. */
const KEPT_FIELDS = [
  ...SETTING_NAMES.filter((name) => TRAITS[name].isKeptByEntry).map(fieldOf),
  'environment',
];

/** The role's argument specification has checked the fields, but YAML may give a text any scalar type. */
export type InventoryEntry = Readonly<Record<string, unknown>>;

export const textOf = (value: unknown): string => String(value ?? '').trim();
export const unitOf = (template: Template, entry: InventoryEntry): UnitId => ({
  template,
  name: textOf(entry.address ?? entry.name),
});

export function toEntry(description: Description): InventoryEntry {
  const { template, name, environment } = description;
  const fields = Object.entries(valuesOf(description)).map(([setting, value]) => [
    fieldOf(setting),
    setting === 'exclude' ? value.split(',') : (TRAITS[setting as SettingName].isSwitch ?? value),
  ]);
  return {
    [template === 'vip' ? 'address' : 'name']: name,
    ...Object.fromEntries(fields),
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

const formatFields = (fields: readonly string[]): string[] =>
  fields.length === 0 ? [] : [`${DECLARED} ${fields.join(' ')}`];

/** The text of the .env file. */
export function formatDeclared(
  { template, settings, environment }: Description,
  entry: InventoryEntry,
): string {
  const fields = KEPT_FIELDS.filter((field) => entry[field] != null);
  return [
    headerOf(template),
    ...formatFields(fields),
    ...formatVariables({ ...environment, ...variablesOf(template, settings) }),
    '',
  ].join('\n');
}

/** Edits the variables of a file that Ansible wrote. `added` then count as the entry's, so that the next play removes them. */
export function editDeclared(
  file: string,
  added: readonly SettingName[],
  edit: (variables: string) => string,
): string {
  const [header, ...rest] = file.split('\n').filter((line) => !line.startsWith(DECLARED));
  const fields = [...declaredFields(file), ...added.map(fieldOf)];
  return [
    header,
    ...formatFields(KEPT_FIELDS.filter((field) => fields.includes(field))),
    edit(rest.join('\n')),
  ].join('\n');
}
