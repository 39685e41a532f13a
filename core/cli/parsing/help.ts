/** Generates help from the command table: the list of commands, and a page for each command. */

import { EXIT, EXIT_MEANINGS } from '../process/exit.ts';
import { usageLine } from './arguments.ts';
import type { Command, Flag } from './command.ts';
import { CLIENT_FLAGS } from './flags.ts';
import { camelCase, variableName } from './read-settings.ts';

/** The usual width of a terminal, in characters. */
const WIDTH = 80;

const HELP_FLAG: Flag = { name: 'help', type: 'switch', help: 'print this help (also -h)' };

/** What `bramble` and `bramble help` print. */
export function overview(commands: readonly Command[]): string {
  const visible = commands.filter((command) => command.hidden !== true);
  const usages = visible.map((command) => synopsis(command));
  const column = Math.min(44, Math.max(...usages.map((usage) => usage.length))) + 2;
  const lines = [
    'bramble: distributed locks, logs and key-value storage for small clusters',
    '',
    'Commands:',
  ];
  visible.forEach((command, index) => {
    lines.push(...row(usages[index] as string, command.summary, column));
  });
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
  return command.flags.length === 0 ? rows : [...rows, '', ...wrap(settingSourcesNote(command), 0)];
}

/** Explains the command's own flags, and only names those that every client command has. */
function briefFlags({ flags }: Command): string[] {
  const shared = flags.filter((flag) => CLIENT_FLAGS.includes(flag));
  return [
    ...flagRows(flags.filter((flag) => !shared.includes(flag))),
    `  ${shared.map(({ name }) => `--${name}`).join('  ')}`,
    '    common client flags: see bramble status --help',
  ];
}

/** A note that starts with a code replaces that code's general meaning. Other notes follow the table. */
function exitCodes({ exits = [], exitNotes = [], flags, isBrief }: Command): string[] {
  const codes: number[] = [
    EXIT.fine,
    EXIT.usage,
    ...exits,
    ...(flags.length > 0 ? [EXIT.configuration] : []),
  ];
  const general = EXIT_MEANINGS.filter(({ code }) => codes.includes(code));
  if (isBrief === true) {
    const rows = [general.slice(0, 5), general.slice(5)].map((group) =>
      group.map(({ code, brief }) => `${code} ${brief}`).join(' · '),
    );
    return [...rows, ...exitNotes].flatMap((text) => wrap(text, 2));
  }
  const meanings = new Map(general.map(({ code, meaning }) => [code, meaning]));
  const extraNotes: string[] = [];
  for (const note of exitNotes.flatMap((notes) => notes.split(' · '))) {
    const [, code, meaning] = /^(\d+) (.*?)\.?$/.exec(note) ?? [];
    if (meaning === undefined) extraNotes.push(note);
    else meanings.set(Number(code), meaning);
  }
  const sorted = [...meanings].sort(([left], [right]) => left - right);
  return [
    ...sorted.flatMap(([code, meaning]) => row(String(code), meaning, 6)),
    ...extraNotes.flatMap((note) => wrap(note, 2)),
  ];
}

/** Explains how to set flags in the environment and in a configuration file. */
function settingSourcesNote({ flags }: Command): string {
  const example = (flags.find(({ name }) => name === 'key-file') ?? flags[0]) as Flag;
  const variable = `You can also set a flag in the environment: --${example.name} is ${variableName(example)}`;
  if (!flags.some(({ name }) => name === 'config')) return `${variable}. The command line takes precedence.`;
  return `${variable} there, and "${camelCase(example.name)}" in the --config file. The command line overrides the environment, which overrides the file.`;
}

function synopsis(command: Command): string {
  return usageLine(command)
    .replace(/^bramble /, '')
    .replace(' [FLAGS]', '');
}

function flagSyntax(flag: Flag): string {
  return flag.type === 'switch' ? `--${flag.name}` : `--${flag.name} ${flag.placeholder ?? 'VALUE'}`;
}

function flagText(flag: Flag): string {
  const parts = [flag.help];
  if (flag.default !== undefined) parts.push(`default ${flag.default}`);
  if (flag.isFlagOnly === true) parts.push('command line only');
  if (flag.variable !== undefined) parts.push(`env ${flag.variable}`);
  return parts.join('; ');
}

/** Lays out a name and its description, which is wrapped and indented to `column`. */
export function row(left: string, right: string, column: number): string[] {
  const lines = wrap(right, 0, Math.max(30, WIDTH - column - 2));
  if (left.length + 2 > column) return [`  ${left}`, ...lines.map((text) => ' '.repeat(column + 2) + text)];
  return lines.map((text, index) => `  ${(index === 0 ? left : '').padEnd(column)}${text}`);
}

function wrap(text: string, indent: number, width = WIDTH): string[] {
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
