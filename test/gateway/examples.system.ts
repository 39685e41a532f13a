// The examples of the gateway's page, as a reader copies them.

import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { sharedGateway } from '../support/gateways.ts';
import { startProgram, temporaryFolder } from '../support/processes.ts';

const gateway = sharedGateway(test);
const page = readFileSync(new URL('../../gateway/README.md', import.meta.url), 'utf8');
const examples = page.slice(page.indexOf('## Examples'));

/** Writes the example in a language into a folder of its own, and returns the folder. */
function exampleIn(t: ExecutionContext, language: string, name: string): string {
  const folder = temporaryFolder(t);
  const text = new RegExp(`^\`\`\`${language}\\n(.*?)^\`\`\`$`, 'ms').exec(examples)?.[1] as string;
  writeFileSync(join(folder, name), text);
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
test.serial('the example in sh', (t) => run(t, exampleIn(t, 'sh', 'example.sh'), ['sh', 'example.sh']));

test.serial('the example in Python', (t) =>
  run(t, exampleIn(t, 'python', 'example.py'), ['python3', 'example.py']),
);

test.serial('the example in Go', (t) =>
  run(t, exampleIn(t, 'go', 'example.go'), ['go', 'run', 'example.go']),
);

test.serial('the example in C', async (t) => {
  const folder = exampleIn(t, 'c', 'example.c');
  execFileSync('gcc', ['-Wall', 'example.c', '-o', 'example', '-lcurl'], { cwd: folder });
  await run(t, folder, [join(folder, 'example')]);
});
