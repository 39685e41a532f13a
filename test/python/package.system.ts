// The Python package's own checks and tests.

import { join } from 'node:path';
import test from 'ava';
import { PYTHON_PACKAGE } from '../support/python.ts';
import { pytest, succeeds, tools } from './package-tools.ts';

test('ruff and mypy --strict find nothing', async (t) => {
  const ruff = [join(tools, 'ruff'), '--config', 'pyproject.toml'];
  const programs = ['.', import.meta.dirname, join(PYTHON_PACKAGE, '..', '..', 'examples', 'gateway')];
  await succeeds(t, [...ruff, 'format', '--check', '--no-cache', '--exclude', '*.md', ...programs]);
  await succeeds(t, [...ruff, 'check', '--no-cache', ...programs]);
  await succeeds(t, [join(tools, 'mypy'), 'src', 'tests', import.meta.dirname]);
});

test('pytest passes', (t) => pytest(t, []));
