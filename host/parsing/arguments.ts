/**
 * Splits a command line into a command, its flags, its arguments and the CMD after `--`. Reports invalid input as a
 * usage error, with a spelling suggestion if there is one.
 */

import { parseArgs } from 'node:util';
import { excerpt, quoteExcerpt } from '../../core/base/excerpt.ts';
import { EXIT, wrongUsage } from '../process/exit.ts';
import type { Command, Flag } from './command.ts';

export interface ParsedArguments {
  readonly positionals: readonly string[];
  readonly child: readonly string[] | null;
  /** The values by flag name; a switch has 'true'. If a flag is given twice, the last value counts. */
  readonly flags: ReadonlyMap<string, string>;
  readonly help: boolean;
}

/** Returns the command with the longest name that is a prefix of `argv`, or null. */
export function findCommand(commands: readonly Command[], argv: readonly string[]): Command | null {
  let found: Command | null = null;
  for (const command of commands) {
    // `lock list -- CMD` runs CMD under a lock named "list". So `lock list`, which takes no CMD, does not match here.
    if (command.words.length > 1 && command.child === undefined && argv[command.words.length] === '--') {
      const parent = commands.find((other) => other.words.join(' ') === command.words[0]);
      if (parent?.child !== undefined) continue;
    }
    const matches = command.words.every((word, index) => argv[index] === word);
    if (matches && (found === null || command.words.length > found.words.length)) found = command;
  }
  return found;
}

/**
 * Moves flags after the command name: `--json kv get k` and `kv --json get k` become `kv get --json k`. Use it only if
 * `argv` does not start with a command, because `lock --shared list` refers to a lock named "list".
 */
export function moveFlagsAfterCommand(
  commands: readonly Command[],
  argv: readonly string[],
): readonly string[] {
  const valueFlags = new Set<string>();
  for (const flag of commands.flatMap((command) => command.flags)) {
    if (flag.type !== 'switch') for (const spelling of flagSpellings(flag)) valueFlags.add(spelling);
  }
  const words: string[] = [];
  const flags: string[] = [];
  let at = 0;
  for (; at < argv.length; at++) {
    const argument = argv[at] as string;
    const next = [...words, argument];
    if (/^(--.|-[a-z]$)/.test(argument)) {
      flags.push(argument);
      if (valueFlags.has(argument) && at + 1 < argv.length) flags.push(argv[++at] as string);
    } else if (commands.some((command) => next.every((word, index) => command.words[index] === word))) {
      words.push(argument);
    } else break;
  }
  return [...words, ...flags, ...argv.slice(at)];
}

/** Parses the arguments after the command name. Throws a usage error if they are invalid. */
export function parseArguments(
  command: Command,
  rest: readonly string[],
  warn?: (message: string) => void,
): ParsedArguments {
  const options: Record<string, { type: 'string' | 'boolean'; short?: string }> = {
    help: { type: 'boolean', short: 'h' },
  };
  const flagsByName = new Map<string, Flag>();
  for (const flag of command.flags) {
    flagsByName.set(flag.name, flag);
    const short = flag.short === undefined ? {} : { short: flag.short };
    options[flag.name] = { type: flag.type === 'switch' ? 'boolean' : 'string', ...short };
  }
  const { tokens } = parseArgs({
    args: rest.map(escapeValue),
    options,
    strict: false,
    tokens: true,
    allowPositionals: true,
  });
  const positionals: string[] = [];
  const flags = new Map<string, string>();
  let child: string[] | null = null;
  let help = false;
  for (const token of tokens) {
    if (token.kind === 'option-terminator') {
      // A lock name that starts with a dash needs its own `--`, as in `lock -- -x -- CMD`; a CMD never starts with a
      // dash. If both the argument and CMD are optional, the argument takes precedence: `kv watch -- app/`.
      const isOptional =
        command.allowsBareTerminator === true ||
        (command.child === 'optional' && command.positionals[0]?.optional === true);
      const isName =
        positionals.length === 0 && (isOptional || /^-(?!-$)./.test(rest[token.index + 1] ?? ''));
      if (command.child !== undefined && !isName) child = [];
    } else if (token.kind === 'positional') {
      if (token.value === '--' && command.child !== undefined && child === null) child = [];
      else (child ?? positionals).push(unescapeValue(token.value));
    } else if (token.name === 'help') {
      help = true;
    } else {
      const flag = flagsByName.get(token.name);
      if (flag === undefined || !flagSpellings(flag).includes(token.rawName))
        throw unknownFlag(command, token.rawName, rest[token.index] as string);
      const value = token.value === undefined ? undefined : unescapeValue(token.value);
      const earlier = flag.isRepeatable === true && flags.has(flag.name) ? `${flags.get(flag.name)},` : '';
      const text = flagValue(command, flag, value, token.inlineValue === true);
      if (flag.warnsIfRepeated && (flags.get(flag.name) ?? text) !== text)
        warn?.(`Warning: --${flag.name} is given more than once, and only the last one counts.`);
      flags.set(flag.name, earlier + text);
    }
  }
  if (command.allowsBareTerminator === true && child?.length === 0) child = null;
  if (!help) checkPositionals(command, positionals, child);
  return { positionals, child, flags, help };
}

