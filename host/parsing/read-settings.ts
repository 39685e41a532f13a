/**
 * Reads the values of a command's flags. In order of precedence, they come from the command line, the environment
 * (`BRAMBLE_` and the flag in upper case, with `_` for `-`), the --config file (JSON, flag names in camelCase) and the
 * defaults. An empty variable counts as unset.
 *
 * Invariant: each accepted value has its flag's type. An invalid value is a configuration error, except on the command
 * line of a command that is not a daemon, where it is a usage error.
 */

import { resolve } from 'node:path';
import { assert, unreachable } from '../../core/base/assert.ts';
import { quoteExcerpt } from '../../core/base/excerpt.ts';
import { findMisplacedSecret } from '../../core/node/misplaced-secret.ts';
import { readUserJson } from '../../core/node/user-file.ts';
import { nodeClientSettings } from '../installation/client-settings.ts';
import { badConfiguration, CommandError, EXIT } from '../process/exit.ts';
import { badValueExit, closestMatch, commandName } from './arguments.ts';
import type { Command, Flag } from './command.ts';
import { DURATION_FORM, parseDuration } from './durations.ts';
import { CLIENT_FLAGS } from './flags.ts';
import { environmentName, Settings, type Source, type Value } from './settings.ts';

/** No flag has a longer name. */
const KEY_CHARACTERS_MAX = 64;
/** More than any list needs, and few enough to split. */
const LIST_CHARACTERS_MAX = 1_048_576;

export function variableName({ name, variable }: Pick<Flag, 'name' | 'variable'>): string {
  return variable ?? environmentName(name);
}

export function camelCase(flag: string): string {
  return flag.replace(/-([a-z])/g, (_, letter: string) => letter.toUpperCase());
}

/** Parses `text` as a value of `flag`, or returns why it is invalid. */
function parseValue(flag: Flag, text: string): { readonly value: Value } | { readonly problem: string } {
  switch (flag.type) {
    case 'switch':
      if (/^(1|true)$/i.test(text)) return { value: true };
      if (/^(0|false)$/i.test(text)) return { value: false };
      return { problem: 'must be 1 or 0' };
    case 'text':
      return text === '' ? { problem: 'must not be empty' } : { value: text };
    case 'duration': {
      const durationMs = parseDuration(text);
      return durationMs === null ? { problem: `must be ${DURATION_FORM}` } : { value: durationMs };
    }
    case 'integer': {
      const value = Number(text);
      const isInteger = /^\d+$/.test(text) && Number.isSafeInteger(value);
      return isInteger ? { value } : { problem: 'must be a non-negative integer' };
    }
    case 'list': {
      if (text.length > LIST_CHARACTERS_MAX) return { problem: 'must be at most 1 MiB long' };
      const items = text.split(',').map((item) => item.trim());
      if (items.some((item) => item === ''))
        return { problem: 'must have a value on both sides of each comma' };
      return { value: items };
    }
    default:
      return unreachable(flag.type);
  }
}

/** Like `parseValue`, for a JSON value, which must have the flag's type. */
function parseJsonValue(flag: Flag, json: unknown): { readonly value: Value } | { readonly problem: string } {
  switch (flag.type) {
    case 'switch':
      return typeof json === 'boolean' ? { value: json } : { problem: 'must be true or false' };
    case 'integer':
      if (typeof json !== 'number') return { problem: 'must be a number' };
      return parseValue(flag, String(json));
    case 'list':
      if (Array.isArray(json) && json.length > 0 && json.every((item) => typeof item === 'string')) {
        return parseValue(flag, json.join(','));
      }
      if (typeof json !== 'string') return { problem: 'must be a list of strings' };
      return parseValue(flag, json);
    case 'text':
    case 'duration':
      if (flag.mayBeNumber === true && typeof json === 'number') return parseValue(flag, String(json));
      return typeof json === 'string' ? parseValue(flag, json) : { problem: 'must be a string' };
    default:
      return unreachable(flag.type);
  }
}

export interface SettingsInput {
  readonly command: Command;
  /** The command table. Commands of one family can share a file, so it may have the keys of all of them. */
  readonly commands: readonly Command[];
  readonly flags: ReadonlyMap<string, string>;
  readonly environment: Readonly<Record<string, string | undefined>>;
  /** The base of a relative --config. */
  readonly folder: string;
  /** Returns the path of the saved client settings, or null. */
  findDefaultConfig?(): string | null;
}

export function readSettings(input: SettingsInput): Settings {
  const { command, flags, environment } = input;
  const hasFlag = (name: string): boolean => command.flags.some((flag) => flag.name === name);
  const path = hasFlag('config') ? (flags.get('config') ?? environment.BRAMBLE_CONFIG ?? '') : '';
  if (path !== '') {
    refuseMisplacedSecret(flags.has('config') ? '--config' : 'BRAMBLE_CONFIG', path, input.folder);
    const family = input.commands.filter((other) => other.family === command.family);
    const allowed = family.flatMap((other) => other.flags);
    const file = readConfiguration(input, path, allowed);
    return mergeSources(
      input,
      resolve(input.folder, path) === nodeClientSettings.path ? withNodeName(file) : file,
    );
  }
  const settings = mergeSources(input, new Map());
  // The saved settings apply only to a command that would fail without them, so they never redirect one that works.
  const lacksKey = hasFlag('key-file') && settings.text('key-file') === null && !settings.switch('insecure');
  const wantsSaved =
    command.usesSavedSettings?.(settings, lacksKey) ?? (command.family === 'client' && lacksKey);
  const saved = wantsSaved ? input.findDefaultConfig?.() : null;
  return saved ? mergeSources(input, withNodeName(readConfiguration(input, saved, CLIENT_FLAGS))) : settings;
}

