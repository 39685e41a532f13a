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
import type { FolderOptions } from '../folder/folder-flags.ts';
import { lockOfAddress } from '../status/names.ts';

const SERVICE_SETTINGS = [
  ...['check', 'check-interval', 'check-timeout', 'check-failures', 'prefer', 'prefer-after'],
  ...['ttl', 'grace', 'stop-signal', 'stop-timeout', 'holder-wait', 'command'],
] as const;

/** What each template reads from variables. Except for `command`, `log` and `flags`, the names are those of flags. */
export const SETTINGS = {
  vip: [...SERVICE_SETTINGS, 'last-resort', 'interface', 'client-name'],
  failover: SERVICE_SETTINGS,
  work: ['log', 'flags', 'ttl', 'grace', 'command'],
} as const;

export type Template = keyof typeof SETTINGS;
export type Setting = (typeof SETTINGS)[Template][number];
/** Each value is the text of its variable. */
export type UnitSettings = { readonly [Name in Setting]?: string };
export const TEMPLATES = Object.keys(SETTINGS) as Template[];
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

/** Omits what has no effect, and gives the only switch one spelling, so that equal settings compare as equal. */
export function collectSettings(
  template: Template,
  read: (setting: Setting) => string | undefined,
): UnitSettings {
  return Object.fromEntries(
    SETTINGS[template].flatMap((setting): [Setting, string][] => {
      const value = read(setting);
      if (!value) return [];
      if (setting !== 'last-resort') return [[setting, value]];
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
    if (setting === 'last-resort' && flags.includes('--last-resort')) return '1';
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

/** The command that sets this address or service up. It lacks only `environment`. */
export function formatEnableCommand({
  template,
  name,
  settings,
  unit,
  container,
  folder,
}: Description): string {
  const { command, ...flags } = settings;
  const hasJob = command !== undefined || unit !== null || container !== null;
  // A unit ignores these variables, but `enable` refuses their flags.
  const isIdle = (flag: string): boolean =>
    (/^(check-|last-resort)/.test(flag) && flags.check === undefined) ||
    (flag === 'prefer-after' && flags.prefer === undefined) ||
    (/^(grace|stop-)/.test(flag) && !hasJob) ||
    (flag === 'holder-wait' && folder === null);
  const intervalMs = folder?.intervalMs ?? SAVE_INTERVAL_MS;
  const words = [
    ...Object.entries(flags)
      .filter(([flag]) => !isIdle(flag))
      .flatMap(([flag, value]) => (flag === 'last-resort' ? [`--${flag}`] : [`--${flag}`, value])),
    ...(unit === null ? [] : ['--unit', unit]),
    ...(container === null ? [] : ['--container', container]),
    ...(folder === null
      ? []
      : ['--folder', folder.path, ...folder.patterns.map((each) => `--exclude=${each}`)]),
    ...(intervalMs === SAVE_INTERVAL_MS ? [] : ['--save-interval', formatDuration(intervalMs)]),
    ...(command === undefined ? [] : ['--', ...splitCommandLine(command)]),
  ];
  return ['sudo', 'bramble', template, 'enable', name, ...words].map(shellWord).join(' ');
}