/** The forms of a flag on the command line, such as `-f` and `--follow`. */
export function flagSpellings({ name, short }: Flag): string[] {
  return short === undefined ? [`--${name}`] : [`-${short}`, `--${name}`];
}

/** Prefix that marks an argument as a value, not a flag. Process arguments cannot contain a NUL byte. */
const VALUE_PREFIX = '\0';

/**
 * Marks a value that begins with a dash, so that parseArgs does not read it as a flag: `kv put celsius -5` or `append
 * notes "- milk"`. A flag has a letter or a second dash after the first.
 */
function escapeValue(argument: string): string {
  return /^-[^-a-z]/i.test(argument) ? VALUE_PREFIX + argument : argument;
}

function unescapeValue(argument: string): string {
  return argument.startsWith(VALUE_PREFIX) ? argument.slice(VALUE_PREFIX.length) : argument;
}

function flagValue(command: Command, flag: Flag, value: string | undefined, inline: boolean): string {
  if (flag.type === 'switch') {
    if (value === undefined) return 'true';
    throw valueError(command, `--${flag.name} takes no value, but got ${quoteExcerpt(value)}`);
  }
  if (value === undefined) {
    throw valueError(command, `--${flag.name} needs a value: --${flag.name} ${flag.placeholder ?? 'VALUE'}`);
  }
  if (!inline && value.startsWith('--')) {
    throw valueError(
      command,
      `--${flag.name} needs a value, but ${quoteExcerpt(value)} follows; ` +
        `if that is the value, write --${flag.name}=${excerpt(value)}`,
    );
  }
  return value;
}

function valueError(command: Command, problem: string): Error {
  return wrongUsage(`${commandName(command)}: ${problem}`);
}

function unknownFlag(command: Command, rawName: string, argument: string): Error {
  const takesValues = command.positionals.length > 0;
  // Such an argument is no typing error, but a value that begins with dashes, such as a key in PEM format.
  if (!/^--?[a-z][\w-]{0,23}(=|$)/i.test(argument)) {
    const shown = argument.startsWith('--') ? excerpt(rawName) : rawName;
    const hint = takesValues ? 'if it is a value, write -- before it' : `see ${commandName(command)} --help`;
    return wrongUsage(`${commandName(command)}: unknown flag ${shown}; ${hint}`);
  }
  const validFlags = [...command.flags.map((flag) => `--${flag.name}`), '--help'];
  const suggestion = closestMatch(rawName, validFlags);
  const value = takesValues ? '; if it is a value, write -- before it' : '';
  const hint =
    suggestion === null ? `valid flags are ${validFlags.join(', ')}${value}` : `did you mean ${suggestion}?`;
  return wrongUsage(`${commandName(command)}: unknown flag ${rawName}; ${hint}`);
}

function checkPositionals(
  command: Command,
  supplied: readonly string[],
  child: readonly string[] | null,
): void {
  const countMax = command.positionals.at(-1)?.isRepeated
    ? Number.POSITIVE_INFINITY
    : command.positionals.length;
  const countMin = command.positionals.filter((positional) => positional.optional !== true).length;
  if (supplied.length < countMin) {
    throw wrongUsage(
      `${commandName(command)}: ${command.positionals[supplied.length]?.name} is missing; usage: ${usageLine(command)}`,
    );
  }
  if (supplied.length > countMax) {
    const hint =
      command.child === undefined
        ? '; quote a value that has spaces'
        : '; quote a value that has spaces, and put -- before the command to run';
    throw wrongUsage(
      `${commandName(command)}: unexpected argument ${quoteExcerpt(supplied[countMax])}${hint}; usage: ${usageLine(command)}`,
    );
  }
  if (command.child === 'required' && child === null) {
    throw wrongUsage(`${commandName(command)}: the command to run is missing; usage: ${usageLine(command)}`);
  }
  if (child !== null && child.length === 0) {
    throw wrongUsage(`${commandName(command)}: nothing follows --; usage: ${usageLine(command)}`);
  }
}

