/** Generates man pages (man(7)) from the command table: bramble(1), and a page such as bramble-kv-get(1) for each command. */

import { usageLine } from '../../host/parsing/arguments.ts';
import type { Command } from '../../host/parsing/command.ts';
import { CLIENT_FLAGS, HELP_FLAG } from '../../host/parsing/flags.ts';
import { groupCommands } from '../../host/parsing/groups.ts';
import {
  exitMeanings,
  flagSyntax,
  flagText,
  hasVariables,
  settingSourcesNote,
  synopsis,
  TAGLINE,
} from '../../host/parsing/help.ts';
import { variableName } from '../../host/parsing/read-settings.ts';
import { EXIT_MEANINGS } from '../../host/process/exit.ts';

/** groff would typeset these as hyphens, quotes and accents, which breaks a copied command. */
const ESCAPES: Readonly<Record<string, string>> = {
  '\\': '\\e',
  '-': '\\-',
  "'": '\\(aq',
  '`': '\\(ga',
  '^': '\\(ha',
  '~': '\\(ti',
};

/** Escapes text, and allows a line break between the fields of a JSON object. */
function escapeRoff(text: string): string {
  const unicode = (character: string): string =>
    `\\[u${(character.codePointAt(0) as number).toString(16).toUpperCase().padStart(4, '0')}]`;
  return text
    .replace(/[\\\-'`^~]|[^\0-\x7f]/gu, (character) => ESCAPES[character] ?? unicode(character))
    .replaceAll(',"', ',\\:"')
    .replace(/^\./gm, '\\&.');
}

const pageName = ({ words }: Command): string => ['bramble', ...words].join('-');
const paragraphs = (texts: readonly string[]): string[] => texts.flatMap((text) => ['.PP', escapeRoff(text)]);
const taggedParagraph = (term: string, text: string): string[] => [
  '.TP',
  `\\fB${escapeRoff(term)}\\fR`,
  escapeRoff(text),
];

function page(name: string, summary: string, version: string, sections: Record<string, string[]>): string {
  const lines = [
    `.TH ${escapeRoff(name.toUpperCase())} 1 "" "bramble ${escapeRoff(version)}" "bramble manual"`,
    '.nh',
    '.ad l',
    '.SH NAME',
    `${escapeRoff(name)} \\- ${escapeRoff(summary)}`,
    // A heading already starts a paragraph.
    ...Object.entries(sections).flatMap(([title, body]) => [
      `.SH ${title}`,
      ...body.slice(body[0] === '.PP' ? 1 : 0),
    ]),
  ];
  return `${lines.join('\n')}\n`;
}

function commandPage(command: Command, commands: readonly Command[], version: string): string {
  const { meanings, notes } = exitMeanings(command);
  const related = commands.filter((other) => other !== command && other.words[0] === command.words[0]);
  return page(pageName(command), command.summary, version, {
    SYNOPSIS: [escapeRoff(usageLine(command))],
    DESCRIPTION: paragraphs([`${command.summary}.`, ...(command.details ?? [])]),
    OPTIONS: [
      ...[...command.flags, HELP_FLAG].flatMap((flag) => taggedParagraph(flagSyntax(flag), flagText(flag))),
      ...paragraphs(hasVariables(command) ? [settingSourcesNote(command)] : []),
    ],
    'EXIT STATUS': [
      ...meanings.flatMap(([code, meaning]) => taggedParagraph(String(code), meaning)),
      ...paragraphs(notes),
    ],
    EXAMPLES: paragraphs(command.examples),
    'SEE ALSO': [
      ['bramble', ...related.map(pageName)].map((name) => `\\fB${escapeRoff(name)}\\fR(1)`).join(', '),
    ],
  });
}

function overviewPage(commands: readonly Command[], version: string): string {
  return page('bramble', TAGLINE, version, {
    SYNOPSIS: [escapeRoff('bramble COMMAND [ARGUMENTS] [FLAGS]')],
    DESCRIPTION: paragraphs([
      'Each command has its own page, such as bramble-kv-get(1) for bramble kv get. bramble help COMMAND prints the same text.',
    ]),
    COMMANDS: groupCommands(commands).flatMap((group) => [
      `.SS ${group.title}`,
      ...group.commands.flatMap((command) => taggedParagraph(synopsis(command), command.summary)),
    ]),
    ENVIRONMENT: CLIENT_FLAGS.flatMap((flag) => taggedParagraph(variableName(flag), flagText(flag))),
    'EXIT STATUS': EXIT_MEANINGS.flatMap(({ code, meaning }) => taggedParagraph(String(code), meaning)),
  });
}

/** Returns each page's source by its file name. */
export function manPages(commands: readonly Command[], version: string): Map<string, string> {
  const visible = commands.filter(({ hidden }) => hidden !== true);
  const pages = new Map([['bramble.1', overviewPage(visible, version)]]);
  for (const command of visible) pages.set(`${pageName(command)}.1`, commandPage(command, visible, version));
  pages.set('brambled.1', '.so man1/bramble-server.1\n');
  return pages;
}
