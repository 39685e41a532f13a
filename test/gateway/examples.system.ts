// The programs in examples/gateway that use plain HTTP.

import { execFileSync } from 'node:child_process';
import { copyFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { sharedGateway } from '../support/gateways.ts';
import { startProgram, temporaryFolder } from '../support/processes.ts';

const gateway = sharedGateway(test);

/** Copies an example into a temporary folder, and returns the folder. */
function copyExample(t: ExecutionContext, name: string): string {
  const folder = temporaryFolder(t);
  copyFileSync(new URL(`../../examples/gateway/${name}`, import.meta.url), join(folder, name));
  return folder;
}

async function run(t: ExecutionContext, folder: string, command: readonly string[]): Promise<void> {
  const [program, ...args] = command as [string, ...string[]];
  const environment = { BRAMBLE: gateway().url };
  const { code, stdout, stderr } = await startProgram(t, program, args, { folder, environment }).ended;
  t.is(code, 0, stderr);
  t.regex(stdout.toString(), /"data":"two from \w+"/, stderr);
}

// One after the other: each looks for its own records at the end of the log.
test.serial('the example in sh', (t) => run(t, copyExample(t, 'example.sh'), ['sh', 'example.sh']));

test.serial('the example in Python', (t) => run(t, copyExample(t, 'example.py'), ['python3', 'example.py']));

test.serial('the example in Go', (t) => run(t, copyExample(t, 'example.go'), ['go', 'run', 'example.go']));

test.serial('the example in C', async (t) => {
  const folder = copyExample(t, 'example.c');
  execFileSync('gcc', ['-Wall', 'example.c', '-o', 'example', '-lcurl'], { cwd: folder });
  await run(t, folder, [join(folder, 'example')]);
});