/** On a node, the saved settings include its name. */
function withNodeName(file: ReadonlyMap<string, Value>): ReadonlyMap<string, Value> {
  const name = nodeClientSettings.name();
  return name === null ? file : new Map([['client-name', name], ...file]);
}

function mergeSources(input: SettingsInput, file: ReadonlyMap<string, Value>): Settings {
  const { command, flags, environment } = input;
  const values = new Map<string, { value: Value; source: Source }>();
  for (const flag of command.flags) {
    const variable = variableName(flag);
    const onCommandLine = flags.get(flag.name);
    const inEnvironment = flag.isFlagOnly === true ? undefined : environment[variable];
    if (onCommandLine !== undefined) {
      const parsed = parseValue(flag, onCommandLine);
      if ('problem' in parsed) {
        const message = `${commandName(command)}: --${flag.name} ${parsed.problem}, not ${quoteExcerpt(onCommandLine)}`;
        throw new CommandError(message, badValueExit(command));
      }
      values.set(flag.name, { value: parsed.value, source: 'flag' });
    } else if (inEnvironment !== undefined && inEnvironment !== '') {
      const parsed = parseValue(flag, inEnvironment);
      if ('problem' in parsed) {
        throw new CommandError(
          `${variable} ${parsed.problem}, not ${quoteExcerpt(inEnvironment)}`,
          // A unit's variables are its arguments. It must not retry them, as it does other faults of its configuration.
          environment.BRAMBLE_UNIT === undefined ? EXIT.configuration : EXIT.usage,
        );
      }
      values.set(flag.name, { value: parsed.value, source: 'environment' });
    } else if (flag.isFlagOnly !== true && file.has(flag.name)) {
      values.set(flag.name, { value: file.get(flag.name) as Value, source: 'file' });
    } else if (flag.default !== undefined) {
      const parsed = parseValue(flag, flag.default);
      assert('value' in parsed, () => `the default of --${flag.name} is invalid`);
      values.set(flag.name, { value: parsed.value, source: 'default' });
    }
  }
  const settings = new Settings(values, file);
  for (const flag of command.flags.filter(({ isSecretFile }) => isSecretFile === true)) {
    const source = settings.source(flag.name);
    const inFile = `"${camelCase(flag.name)}" in the configuration`;
    const label =
      source === 'environment' ? variableName(flag) : source === 'file' ? inFile : `--${flag.name}`;
    refuseMisplacedSecret(label, settings.text(flag.name), input.folder);
  }
  return settings;
}

/** Call this before anything uses the name of a file with a secret, since errors, logs and units repeat that name. */
export function refuseMisplacedSecret(label: string, name: string | null | undefined, folder: string): void {
  const problem = typeof name === 'string' ? findMisplacedSecret(name, folder) : null;
  if (problem !== null) throw badConfiguration(`${label} ${problem}`);
}

/** Reads the values in a file, by flag name. It may set only the `allowed` flags. */
function readConfiguration(input: SettingsInput, path: string, allowed: readonly Flag[]): Map<string, Value> {
  const values = new Map<string, Value>();
  let json: unknown;
  try {
    json = readUserJson(resolve(input.folder, path));
  } catch (error) {
    throw badConfiguration(`Cannot read the configuration ${path}: ${(error as Error).message}`);
  }
  if (typeof json !== 'object' || json === null || Array.isArray(json)) {
    throw badConfiguration(`The configuration ${path} must contain one JSON object`);
  }
  const flagsByKey = new Map<string, Flag>();
  for (const flag of allowed) {
    if (flag.name !== 'config' && flag.isFlagOnly !== true) flagsByKey.set(camelCase(flag.name), flag);
  }
  for (const [key, value] of Object.entries(json)) {
    const flag = flagsByKey.get(key);
    if (flag === undefined) {
      const suggestion = closestMatch(key.slice(0, KEY_CHARACTERS_MAX), [...flagsByKey.keys()]);
      const hint =
        suggestion === null
          ? `valid keys are ${[...flagsByKey.keys()].join(', ')}`
          : `did you mean "${suggestion}"?`;
      throw badConfiguration(`The configuration ${path} has an unknown key ${quoteExcerpt(key)}; ${hint}`);
    }
    const parsed = parseJsonValue(flag, value);
    if ('problem' in parsed) {
      throw badConfiguration(
        `The configuration ${path}: "${key}" ${parsed.problem}, not ${quoteExcerpt(value)}`,
      );
    }
    values.set(flag.name, parsed.value);
  }
  return values;
}
