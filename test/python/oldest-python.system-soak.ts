// The client's own tests on the oldest Python that its package declares.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { condaProgram } from '../support/conda.ts';
import { PYTHON_PACKAGE, pythonTools } from '../support/python.ts';
import { pytest } from './package-tools.ts';

const [, OLDEST] = /^requires-python = ">=(.+)"/m.exec(
  readFileSync(join(PYTHON_PACKAGE, 'pyproject.toml'), 'utf8'),
)!;

test(`pytest passes on Python ${OLDEST}`, async (t) => {
  await pytest(t, [], {}, await pythonTools('client', await condaProgram(`python=${OLDEST}`, 'python')));
});
