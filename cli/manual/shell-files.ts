/** The man pages and completion scripts that a package installs. */

import { gzipSync } from 'node:zlib';
import type { Command } from '../../host/parsing/command.ts';
import { bashCompletion } from './bash.ts';
import { manPages } from './man.ts';
import { zshCompletion } from './zsh.ts';

export interface ShellFile {
  /** Relative to the root directory, where Debian expects the file. */
  readonly path: string;
  readonly bytes: Buffer;
}

export function shellFiles(commands: readonly Command[], version: string): ShellFile[] {
  return [
    ...Array.from(manPages(commands, version), ([name, source]) => ({
      path: `usr/share/man/man1/${name}.gz`,
      bytes: gzipSync(source, { level: 9 }),
    })),
    { path: 'usr/share/bash-completion/completions/bramble', bytes: Buffer.from(bashCompletion(commands)) },
    { path: 'usr/share/zsh/vendor-completions/_bramble', bytes: Buffer.from(zshCompletion(commands)) },
  ];
}
