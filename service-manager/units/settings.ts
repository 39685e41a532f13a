/**
 * The settings of addresses, services and workers. The files, the plan, `enable`, `set`, `show` and the inventory's
 * entries follow from this table. Except for `command`, `log` and `flags`, the names are those of flags.
 */

export const TEMPLATES = ['vip', 'failover', 'work'] as const;
export type Template = (typeof TEMPLATES)[number];

interface Traits {
  readonly templates: readonly Template[];
  /** It is on the drop-in's command line. A new setting is a variable instead, so that it survives a rollback. */
  readonly isArgument?: true;
  /** It is a variable on which the drop-in depends. */
  readonly shapesDropIn?: true;
  readonly isSwitch?: true;
  /** It has no effect without one of these. */
  readonly requires?: readonly string[];
  /** Where it stays although it is omitted. An entry keeps only what the owner has set by hand. */
  readonly keptBy: readonly ('failover enable' | 'entry')[];
  readonly mayHavePassword?: true;
}

/** A service has at most one of these. */
export const JOBS = ['command', 'unit', 'container'] as const;
const SERVICES = ['vip', 'failover'] as const;

/** The files have this order. */
const TABLE = {
  unit: { templates: SERVICES, keptBy: ['entry'], isArgument: true },
  container: { templates: SERVICES, keptBy: ['entry'], isArgument: true },
  folder: { templates: SERVICES, keptBy: ['entry'], isArgument: true },
  exclude: { templates: SERVICES, keptBy: ['entry'], isArgument: true, requires: ['folder'] },
  'save-interval': { templates: SERVICES, keptBy: ['entry'], isArgument: true, requires: ['folder'] },
  log: { templates: ['work'], keptBy: [] },
  flags: { templates: ['work'], keptBy: [], mayHavePassword: true },
  check: { templates: SERVICES, keptBy: ['failover enable'], mayHavePassword: true },
  'check-interval': { templates: SERVICES, keptBy: ['failover enable'], requires: ['check'] },
  'check-timeout': { templates: SERVICES, keptBy: ['failover enable'], requires: ['check'] },
  'check-failures': { templates: SERVICES, keptBy: ['failover enable'], requires: ['check'] },
  probe: { templates: SERVICES, keptBy: ['failover enable'], mayHavePassword: true },
  'probe-interval': { templates: SERVICES, keptBy: ['failover enable'], requires: ['probe'] },
  'probe-timeout': { templates: SERVICES, keptBy: ['failover enable'], requires: ['probe'] },
  'probe-failures': { templates: SERVICES, keptBy: ['failover enable'], requires: ['probe'] },
  'probe-start-timeout': { templates: SERVICES, keptBy: ['failover enable'], requires: ['probe'] },
  prefer: { templates: SERVICES, keptBy: ['failover enable'] },
  'prefer-after': { templates: SERVICES, keptBy: ['failover enable'], requires: ['prefer'] },
  ttl: { templates: TEMPLATES, keptBy: ['failover enable'] },
  grace: { templates: TEMPLATES, keptBy: ['failover enable'], requires: JOBS },
  'stop-signal': { templates: SERVICES, keptBy: ['entry'], shapesDropIn: true, requires: JOBS },
  'stop-timeout': { templates: SERVICES, keptBy: ['entry'], shapesDropIn: true, requires: JOBS },
  'holder-wait': { templates: SERVICES, keptBy: ['entry'], requires: ['folder'] },
  'history-size': { templates: SERVICES, keptBy: ['entry'], requires: ['folder'] },
  command: { templates: TEMPLATES, keptBy: [], mayHavePassword: true },
  'last-resort': { templates: ['vip'], keptBy: [], isSwitch: true, requires: ['check'] },
  interface: { templates: ['vip'], keptBy: [] },
  'client-name': { templates: ['vip'], keptBy: [] },
} as const satisfies Record<string, Traits>;

export type SettingName = keyof typeof TABLE;
/** A setting that is a variable of the .env file. */
export type Setting = {
  [Name in SettingName]: (typeof TABLE)[Name] extends { isArgument: true } ? never : Name;
}[SettingName];
/** Each value is the text of its variable or flag. */
export type Values = { readonly [Name in SettingName]?: string };

export const TRAITS: Readonly<Record<SettingName, Traits>> = TABLE;
export const SETTING_NAMES = Object.keys(TABLE) as SettingName[];

export const settingsOf = (template: Template): SettingName[] =>
  SETTING_NAMES.filter((name) => TRAITS[name].templates.includes(template));

export const isVariable = (name: SettingName): name is Setting => !TRAITS[name].isArgument;

/** A unit ignores such a setting, but `enable` and `set` refuse its flag. */
export const isIdle = (name: SettingName, values: Values): boolean =>
  TRAITS[name].requires?.every((other) => !(other in values)) ?? false;

export const selectValues = (values: Values, isSelected: (name: SettingName) => boolean): Values =>
  Object.fromEntries(Object.entries(values).filter(([name]) => isSelected(name as SettingName)));

export const namesOf = (values: Values): SettingName[] => Object.keys(values) as SettingName[];
