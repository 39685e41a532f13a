/** Generates the bash completion script. It starts no process, and does not need the bash-completion package. */

import { flagSpellings } from '../../host/parsing/arguments.ts';
import type { Command } from '../../host/parsing/command.ts';
import { type CommandNode, choices, commandNodes, isPath } from './command-tree.ts';

function caseBranch({ words, command, flags, children }: CommandNode): string {
  const positionals = command?.positionals ?? [];
  const variables = {
    subcommands: children.map((child) => child.words.at(-1)),
    flags: flags.map(({ name }) => `--${name}`),
    value_flags: flags.filter(({ type }) => type !== 'switch').flatMap(flagSpellings),
    path_flags: flags.filter(({ placeholder }) => isPath(placeholder)).flatMap(flagSpellings),
    choices: positionals.flatMap(({ name }) => choices(name)),
    takes_path: positionals.some(({ name }) => isPath(name)) ? ['yes'] : [],
    takes_command: command?.child === undefined ? [] : ['yes'],
  };
  const assignments = Object.entries(variables).map(([name, values]) => `${name}='${values.join(' ')}'`);
  return `    '${['bramble', ...words].join(' ')}') ${assignments.join(' ')} ;;`;
}

export function bashCompletion(commands: readonly Command[]): string {
  return `# bash completion for bramble

_bramble_describe() {
  case $1 in
${commandNodes(commands).map(caseBranch).join('\n')}
  esac
}

_bramble_paths() {
  compopt -o default 2>/dev/null
}

# Completes the CMD that begins at word $1.
_bramble_command() {
  if declare -F _command_offset >/dev/null; then
    _command_offset "$1"
  elif ((COMP_CWORD == $1)) && [[ $current != */* ]]; then
    COMPREPLY=($(compgen -c -- "$current"))
  else
    _bramble_paths
  fi
}

_bramble() {
  local subcommands flags value_flags path_flags choices takes_path takes_command
  local current=\${COMP_WORDS[COMP_CWORD]} name=bramble flag= word index
  COMPREPLY=()
  _bramble_describe "$name"
  subcommands+=' help'
  for ((index = 1; index < COMP_CWORD; index++)); do
    word=\${COMP_WORDS[index]}
    if [[ -n $flag ]]; then
      # bash splits --flag=value into three words.
      [[ $word == = ]] || flag=
    elif [[ $word == -- ]]; then
      [[ -n $takes_command ]] && { _bramble_command $((index + 1)); return; }
      flags=
    elif [[ $word == -* ]]; then
      [[ " $value_flags " == *" $word "* ]] && flag=$word
    elif [[ " $subcommands " == *" $word "* ]]; then
      [[ $word == help ]] || name+=" $word"
      _bramble_describe "$name"
    else
      subcommands= choices=
    fi
  done
  if [[ -n $flag ]]; then
    [[ " $path_flags " == *" $flag "* ]] && _bramble_paths
  elif [[ $current == -* ]]; then
    COMPREPLY=($(compgen -W "$flags" -- "$current"))
  else
    COMPREPLY=($(compgen -W "$subcommands $choices" -- "$current"))
    [[ -n $takes_path ]] && _bramble_paths
  fi
  return 0
}

complete -F _bramble bramble
`;
}
