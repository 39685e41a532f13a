// The differential test must find what past releases broke. Otherwise it could pass because it sees nothing.

import test from 'ava';
import { compareBuilds } from '../compatibility/differential.ts';
import { describe, unlisted } from '../compatibility/example-tests.ts';
import { examplesOf } from '../compatibility/examples.ts';
import { comparePrograms } from '../compatibility/programs.ts';
import { release } from '../support/releases.ts';

const KNOWN_BREAKS = [
  ['unreachable', /^bramble consume .*archive --no-follow/, 'exit: 5 -> none'],
  ['saved', /^bramble chaos leader-killed$/, 'contacts: none -> 127.0.0.2'],
] as const;

for (const [state, pattern, change] of KNOWN_BREAKS) {
  test.serial(`${state}: the comparison finds what 0.10.0 broke in ${pattern.source}`, async (t) => {
    t.timeout(1_800_000);
    const examples = examplesOf('c07638f2').filter(({ command }) => pattern.test(command));
    const findings = await compareBuilds(
      [await release('c07638f2'), await release('ba92ad20')],
      state,
      examples,
    );
    t.true(
      unlisted('c07638f2', findings).some(({ changes }) => changes.includes(change)),
      findings.map(describe).join('\n'),
    );
  });
}

test.serial('the comparison finds that 0.12.0 changed each of the programs of 0.11.0', async (t) => {
  t.deepEqual(
    (await comparePrograms(await release('b2578a75'))).filter(({ changes }) => changes.length === 0),
    [],
  );
});
