/** `bramble version` prints the package version, the commit it was built from, and the Node version. */

import { readFileSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import process from 'node:process';
import type { Command } from '../../host/parsing/command.ts';
import { JSON_FLAG } from '../../host/parsing/flags.ts';
import { EXIT } from '../../host/process/exit.ts';

export const VERSION: Command = {
  words: ['version'],
  family: 'local',
  summary: 'Print the version, the commit and the Node version',
  positionals: [],
  flags: [
    {
      name: 'licenses',
      type: 'switch',
      help: 'print the licenses of bramble and of the software that this program contains',
      isFlagOnly: true,
    },
    JSON_FLAG,
  ],
  examples: ['bramble version --json'],
  async run({ output, settings, version, commit: buildCommit, checkout }) {
    if (settings.switch('licenses')) {
      const licenses = (await import('../manual/licenses.ts')).licenseText(checkout);
      await (settings.switch('json') ? output.json({ licenses }) : output.line(licenses.trimEnd()));
      return EXIT.fine;
    }
    const commit = buildCommit ?? (checkout === null ? 'unknown' : findCommit(checkout));
    if (settings.switch('json')) {
      await output.json({ version, commit, node: process.version });
    } else {
      await output.line(`bramble ${version}, commit ${commit}, Node ${process.version}`);
    }
    return EXIT.fine;
  },
};

/** Returns the commit of the git checkout around `folder`, read from git's files; 'unknown' if there is no checkout. */
export function findCommit(folder: string): string {
  for (let directory = resolve(folder); ; directory = dirname(directory)) {
    const commit = commitAt(directory);
    if (commit !== null) return commit;
    if (dirname(directory) === directory) return 'unknown';
  }
}

function commitAt(folder: string): string | null {
  let gitFolder = join(folder, '.git');
  // In a linked worktree, `.git` is a file that names the worktree's git folder. In that folder, the file `commondir`
  // names the folder that all worktrees share.
  const link = readText(gitFolder);
  if (link !== null) gitFolder = resolve(folder, link.replace(/^gitdir: /, ''));
  const head = readText(join(gitFolder, 'HEAD'));
  if (head === null) return null;
  if (!head.startsWith('ref: ')) return /^[0-9a-f]{40,64}$/.test(head) ? head : null;
  const reference = head.slice('ref: '.length);
  const commonFolder = resolve(gitFolder, readText(join(gitFolder, 'commondir')) ?? '.');
  const looseCommit = readText(join(commonFolder, reference));
  if (looseCommit !== null) return looseCommit;
  for (const line of (readText(join(commonFolder, 'packed-refs')) ?? '').split('\n')) {
    const [commit, packedReference] = line.split(' ');
    if (packedReference === reference) return commit as string;
  }
  return null;
}

function readText(path: string): string | null {
  try {
    return readFileSync(path, 'utf8').trim();
  } catch {
    return null;
  }
}
