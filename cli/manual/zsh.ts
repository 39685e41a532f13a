/** Generates the zsh completion script. It works both when sourced and as the file `_bramble` in $fpath. */

import { flagSpellings } from '../../host/parsing/arguments.ts';
import type { Command, Flag } from '../../host/parsing/command.ts';
import { type CommandNode, choices, commandNodes, isPath } from './command-tree.ts';

const quote = (text: string): string => `'${text.replaceAll("'", "'\\''")}'`;
/** Escapes the characters that delimit the parts of an _arguments specification. */
const escapePart = (text: string): string => text.replace(/[\\[\]:$`]/g, '\\$&');
const functionName = (words: readonly string[]): string => ['_bramble', ...words].join('_');

/** The `:message:action` that completes a value. */
function valueSpecification(placeholder = 'VALUE'): string {
  const values = choices(placeholder);
  const action = isPath(placeholder) ? '_files' : values.length > 0 ? `(${values.join(' ')})` : ' ';
  return `:${escapePart(placeholder)}:${action}`;
}

function flagSpecifications(flag: Flag): string[] {
  return flagSpellings(flag).map((spelling) => {
    if (flag.type === 'switch') return `${spelling}[${escapePart(flag.help)}]`;
    const separator = spelling.startsWith('--') ? '=' : '+';
    return `${spelling}${separator}[${escapePart(flag.help)}]${valueSpecification(flag.placeholder)}`;
  });
}

function nodeFunction({ words, command, flags, children }: CommandNode): string {
  const lines: string[] = [];
  const positionals = (command?.positionals ?? []).map(({ name }) => valueSpecification(name));
  if (children.length > 0) {
    const targets = children.map((child) => ({ ...child, word: child.words.at(-1) }));
    if (words.length === 0)
      targets.push({ word: 'help', words, summary: 'Print help', command, flags, children });
    lines.push(
      'if (( CURRENT > 2 )); then',
      '  case $words[2] in',
      ...targets.map(
        (to) => `    ${to.word}) shift words; (( CURRENT-- )); ${functionName(to.words)}; return ;;`,
      ),
      '  esac',
      'fi',
      `local -a subcommands=(${targets.map(({ word, summary }) => quote(`${word}:${summary}`)).join(' ')})`,
    );
    positionals[0] = ':command:{_describe command subcommands}';
  }
  if (command?.child !== undefined) {
    lines.push(
      'local dashes=$words[(i)--]',
      'if (( dashes < CURRENT )); then shift $dashes words; (( CURRENT -= dashes )); _normal; return; fi',
    );
  }
  const specifications = [...flags.flatMap(flagSpecifications), ...positionals];
  lines.push(['_arguments -s -S :', ...specifications.map(quote)].join(' \\\n    '));
  return `${functionName(words)}() {\n  ${lines.join('\n  ')}\n}\n`;
}

export function zshCompletion(commands: readonly Command[]): string {
  return `#compdef bramble

${commandNodes(commands).map(nodeFunction).join('\n')}
if [[ $funcstack[1] == _bramble ]]; then
  _bramble "$@"
else
  compdef _bramble bramble
fi
`;
}
