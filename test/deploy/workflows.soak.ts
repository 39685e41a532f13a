// Checks the GitHub workflows without running them.

import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { ROOT } from '../../deploy/build/places.ts';
import manifest from '../../package.json' with { type: 'json' };
import { condaProgram } from '../support/conda.ts';
import { startProgram } from '../support/processes.ts';

const WORKFLOWS = globSync('.github/workflows/*.yml', { cwd: ROOT });

test('workflows: pass actionlint, with shellcheck for their scripts', async (t) => {
  const actionlint = await condaProgram('actionlint', 'actionlint');
  const args = ['-shellcheck', await condaProgram('shellcheck', 'shellcheck'), ...WORKFLOWS];
  const { code, stdout, stderr } = await startProgram(t, actionlint, args, { folder: ROOT }).ended;
  t.is(code, 0, `${stdout}${stderr}`);
});

test('workflows: run only npm scripts that exist', (t) => {
  const text = WORKFLOWS.map((path) => readFileSync(join(ROOT, path), 'utf8')).join('\n');
  const scripts = [...text.matchAll(/npm run (\S+)/g)].map(([, name]) => name as string);
  t.true(scripts.includes('release'));
  t.deepEqual(
    scripts.filter((name) => !(name in manifest.scripts)),
    [],
  );
});
