// Runs seeds derived from the commit, so that each commit tests new ones. None may find a violation.

import process from 'node:process';
import { fileURLToPath } from 'node:url';
import type { TestFn } from 'ava';
import { ROOT } from '../runner/compile-cache.ts';
import { startProgram } from '../support/processes.ts';

const SIM = fileURLToPath(new URL('../../sim/cli/main.ts', import.meta.url));

const MODES = [
  { title: 'simulate', flags: [] },
  { title: 'api simulation', flags: ['--api'] },
  { title: 'recipe simulation', flags: ['--recipes'] },
  { title: 'simulation with earlier releases', flags: ['--scenario', 'mixed-releases'] },
  { title: 'liveness simulation', flags: ['--liveness'] },
  { title: 'load simulation', flags: ['--load'] },
  { title: 'service simulation', flags: ['--services'] },
];

/** Declares a test for each mode of the simulator, which runs as many seeds as fit into `budget`, such as `2m`. */
export function testFreshSeeds(test: TestFn, budget: string): void {
  for (const { title, flags } of MODES) {
    // A synchronous test would withhold its result until all have ended, which is longer than ava waits for one.
    test.serial(`${title}: fresh seeds find no violation in ${budget}`, async (t) => {
      const args = [SIM, ...flags, '--for', budget];
      const running = startProgram(t, process.execPath, args, { folder: ROOT });
      const { code } = await running.ended;
      const { stdout, stderr } = running;
      for (const line of stdout.trim().split('\n')) t.log(line);
      // CI's summary repeats the message of a failed assertion, and no log. So the message says which seeds failed, why,
      // and how to replay them: all that the simulator prints before its closing figures.
      const [failures = ''] = stdout.split(/^\d+ seeds?: /m);
      t.is(code, 0, `${failures}${stderr}`);
    });
  }
}
