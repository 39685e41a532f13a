// Checks the playbooks and roles with ansible-lint's strictest profile, which includes yamllint.

import { fileURLToPath } from 'node:url';
import test from 'ava';
import { startProgram } from '../support/processes.ts';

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
