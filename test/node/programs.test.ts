import { existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { findProgram, programPath } from '#core/node/programs.ts';
import { temporaryFolder } from '../support/processes.ts';

test('findProgram: takes the first executable file in the search path', (t) => {
  const folder = temporaryFolder(t);
  const entries = ['directory', 'plain', 'first', 'second'].map((name) => join(folder, name));
  for (const entry of entries) mkdirSync(entry);
  mkdirSync(join(folder, 'directory', 'ldconfig'));
  writeFileSync(join(folder, 'plain', 'ldconfig'), '', { mode: 0o644 });
  for (const name of ['first', 'second']) writeFileSync(join(folder, name, 'ldconfig'), '', { mode: 0o755 });
  t.is(findProgram('ldconfig', entries.join(':')), join(folder, 'first', 'ldconfig'));
});

// Skipped on systems without /sbin/ldconfig, such as macOS: the test needs a program that exists only in sbin.
(existsSync('/sbin/ldconfig') ? test : test.skip)(
  'findProgram: searches sbin even if the path lacks it',
  (t) => {
    t.regex(findProgram('ldconfig', '/usr/bin:/bin') ?? '', /\/sbin\/ldconfig$/);
  },
);

test('findProgram, programPath: a missing program is null, or keeps its name', (t) => {
  t.is(findProgram('no-such-program'), null);
  t.is(programPath('no-such-program'), 'no-such-program');
});
