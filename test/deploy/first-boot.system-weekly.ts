// The whole deployment with an emulated board. `npm run test:first-boot` shows its steps while they run.

import { join } from 'node:path';
import process from 'node:process';
import test from 'ava';
import { startProgram } from '../support/processes.ts';

test('a flashed card boots, joins a cluster and survives a power cut', async (t) => {
  t.timeout(120 * 60_000);
  const script = join(import.meta.dirname, 'first-boot.ts');
  const { code, stdout, stderr } = await startProgram(t, process.execPath, [script]).ended;
  t.log(stdout.toString());
  t.is(code, 0, `${stdout}${stderr}`);
});
