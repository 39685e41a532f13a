// The completion scripts run in interactive shells, and man renders the pages.

import { execFileSync, spawnSync } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import process from 'node:process';
import test, { type ExecutionContext } from 'ava';
import { manPages } from '#cli/manual/man.ts';
import { shellFiles } from '#cli/manual/shell-files.ts';
import { findProgram } from '#core/node/programs.ts';
import { ALL_COMMANDS } from '../../bin/commands.ts';
import { temporaryFolder, WAIT_TIMEOUT_MS } from '../support/processes.ts';
import { probe } from './support.ts';

// Skipped where a program is missing. .ci/install has all of them.
const testWith = (...programs: string[]) =>
  programs.every((name) => findProgram(name) !== null) ? test : test.skip;

function install(t: ExecutionContext): string {
  const root = temporaryFolder(t);
  for (const { path, bytes } of shellFiles(ALL_COMMANDS, '1.2.3')) {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), bytes);
  }
  writeFileSync(join(root, 'saved.jsonl'), '');
  return root;
}

/** The arguments before Tab, and after it. */
const COMPLETIONS: Readonly<Record<string, string>> = {
  tra: 'transfer-leader',
  'kv ex': 'kv export',
  'help kv im': 'help kv import',
  'gateway token rev': 'gateway token revoke',
  'tail events --fol': 'tail events --follow',
  'lock files --sha': 'lock files --shared',
  'lock files li': 'lock files li',
  'lock files -- basena': 'lock files -- basename',
  'kv import sav': 'kv import saved.jsonl',
  'kv get sav': 'kv get sav',
  'status --key-file sav': 'status --key-file saved.jsonl',
  'status --key-file=sav': 'status --key-file=saved.jsonl',
  'completion z': 'completion zsh',
};

/** Types each argument into a shell on a pseudo-terminal, and waits until the function `bramble` has run. */
const TYPIST = `zmodload zsh/zpty
zpty shell "$1"
zpty -w shell "$2"'; bramble() { echo "$*" >> completed; echo RAN$?; }; bramble ready'
zpty -r shell output '*RAN0*'
for line in "\${@:3}"; do
  zpty -w shell "bramble $line"$'\\t'
  zpty -r shell output '*RAN0*'
done
zpty -d shell
cat completed`;

const ZSH_FOLDER = 'usr/share/zsh/vendor-completions';

for (const [title, shell, setup] of [
  ['bash', 'bash --norc', 'source usr/share/bash-completion/completions/bramble'],
  ['zsh, from fpath', 'zsh -f', `fpath=($PWD/${ZSH_FOLDER} $fpath); autoload compinit; compinit -uD`],
  ['zsh, sourced', 'zsh -f', `autoload compinit; compinit -uD; eval "$(cat ${ZSH_FOLDER}/_bramble)"`],
] as const) {
  testWith('zsh', 'bash')(`completion: ${title} completes commands, flags, paths and CMD`, (t) => {
    const cwd = install(t);
    const completed = execFileSync(
      'zsh',
      ['-fc', TYPIST, 'typist', shell, setup, ...Object.keys(COMPLETIONS)],
      {
        cwd,
        env: { PATH: '/usr/bin:/bin', HOME: cwd, TERM: 'xterm', LANG: 'C.UTF-8' },
        encoding: 'utf8',
        timeout: WAIT_TIMEOUT_MS,
      },
    );
    t.deepEqual(completed.trimEnd().split('\n'), ['ready', ...Object.values(COMPLETIONS)]);
  });
}

testWith('man', 'groff')('man: finds and renders the pages, and groff has no warnings', (t) => {
  const env = {
    PATH: process.env.PATH,
    MANPATH: join(install(t), 'usr/share/man'),
    MANWIDTH: '200',
    LANG: 'C.UTF-8',
  };
  const man = (...words: string[]): string => execFileSync('man', words, { env, encoding: 'utf8' });
  const overview = man('bramble');
  t.regex(overview, /Locks and jobs[\s\S]*kv export \[PREFIX\][\s\S]*BRAMBLE_SERVERS/);
  t.false(manPages([probe({ hidden: true })], '1.2.3').has('bramble-probe.1'));
  t.regex(man('bramble', 'tail'), /--follow, -f\s+wait for new records/);
  t.regex(man('brambled'), /bramble-server - Run a server/);
  const write = man('bramble-write');
  for (const example of ALL_COMMANDS.find(({ words }) => words[0] === 'write')?.examples ?? [])
    t.true(write.includes(example), example);
  const input = [...manPages(ALL_COMMANDS, '1.2.3').values()]
    .filter((page) => page.startsWith('.TH'))
    .join('');
  t.like(spawnSync('groff', ['-man', '-Tutf8', '-ww', '-z'], { input, encoding: 'utf8' }), {
    status: 0,
    stderr: '',
  });
});
