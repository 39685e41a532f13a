// Lints the GitHub workflows without running them.

import { globSync } from 'node:fs';
import test from 'ava';
import { ROOT } from '../../deploy/build/places.ts';
import { condaProgram } from '../support/conda.ts';
import { startProgram } from '../support/processes.ts';

const WORKFLOWS = globSync('.github/workflows/*.yml', { cwd: ROOT });

test('workflows: pass actionlint, with shellcheck for their scripts', async (t) => {
  const actionlint = await condaProgram('actionlint', 'actionlint');
  const args = ['-shellcheck', await condaProgram('shellcheck', 'shellcheck'), ...WORKFLOWS];
  const { code, stdout, stderr } = await startProgram(t, actionlint, args, { folder: ROOT }).ended;
  t.is(code, 0, `${stdout}${stderr}`);
});
