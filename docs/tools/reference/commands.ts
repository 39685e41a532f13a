/** The reference of the command line and of its configuration, from the command table. */

import { ALL_COMMANDS } from '../../../bin/commands.ts';
import { usageLine } from '../../../host/parsing/arguments.ts';
import type { Command, Flag } from '../../../host/parsing/command.ts';
import { CLIENT_FLAGS } from '../../../host/parsing/flags.ts';
import { camelCase, variableName } from '../../../host/parsing/read-settings.ts';
import { EXIT_MEANINGS } from '../../../host/process/exit.ts';
import { blocks, code, codeBlock, escapeProse, sentence, slug, table } from '../markdown.ts';

const commands = ALL_COMMANDS.filter(({ hidden }) => hidden !== true);

const titleOf = ({ words }: Command): string => `bramble ${words.join(' ')}`;
const defaultOf = (flag: Flag): string => (flag.default === undefined ? '' : code(flag.default));

const markOf = (flag: Flag): string => (flag.isFlagOnly === true ? '†' : '');

function flagRow(flag: Flag): string[] {
  return [
    code(flag.type === 'switch' ? `--${flag.name}` : `--${flag.name} ${flag.placeholder ?? 'VALUE'}`) +
      (flag.short === undefined ? '' : `, ${code(`-${flag.short}`)}`) +
      markOf(flag),
    defaultOf(flag),
    escapeProse(flag.help),
  ];
}

const flagTable = (flags: readonly Flag[]): string =>
  table(['Flag', 'Default', 'Description'], flags.map(flagRow));

const isClient = ({ flags }: Command): boolean => CLIENT_FLAGS.every((flag) => flags.includes(flag));
const ownFlags = (command: Command): readonly Flag[] =>
  isClient(command) ? command.flags.filter((flag) => !CLIENT_FLAGS.includes(flag)) : command.flags;

const isSameFlag = (left: Flag, right: Flag): boolean =>
  flagRow({ ...left, isFlagOnly: false }).join() === flagRow({ ...right, isFlagOnly: false }).join();
const isClientFlag = (flag: Flag): boolean => CLIENT_FLAGS.some((other) => isSameFlag(flag, other));
const topicOf = (flag: Flag): string => code(`--${flag.name}`) + markOf(flag);
const exitText = ({ exitNotes = [] }: Command): string => exitNotes.join(' · ');

/** Commands share many flags and paragraphs. Only the first command on the page has each, and the others link to it. */
function commandSection(command: Command): string {
  const references: { readonly place: string; readonly topic: string }[] = [];
  /** Adds a reference if an earlier command explains `topic`, and returns whether this one must explain it. */
  const isFirst = (topic: string, explains: (other: Command) => boolean): boolean => {
    const first = commands.find(explains)!;
    if (first === command) return true;
    references.push({ place: `[${code(first.words.join(' '))}](#${slug(titleOf(first))})`, topic });
    return false;
  };
  const flags = ownFlags(command).filter((flag) => {
    const topic = topicOf(flag);
    if (!isClientFlag(flag))
      return isFirst(topic, (other) => other.flags.some((each) => isSameFlag(flag, each)));
    references.push({ place: 'the [client flags](#client-flags)', topic });
    return false;
  });
  // A paragraph that is not about a flag describes the command itself, so it stays.
  const details = (command.details ?? []).filter((paragraph) => {
    const name = /^[^.]*?--([a-z-]+)/.exec(paragraph)?.[1];
    const flag = ownFlags(command).find((each) => each.name === name);
    if (flag === undefined) return true;
    return isFirst(topicOf(flag), (other) => other.details?.includes(paragraph) === true);
  });
  const exits = exitText(command);
  const hasOwnExits = exits !== '' && isFirst('the exit codes', (other) => exitText(other) === exits);
  const referenceList = [...Map.groupBy(references, ({ place }) => place)].map(
    ([place, group]) => `- As in ${place}: ${[...new Set(group.map(({ topic }) => topic))].join(', ')}.`,
  );
  return blocks(
    `### ${titleOf(command)}`,
    codeBlock('text', usageOf(command)),
    [sentence(command.summary), ...details].map(escapeProse),
    flagTable(flags),
    referenceList.join('\n'),
    hasOwnExits ? `Exit codes: ${escapeProse(exits)}` : '',
    command.examples.length === 0 ? '' : codeBlock('sh', command.examples.join('\n')),
  );
}

function usageOf(command: Command): string {
  if (!isClient(command)) return usageLine(command);
  const flags = ownFlags(command).length === 0 ? '[CLIENT FLAGS]' : '[FLAGS] [CLIENT FLAGS]';
  return usageLine(command).replace('[FLAGS]', flags);
}

export function cliReference(): string {
  const overview = commands.map((command) => [
    `[${code(command.words.join(' '))}](#${slug(titleOf(command))})`,
    escapeProse(command.summary),
  ]);
  const exits = EXIT_MEANINGS.map((exit) => [String(exit.code), escapeProse(exit.meaning)]);
  return blocks(
    '## Overview',
    table(['Command', 'Description'], overview),
    '## Client flags',
    flagTable(CLIENT_FLAGS),
    '## Exit codes',
    table(['Code', 'Meaning'], exits),
    '## Commands',
    commands.map(commandSection),
  );
}

/** Renders the settings of a command family, each with the commands that read it. */
function familySection(family: string, members: readonly Command[]): string {
  const hasFile = members.some(({ flags }) => flags.some(({ name }) => name === 'config'));
  const uses = members.flatMap((command) =>
    command.flags.filter(({ isFlagOnly }) => isFlagOnly !== true).map((flag) => ({ command, flag })),
  );
  const rows = [...Map.groupBy(uses, ({ flag }) => variableName(flag))].map(([variable, group]) => {
    const { flag } = group[0]!;
    const links = group.map((use) =>
      isClientFlag(use.flag)
        ? '[client flags](cli.md#client-flags)'
        : `[${use.command.words.join(' ')}](cli.md#${slug(titleOf(use.command))})`,
    );
    return [
      code(variable),
      hasFile && flag.name !== 'config' ? code(camelCase(flag.name)) : '',
      flag.type,
      [...new Set(links)].join(', '),
    ];
  });
  return blocks(
    `## ${sentence(family).slice(0, -1)} settings`,
    table(['Variable', 'Key in the file', 'Type', 'Meaning and default'], rows),
  );
}

export function configurationReference(): string {
  const families = Map.groupBy(commands, ({ family }) => family);
  return blocks([...families].map(([family, members]) => familySection(family, members)));
}
