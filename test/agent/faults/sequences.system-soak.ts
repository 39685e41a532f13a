// Long random sequences of kernel faults with a fresh seed. BRAMBLE_TEST_SEED replays one.

import { randomInt } from 'node:crypto';
import { join } from 'node:path';
import test from 'ava';
import { programFor } from '../../support/build.ts';
import type { Teardown } from '../../support/processes.ts';
import { runInGuest } from '../../support/user-mode-linux.ts';
import { runSequence, startClusters } from './sequences.ts';

const seed = Number(process.env.BRAMBLE_TEST_SEED ?? randomInt(2 ** 31));

const RUNS = {
  nft: async (t) => runSequence(t, await startClusters(t, 3), { backend: 'nft', seed, rounds: 3 }),
  // The single binary starts with far fewer system calls, which are slow in the guest.
  netem: async (t) =>
    runInGuest(t, join(import.meta.dirname, 'sequences-guest.ts'), [
      `SEED=${seed}`,
      `PROGRAM=${await programFor()}`,
    ]),
} satisfies Record<string, (t: Teardown) => Promise<readonly string[]>>;

for (const [name, run] of Object.entries(RUNS)) {
  test(`${name}: list, metrics and traffic agree after each step, and the kernel ends as it began`, async (t) => {
    t.timeout(30 * 60_000);
    const steps: readonly string[] = await run(t);
    t.log(`seed ${seed}\n${steps.join('\n')}`);
    for (const kind of ['add', 'clear', 'restart', 'interfere'])
      t.true(
        steps.some((step) => step.startsWith(kind)),
        kind,
      );
  });
}
