// Runs the examples of the manual as a reader would type them, each page against its own cluster.

import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { stepsOf } from './page.ts';
import { ROOT, Shell } from './shell.ts';

const PAGES = ['README.md', 'docs/getting-started.md', 'docs/recipes/*.md'];

for (const path of globSync(PAGES, { cwd: ROOT }).sort()) {
  test.serial(`${path}: the examples print what the page shows`, async (t) => {
    const page = readFileSync(join(ROOT, path), 'utf8');
    const steps = stepsOf(page);
    for (const { type, line } of steps) if (type === 'skip') t.log(`line ${line} is not run`);
    const commands = steps.filter((step) => step.type === 'command');
    const shell = new Shell(t);
    if (commands.length > 0 && !commands.some(({ command }) => /bramble server\b/.test(command)))
      await shell.startCluster({ hasGateway: /```python|7780/.test(page) });
    await t.notThrowsAsync(async () => {
      for (const step of steps) await shell.run(step);
    });
  });
}

async function runTranscript(t: ExecutionContext, transcript: string, timeoutMs?: number): Promise<void> {
  const shell = new Shell(t, timeoutMs);
  for (const step of stepsOf(`\`\`\`console\n${transcript}\n\`\`\`\n`)) await shell.run(step);
}

test('the runner keeps shell state, awaits background output, and polls', async (t) => {
  const transcript = `$ name=a
$ sh -c "trap 'echo stopped; touch ended; exit' TERM; echo $name; sleep 600 & wait" &
a
$ kill %1
stopped
$ ls ended     # after a moment
ended
$ false        # exit code 1`;
  await t.notThrowsAsync(runTranscript(t, transcript));
});

test('the runner rejects wrong, extra and missing output, and a wrong exit code', async (t) => {
  for (const transcript of ['$ echo a\nb', '$ echo a', '$ true\na', '$ false', '$ echo a &\nb'])
    await t.throwsAsync(runTranscript(t, transcript, 500), { message: /^line 2: / }, transcript);
});
