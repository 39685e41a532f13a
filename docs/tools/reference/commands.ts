/** The reference of the command line and of its configuration, from the command table. */

import { ALL_COMMANDS } from '../../../bin/commands.ts';
import { usageLine } from '../../../host/parsing/arguments.ts';
import type { Command, Flag } from '../../../host/parsing/command.ts';
import { CLIENT_FLAGS } from '../../../host/parsing/flags.ts';
import { hasVariables } from '../../../host/parsing/help.ts';
import { camelCase, variableName } from '../../../host/parsing/read-settings.ts';
import { EXIT_MEANINGS } from '../../../host/process/exit.ts';
import { blocks, code, codeBlock, escapeProse, sentence, slug, table } from '../markdown.ts';

const commands = ALL_COMMANDS.filter(({ hidden }) => hidden !== true);

const titleOf = ({ words }: Command): string => `bramble ${words.join(' ')}`;
const defaultOf = (flag: Flag): string => (flag.default === undefined ? '' : code(flag.default));

function flagTable(flags: readonly Flag[]): string {
  const rows = flags.map((flag) => [
    code(flag.type === 'switch' ? `--${flag.name}` : `--${flag.name} ${flag.placeholder ?? 'VALUE'}`) +
      (flag.short === undefined ? '' : `, ${code(`-${flag.short}`)}`),
    defaultOf(flag),
    escapeProse(flag.help) + (flag.isFlagOnly === true ? '; command line only' : ''),
  ]);
  return table(['Flag', 'Default', 'Description'], rows);
}

function commandSection(command: Command): string {
  const { summary, details = [], flags, exitNotes = [], examples } = command;
  const isClient = CLIENT_FLAGS.every((flag) => flags.includes(flag));
  return blocks(
    `### ${titleOf(command)}`,
    codeBlock('text', usageLine(command)),
    [sentence(summary), ...details].map(escapeProse),
    flagTable(isClient ? flags.filter((flag) => !CLIENT_FLAGS.includes(flag)) : flags),
    isClient ? 'It takes the [client flags](#client-flags).' : '',
    exitNotes.length === 0 ? '' : `Exit codes: ${escapeProse(exitNotes.join(' · '))}`,
    examples.length === 0 ? '' : codeBlock('sh', examples.join('\n')),
  );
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
  const isCommon = (group: readonly unknown[]): boolean => group.length > members.length / 2;
  const uses = members.flatMap((command) =>
    command.flags.filter(({ isFlagOnly }) => isFlagOnly !== true).map((flag) => ({ command, flag })),
  );
  const groups = [...Map.groupBy(uses, ({ flag }) => variableName(flag))];
  const rank = ([, group]: (typeof groups)[number]): number => Number(!isCommon(group));
  const rows = groups
    .toSorted((left, right) => rank(left) - rank(right))
    .map(([variable, group]) => {
      const { flag } = group.find((use) => CLIENT_FLAGS.includes(use.flag)) ?? group[0]!;
      const links = group.map(
        ({ command }) => `[${command.words.join(' ')}](cli.md#${slug(titleOf(command))})`,
      );
      const isUniform = group.every((use) => use.flag.help === flag.help);
      const readers = members.filter(hasVariables).length === 1 || isCommon(group) ? '' : links.join(', ');
      return [
        code(variable),
        hasFile && flag.name !== 'config' ? code(camelCase(flag.name)) : '',
        flag.type,
        isCommon(group) || group.every((use) => use.flag.default === flag.default)
          ? defaultOf(flag)
          : 'varies',
        [readers, isUniform || readers === '' ? escapeProse(flag.help) : '']
          .filter((part) => part !== '')
          .join(': '),
      ];
    });
  return blocks(
    `## ${sentence(family).slice(0, -1)} settings`,
    table(['Variable', 'Key in the file', 'Type', 'Default', 'Description'], rows),
  );
}

export function configurationReference(): string {
  const families = Map.groupBy(commands, ({ family }) => family);
  return blocks([...families].map(([family, members]) => familySection(family, members)));
}
