/** `bramble completion`. */

import type { Command } from '../../host/parsing/command.ts';
import { EXIT, wrongUsage } from '../../host/process/exit.ts';

export const COMPLETION: Command = {
  words: ['completion'],
  family: 'local',
  summary: 'Print the completion script for a shell',
  details: [
    'The Debian package installs both scripts. Otherwise, add the example for your shell to ~/.bashrc, or to ~/.zshrc after compinit.',
  ],
  positionals: [{ name: 'bash|zsh' }],
  flags: [],
  examples: ['eval "$(bramble completion bash)"', 'eval "$(bramble completion zsh)"'],
  async run({ positionals: [shell], commands, output }) {
    if (shell === 'bash') await output.write((await import('../manual/bash.ts')).bashCompletion(commands));
    else if (shell === 'zsh') await output.write((await import('../manual/zsh.ts')).zshCompletion(commands));
    else throw wrongUsage(`bramble completion: the shell must be bash or zsh, not ${JSON.stringify(shell)}`);
    return EXIT.fine;
  },
};
