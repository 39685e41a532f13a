// Checks the Debian package against Debian's policy.

import test from 'ava';
import { packageFor } from '../support/build.ts';
import { startProgram, temporaryFolder } from '../support/processes.ts';

test('lintian: reports no error, apart from those that deploy/package/lintian-overrides explains', async (t) => {
  t.timeout(15 * 60_000);
  const args = ['--allow-root', '--fail-on', 'error', await packageFor(temporaryFolder(t))];
  const { code, stdout, stderr } = await startProgram(t, 'lintian', args).ended;
  t.log(stdout);
  t.is(code, 0, stdout + stderr);
});
