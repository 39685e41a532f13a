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
  /** If the owner has set it by hand, it stays although an inventory's entry omits it. */
  readonly isKeptByEntry?: true;
  readonly mayHavePassword?: true;
}

/** A service has at most one of these. */
export const JOBS = ['command', 'unit', 'container'] as const;
const SERVICES = ['vip', 'failover'] as const;

/** The files have this order. */
const TABLE = {
  unit: { templates: SERVICES, isKeptByEntry: true, isArgument: true },
  container: { templates: SERVICES, isKeptByEntry: true, isArgument: true },
  folder: { templates: SERVICES, isKeptByEntry: true, isArgument: true },
  exclude: { templates: SERVICES, isKeptByEntry: true, isArgument: true, requires: ['folder'] },
  'save-interval': { templates: SERVICES, isKeptByEntry: true, isArgument: true, requires: ['folder'] },
  log: { templates: ['work'] },
  flags: { templates: ['work'], mayHavePassword: true },
  check: { templates: SERVICES, mayHavePassword: true },
  'check-interval': { templates: SERVICES, requires: ['check'] },
  'check-timeout': { templates: SERVICES, requires: ['check'] },
  'check-failures': { templates: SERVICES, requires: ['check'] },
  probe: { templates: SERVICES, mayHavePassword: true },
  'probe-interval': { templates: SERVICES, requires: ['probe'] },
  'probe-timeout': { templates: SERVICES, requires: ['probe'] },
  'probe-failures': { templates: SERVICES, requires: ['probe'] },
  'probe-start-timeout': { templates: SERVICES, requires: ['probe'] },
  prefer: { templates: SERVICES },
  'prefer-after': { templates: SERVICES, requires: ['prefer'] },
  with: { templates: SERVICES },
  ttl: { templates: TEMPLATES },
  grace: { templates: TEMPLATES, requires: JOBS },
  'stop-signal': { templates: SERVICES, isKeptByEntry: true, shapesDropIn: true, requires: JOBS },
  'stop-timeout': { templates: SERVICES, isKeptByEntry: true, shapesDropIn: true, requires: JOBS },
  'holder-wait': { templates: SERVICES, isKeptByEntry: true, requires: ['folder'] },
  'history-size': { templates: SERVICES, isKeptByEntry: true, requires: ['folder'] },
  command: { templates: TEMPLATES, mayHavePassword: true },
  'last-resort': { templates: ['vip'], isSwitch: true, requires: ['check'] },
  interface: { templates: ['vip'] },
  'client-name': { templates: ['vip'] },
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
