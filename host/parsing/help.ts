/** Generates help from the command table: the list of commands, and a page for each command. */

import { EXIT, EXIT_MEANINGS } from '../process/exit.ts';
import { flagSpellings, usageLine } from './arguments.ts';
import type { Command, Flag } from './command.ts';
import { CLIENT_FLAGS, HELP_FLAG } from './flags.ts';
import { groupCommands } from './groups.ts';
import { camelCase, variableName } from './read-settings.ts';

/** The usual width of a terminal, in characters. */
const TERMINAL_COLUMNS = 80;

/** Where the summaries begin in the overview. A longer synopsis gets its own line. */
const SUMMARY_COLUMN = 26;

export const TAGLINE = 'distributed locks, logs and key-value storage for small clusters';

/** What `bramble` and `bramble help` print. */
export function overview(commands: readonly Command[]): string {
  const lines = [`bramble: ${TAGLINE}`];
  for (const group of groupCommands(commands)) {
    lines.push('', `${group.title}:`);
    for (const command of group.commands)
      lines.push(...row(synopsis(command), command.summary, SUMMARY_COLUMN));
  }
  lines.push(
    '',
    'Run bramble COMMAND --help (or bramble help COMMAND) for details.',
    ...wrap('Client commands connect to --servers or BRAMBLE_SERVERS, and need --key-file or --insecure.', 0),
  );
  return lines.join('\n');
}

/** Lists the commands that begin with one word, for `bramble help kv`. */
export function groupOverview(commands: readonly Command[], word: string): string {
  const group = commands.filter((command) => command.words[0] === word && command.hidden !== true);
  const usages = group.map((command) => synopsis(command));
  const column = Math.max(...usages.map((usage) => usage.length)) + 2;
  return group.flatMap((command, index) => row(usages[index] as string, command.summary, column)).join('\n');
}

export function commandHelp(command: Command): string {
  const lines = [`Usage: ${usageLine(command)}`, '', ...wrap(`${command.summary}.`, 0)];
  for (const paragraph of command.details ?? []) lines.push('', ...wrap(paragraph, 0));
  lines.push('', 'Flags:', ...(command.isBrief === true ? briefFlags(command) : allFlags(command)));
  lines.push('', 'Exit codes:', ...exitCodes(command));
  lines.push('', command.examples.length === 1 ? 'Example:' : 'Examples:');
  for (const example of command.examples) lines.push(`  ${example}`);
  return lines.join('\n');
}

function flagRows(flags: readonly Flag[]): string[] {
  const column = Math.max(...flags.map((flag) => flagSyntax(flag).length)) + 4;
  return flags.flatMap((flag) => row(flagSyntax(flag), flagText(flag), column));
}

function allFlags(command: Command): string[] {
  const rows = flagRows([...command.flags, HELP_FLAG]);
  return hasVariables(command) ? [...rows, '', ...wrap(settingSourcesNote(command), 0)] : rows;
}

/** Whether the environment can set one of the command's flags. */
export const hasVariables = ({ flags }: Command): boolean => flags.some(({ isFlagOnly }) => !isFlagOnly);

/** Explains the command's own flags, and only names those that every client command has. */
function briefFlags({ flags }: Command): string[] {
  const shared = flags.filter((flag) => CLIENT_FLAGS.includes(flag));
  return [
    ...flagRows(flags.filter((flag) => !shared.includes(flag))),
    `  ${shared.map(({ name }) => `--${name}`).join('  ')}`,
    '    common client flags: see bramble status --help',
  ];
}

function generalExits({ exits = [], flags }: Command): typeof EXIT_MEANINGS {
  const codes: number[] = [
    EXIT.fine,
    EXIT.usage,
    ...exits,
    ...(flags.length > 0 ? [EXIT.configuration] : []),
  ];
  return EXIT_MEANINGS.filter(({ code }) => codes.includes(code));
}

/** An exit note that starts with a code replaces that code's general meaning. Other notes are returned separately. */
export function exitMeanings(command: Command): { meanings: [number, string][]; notes: string[] } {
  const meanings = new Map(generalExits(command).map(({ code, meaning }) => [code, meaning]));
  const notes: string[] = [];
  for (const note of (command.exitNotes ?? []).flatMap((text) => text.split(' · '))) {
    const [, code, meaning] = /^(\d+) (.*?)\.?$/.exec(note) ?? [];
    if (meaning === undefined) notes.push(note);
    else meanings.set(Number(code), meaning);
  }
  return { meanings: [...meanings].sort(([left], [right]) => left - right), notes };
}

function exitCodes(command: Command): string[] {
  if (command.isBrief === true) {
    const general = generalExits(command);
    const rows = [general.slice(0, 5), general.slice(5)].map((group) =>
      group.map(({ code, brief }) => `${code} ${brief}`).join(' · '),
    );
    return [...rows, ...(command.exitNotes ?? [])].flatMap((text) => wrap(text, 2));
  }
  const { meanings, notes } = exitMeanings(command);
  return [
    ...meanings.flatMap(([code, meaning]) => row(String(code), meaning, 6)),
    ...notes.flatMap((note) => wrap(note, 2)),
  ];
}

/** Explains how to set flags in the environment and in a configuration file. */
export function settingSourcesNote({ flags }: Command): string {
  const example = (flags.find(({ name }) => name === 'key-file') ??
    flags.find(({ isFlagOnly }) => isFlagOnly !== true) ??
    flags[0]) as Flag;
  const variable = `You can also set a flag in the environment: --${example.name} is ${variableName(example)}`;
  if (!flags.some(({ name }) => name === 'config')) return `${variable}. The command line takes precedence.`;
  return `${variable} there, and "${camelCase(example.name)}" in the --config file. The command line overrides the environment, which overrides the file.`;
}

export function synopsis(command: Command): string {
  return usageLine(command)
    .replace(/^bramble /, '')
    .replace(' [FLAGS]', '');
}

export function flagSyntax(flag: Flag): string {
  const names = flagSpellings(flag).reverse().join(', ');
  return flag.type === 'switch' ? names : `${names} ${flag.placeholder ?? 'VALUE'}`;
}

export function flagText(flag: Flag): string {
  const parts = [flag.help];
  if (flag.default !== undefined) parts.push(`default ${flag.default}`);
  if (flag.isFlagOnly === true) parts.push('command line only');
  if (flag.variable !== undefined) parts.push(`env ${flag.variable}`);
  return parts.join('; ');
}

/** Lays out a name and its description, which is wrapped and indented to `column`. */
export function row(left: string, right: string, column: number): string[] {
  const lines = wrap(right, 0, Math.max(30, TERMINAL_COLUMNS - column - 2));
  if (left.length + 2 > column) return [`  ${left}`, ...lines.map((text) => ' '.repeat(column + 2) + text)];
  return lines.map((text, index) => `  ${(index === 0 ? left : '').padEnd(column)}${text}`);
}

export function wrap(text: string, indent: number, width = TERMINAL_COLUMNS): string[] {
  const lines: string[] = [];
  let line = '';
  for (const word of text.split(' ')) {
    if (line !== '' && line.length + 1 + word.length > width - indent) {
      lines.push(line);
      line = word;
    } else {
      line = line === '' ? word : `${line} ${word}`;
    }
  }
  lines.push(line);
  return lines.map((wrapped) => ' '.repeat(indent) + wrapped);
}
