// Long random sequences of kernel faults with a fresh seed. BRAMBLE_TEST_SEED replays one.

import { randomInt } from 'node:crypto';
import test from 'ava';
import { runSequence } from './sequences.ts';

const seed = Number(process.env.BRAMBLE_TEST_SEED ?? randomInt(2 ** 31));

const RUNS = [
  { backend: 'nft', subnet: 3, rounds: 3 },
  { backend: 'tc', subnet: 6, rounds: 2 },
] as const;

for (const run of RUNS) {
  test(`${run.backend}: list, metrics and traffic agree after each step, and the kernel ends as it began`, async (t) => {
    t.timeout(30 * 60_000);
    const steps = await runSequence(t, { ...run, seed });
    t.log(`seed ${seed}\n${steps.join('\n')}`);
    for (const kind of ['add', 'clear', 'restart', 'interfere'])
      t.true(
        steps.some((step) => step.startsWith(kind)),
        kind,
      );
  });
}
