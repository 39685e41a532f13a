/**
 * What one instance of a unit template runs: an address, a service or a worker. This file converts between that
 * description and the texts of the instance's .env file and drop-ins, also those that an owner has typed.
 */

import {
  formatAssignment,
  formatCommandLine,
  parseEnvironmentFile,
  splitCommandLine,
} from '../../host/installation/environment-file.ts';
import { flagsOf, readArguments } from '../../host/installation/exec-start.ts';
import { formatDuration, parseDuration } from '../../host/parsing/durations.ts';
import { shellWord } from '../../host/parsing/paths.ts';
import { type FolderOptions, relativePatterns } from '../folder/folder-flags.ts';
import { lockOfAddress } from '../records/names.ts';
import {
  isIdle,
  isVariable,
  type Setting,
  selectValues,
  settingsOf,
  type Template,
  TRAITS,
  type Values,
} from './settings.ts';

export { TEMPLATES, type Template } from './settings.ts';

/** What each template reads from variables. */
export const SETTINGS: Readonly<Record<Template, readonly Setting[]>> = {
  vip: settingsOf('vip').filter(isVariable),
  failover: settingsOf('failover').filter(isVariable),
  work: settingsOf('work').filter(isVariable),
};

export type UnitSettings = Pick<Values, Setting>;
export const SAVE_INTERVAL_MS = 5_000;

export interface UnitId {
  readonly template: Template;
  readonly name: string;
}

export interface Description extends UnitId {
  readonly settings: UnitSettings;
  /** The other variables of the .env file, such as those for the command. */
  readonly environment: Readonly<Record<string, string>>;
  /** The installed systemd service that runs instead of a command. */
  readonly unit: string | null;
  readonly container: string | null;
  readonly folder: FolderOptions | null;
}

export const unitName = ({ template, name }: UnitId): string => `bramble-${template}@${name}.service`;
export const lockOfUnit = ({ template, name }: UnitId): string =>
  template === 'vip' ? lockOfAddress(name) : name;

/** A variable that a template passes on the command line has that template's prefix. */
export function variableOf(template: Template, setting: Setting): string {
  const isArgument =
    setting === 'command' || (template !== 'vip' && SETTINGS.work.some((each) => each === setting));
  return `${isArgument ? template : 'bramble'}_${setting}`.replaceAll('-', '_').toUpperCase();
}

export function variablesOf(template: Template, settings: UnitSettings): Record<string, string> {
  return Object.fromEntries(
    Object.entries(settings).map(([name, value]) => [variableOf(template, name as Setting), value]),
  );
}

export const formatVariables = (variables: Readonly<Record<string, string>>): string[] =>
  Object.entries(variables).map(([name, value]) => formatAssignment(name, value));

/** Omits what has no effect, and gives a switch one spelling, so that equal settings compare as equal. */
export function collectSettings(
  template: Template,
  read: (setting: Setting) => string | undefined,
): UnitSettings {
  return Object.fromEntries(
    SETTINGS[template].flatMap((setting): [Setting, string][] => {
      const value = read(setting);
      if (!value) return [];
      if (!TRAITS[setting].isSwitch) return [[setting, value]];
      return /^(0|f|false|n|no|off)$/i.test(value) ? [] : [[setting, '1']];
    }),
  );
}

export const hasCommandLine = ({ name }: UnitId, dropIns: readonly string[]): boolean =>
  readArguments(name, dropIns, {}).length > 0;

/** `dropIns` are in the order in which systemd applies them. */
export function parseDescription(
  { template, name }: UnitId,
  file: string,
  dropIns: readonly string[] = [],
): Description {
  const variables: Record<string, string> = Object.fromEntries(
    parseEnvironmentFile(file).flatMap(({ name, value }) =>
      value !== null && /^[A-Za-z_]\w*$/.test(name) ? [[name, value]] : [],
    ),
  );
  const words = readArguments(name, dropIns, variables);
  const end = words.includes('--') ? words.indexOf('--') : words.length;
  const flags = flagsOf(words);
  const values = (flag: string): string[] => flags.filter((_, at) => flags[at - 1] === `--${flag}`);
  const settings = collectSettings(template, (setting) => {
    const saved = variables[variableOf(template, setting)];
    if (TRAITS[setting].isSwitch && flags.includes(`--${setting}`)) return '1';
    if (setting !== 'command' || words.length === 0) return values(setting).at(-1) ?? saved;
    const command = formatCommandLine(words.slice(end + 1));
    return command === formatCommandLine(splitCommandLine(saved ?? '')) ? saved : command;
  });
  const own = SETTINGS[template].map((setting) => variableOf(template, setting));
  const path = values('folder').at(-1);
  const patterns = values('exclude').flatMap((list) => list.split(','));
  const intervalMs = parseDuration(values('save-interval').at(-1) ?? '') ?? SAVE_INTERVAL_MS;
  return {
    template,
    name,
    settings,
    environment: Object.fromEntries(
      Object.entries(variables).filter(([variable]) => !own.includes(variable)),
    ),
    unit: values('unit').at(-1) ?? null,
    container: values('container').at(-1) ?? null,
    folder: path === undefined ? null : { path, patterns, intervalMs },
  };
}

/** All settings as text, wherever they are stored. */
export function valuesOf({ settings, unit, container, folder }: Description): Values {
  const { patterns = [], intervalMs = SAVE_INTERVAL_MS } = folder ?? {};
  return {
    ...settings,
    ...(unit !== null && { unit }),
    ...(container !== null && { container }),
    ...(folder !== null && { folder: folder.path }),
    ...(patterns.length > 0 && { exclude: patterns.join() }),
    ...(intervalMs !== SAVE_INTERVAL_MS && { 'save-interval': formatDuration(intervalMs) }),
  };
}

/** The reverse of `valuesOf`. */
export function withValues(description: Description, values: Values): Description {
  const { unit = null, container = null, folder: path, exclude } = values;
  const intervalMs = parseDuration(values['save-interval'] ?? '') ?? SAVE_INTERVAL_MS;
  return {
    ...description,
    settings: collectSettings(description.template, (setting) => values[setting]),
    unit,
    container,
    folder:
      path === undefined
        ? null
        : { path, patterns: relativePatterns(path, exclude?.split(',') ?? []), intervalMs },
  };
}

/** The arguments with which `enable` and `set` get these settings. */
export function formatFlags({ command, ...flags }: Values): string[] {
  const words = Object.entries(flags).flatMap(([flag, value]) => {
    if (flag === 'exclude') return value.split(',').map((pattern) => `--exclude=${pattern}`);
    return TRAITS[flag as keyof Values].isSwitch ? [`--${flag}`] : [`--${flag}`, value];
  });
  return command === undefined ? words : [...words, '--', ...splitCommandLine(command)];
}

/** The command that sets this address or service up. It lacks only `environment`. */
export function formatEnableCommand(description: Description): string {
  const values = valuesOf(description);
  const words = formatFlags(selectValues(values, (name) => !isIdle(name, values)));
  return ['sudo', 'bramble', description.template, 'enable', description.name, ...words]
    .map(shellWord)
    .join(' ');
}
