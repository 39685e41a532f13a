/** The visible commands as a tree of words, for completion. */

import type { Command, Flag } from '../../host/parsing/command.ts';
import { HELP_FLAG } from '../../host/parsing/flags.ts';

export interface CommandNode {
  /** Empty for the root. */
  readonly words: readonly string[];
  readonly summary: string;
  /** Absent if the words only introduce subcommands, as `kv` does. */
  readonly command: Command | undefined;
  readonly flags: readonly Flag[];
  readonly children: readonly CommandNode[];
}

/** Returns the node for `words`, followed by all its descendants. */
export function commandNodes(commands: readonly Command[], words: readonly string[] = []): CommandNode[] {
  const matchingCommands = commands.filter(
    (each) => each.hidden !== true && words.every((word, index) => each.words[index] === word),
  );
  const command = matchingCommands.find((each) => each.words.length === words.length);
  const nextWords = [...new Set(matchingCommands.flatMap((each) => each.words[words.length] ?? []))];
  const subtrees = nextWords.map((word) => commandNodes(matchingCommands, [...words, word]));
  const node: CommandNode = {
    words,
    summary: command?.summary ?? nextWords.join(', '),
    command,
    flags: [...(command?.flags ?? []), HELP_FLAG],
    children: subtrees.map(([child]) => child as CommandNode),
  };
  return [node, ...subtrees.flat()];
}

/** Whether a placeholder or an argument's name stands for a path. */
export function isPath(placeholder = ''): boolean {
  return /FILE|DIR|FOLDER|PATH|^(OUT|CONFIG|SCENARIO)$/.test(placeholder);
}

/** The values that an argument such as `bash|zsh` allows; empty if it allows any. */
export function choices(placeholder = ''): string[] {
  return /^[a-z]+(\|[a-z]+)+$/.test(placeholder) ? placeholder.split('|') : [];
}
