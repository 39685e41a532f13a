import { join } from 'node:path';
import test from 'ava';
import { ROOT } from '../../deploy/build/places.ts';
import { startProgram } from '../support/processes.ts';

test('readOptions: an unknown flag prints the usage and exits with code 2, without a stack trace', async (t) => {
  for (const script of ['build', 'flash']) {
    const args = [join(ROOT, 'deploy', script, 'main.ts'), '--wrong'];
    const { code, stderr } = await startProgram(t, process.execPath, args).ended;
    t.is(code, 2);
    t.regex(stderr, new RegExp(`^Unknown option '--wrong'.*\\n\\nUsage: npm run ${script}`));
    t.notRegex(stderr, /\n +at /);
  }
});
