// The cache of built binaries.

import { readdirSync, utimesSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { touchAndEvict } from '../../deploy/build/program.ts';
import { temporaryFolder } from '../support/processes.ts';

test('touchAndEvict: keeps the most recently used binaries, even if the clock was set back', (t) => {
  const folder = temporaryFolder(t);
  const tomorrow = Date.now() / 1_000 + 86_400;
  for (let number = 0; number < 10; number++) {
    const path = join(folder, `old-${number}`);
    writeFileSync(path, '');
    utimesSync(path, tomorrow + number, tomorrow + number);
  }
  for (const name of ['arm64', 'x64']) {
    writeFileSync(join(folder, name), '');
    touchAndEvict(join(folder, name));
  }
  t.deepEqual(readdirSync(folder).sort(), [
    'arm64',
    'old-4',
    'old-5',
    'old-6',
    'old-7',
    'old-8',
    'old-9',
    'x64',
  ]);
});