/** The error for an unknown command, with the closest command that exists. */
export function unknownCommand(commands: readonly Command[], argv: readonly string[]): Error {
  const visible = commands.filter((command) => command.hidden !== true);
  const first = argv[0] as string;
  const group = visible.filter((command) => command.words[0] === first);
  if (group.length > 0) {
    const words = group.map((command) => command.words[1] ?? '');
    const supplied = argv[1];
    if (supplied === undefined || supplied.startsWith('-')) {
      return wrongUsage(`bramble ${first}: missing subcommand; expected one of ${words.join(', ')}`);
    }
    return wrongUsage(
      `bramble ${first}: unknown subcommand "${excerpt(supplied)}"; expected one of ${words.join(', ')}`,
    );
  }
  // Other tools have top-level `get` and `put` commands, so suggest `kv get` and `kv put`.
  const subcommandMatches = visible
    .filter((command) => command.words[1] === first)
    .map(({ words }) => words.join(' '));
  const suggestion = closestMatch(first, [...new Set(visible.map((command) => command.words[0] as string))]);
  const suggestions = subcommandMatches.length > 0 ? subcommandMatches.join(' or ') : suggestion;
  const hint = suggestions === null ? 'bramble help lists the commands' : `did you mean ${suggestions}?`;
  return wrongUsage(`bramble: unknown command "${excerpt(first)}"; ${hint}`);
}

export function commandName(command: Command): string {
  return `bramble ${command.words.join(' ')}`;
}

export function usageLine(command: Command): string {
  const parts = [commandName(command)];
  for (const positional of command.positionals) {
    const name = positional.isRepeated ? `${positional.name}…` : positional.name;
    parts.push(positional.optional === true ? `[${name}]` : name);
  }
  if (command.flags.length > 0) parts.push('[FLAGS]');
  if (command.child === 'optional') parts.push('[-- CMD…]');
  if (command.child === 'required') parts.push('-- CMD…');
  return parts.join(' ');
}

/**
 * Returns the candidate with the smallest edit distance to `word`, or null if none is close. The distance may be up to
 * a third of the candidate's length, and one edit is always allowed.
 */
export function closestMatch(word: string, candidates: readonly string[]): string | null {
  let best: string | null = null;
  let bestDistance = Number.POSITIVE_INFINITY;
  for (const candidate of candidates) {
    const distance = editDistance(word, candidate);
    if (distance <= Math.max(1, Math.ceil(candidate.length / 3)) && distance < bestDistance) {
      best = candidate;
      bestDistance = distance;
    }
  }
  return best;
}

/** Counts insertions, deletions, replacements and swaps of neighbours (optimal string alignment). */
function editDistance(a: string, b: string): number {
  let secondLastRow: number[] = [];
  let lastRow = Array.from({ length: b.length + 1 }, (_, index) => index);
  for (let i = 1; i <= a.length; i++) {
    const row = [i];
    for (let j = 1; j <= b.length; j++) {
      const replaced = (lastRow[j - 1] as number) + (a[i - 1] === b[j - 1] ? 0 : 1);
      let distance = Math.min(replaced, (lastRow[j] as number) + 1, (row[j - 1] as number) + 1);
      if (i > 1 && j > 1 && a[i - 1] === b[j - 2] && a[i - 2] === b[j - 1]) {
        distance = Math.min(distance, (secondLastRow[j - 2] as number) + 1);
      }
      row.push(distance);
    }
    secondLastRow = lastRow;
    lastRow = row;
  }
  return lastRow[b.length] as number;
}

/**
 * The exit code for an invalid value on the command line. Daemons report a configuration error, whatever the value's
 * source, so that a service manager can distinguish it from a crash.
 */
export function badValueExit(command: Command): number {
  return ['server', 'agent', 'gateway'].includes(command.family) ? EXIT.configuration : EXIT.usage;
}
