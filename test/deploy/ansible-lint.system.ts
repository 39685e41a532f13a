// Checks the playbooks and roles with ansible-lint's strictest profile, which includes yamllint, and the Python
// modules with which a play changes units.

import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import test from 'ava';
import { startProgram } from '../support/processes.ts';
import { PYTHON_PACKAGE, pythonTools } from '../support/python.ts';

test('ansible/: passes ansible-lint with the profile production', async (t) => {
  t.timeout(5 * 60_000);
  const folder = fileURLToPath(new URL('../../ansible', import.meta.url));
  const { code, stdout, stderr } = await startProgram(
    t,
    'ansible-lint',
    ['--offline', '--nocolor', '--strict', '--profile', 'production'],
    { folder },
  ).ended;
  t.is(code, 0, `${stdout}${stderr}`);
});

test('the modules for units pass ruff and mypy --strict', async (t) => {
  t.timeout(5 * 60_000);
  const folder = fileURLToPath(new URL('../../ansible/roles/bramble/files/units', import.meta.url));
  const rules = ['--config', join(PYTHON_PACKAGE, 'pyproject.toml'), '--line-length', '140'];
  const tools = await pythonTools('client');
  for (const [tool, args] of Object.entries({
    ruff: ['check', '--no-cache', ...rules, '.', join(import.meta.dirname, 'scripted_node.py')],
    mypy: ['--strict', '--cache-dir', '/dev/null', '.'],
  })) {
    const { code, stdout, stderr } = await startProgram(t, join(tools, tool), args, { folder }).ended;
    t.is(code, 0, `${stdout}${stderr}`);
  }
});
