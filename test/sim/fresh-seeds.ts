// Runs seeds derived from the commit, so that each commit tests new ones. None may find a violation.

import { spawnSync } from 'node:child_process';
import process from 'node:process';
import { fileURLToPath } from 'node:url';
import type { TestFn } from 'ava';

const SIM = fileURLToPath(new URL('../../sim/cli/main.ts', import.meta.url));

const MODES = [
  { title: 'simulate', flags: [] },
  { title: 'api simulation', flags: ['--api'] },
  { title: 'recipe simulation', flags: ['--recipes'] },
  { title: 'simulation with earlier releases', flags: ['--scenario', 'mixed-releases'] },
  { title: 'liveness simulation', flags: ['--liveness'] },
  { title: 'load simulation', flags: ['--load'] },
];

/** Declares a test for each mode of the simulator, which runs as many seeds as fit into `budget`, such as `2m`. */
export function testFreshSeeds(test: TestFn, budget: string): void {
  for (const { title, flags } of MODES) {
    test(`${title}: fresh seeds find no violation in ${budget}`, (t) => {
      const args = [SIM, ...flags, '--for', budget];
      const { status, stdout, stderr } = spawnSync(process.execPath, args, { encoding: 'utf8' });
      for (const line of stdout.trim().split('\n')) t.log(line);
      // CI's summary repeats the message of a failed assertion, and no log. So the message says which seeds failed, why,
      // and how to replay them: all that the simulator prints before its closing figures.
      const [failures = ''] = stdout.split(/^\d+ seeds?: /m);
      t.is(status, 0, `${failures}${stderr}`);
    });
  }
}
