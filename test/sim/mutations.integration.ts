// The fastest mutation tests. mutations.sim.ts runs all of them.

import { execFile } from 'node:child_process';
import process from 'node:process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import test from 'ava';
import { MUTATIONS } from '../../sim/mutations/index.ts';
import type { MutantResult } from './mutations/run-mutant.ts';

const run = promisify(execFile);
const RUN_MUTANT = fileURLToPath(new URL('mutations/run-mutant.ts', import.meta.url));
const QUICK = [
  'no fsync before the acknowledgement',
  'a deadline is measured from the response to the acquire',
  'a fencing token repeats after a failover',
  'a standby does not wait for the last holder after an outage',
  'a service that ignores its signal is left to systemd, which prevents the final save',
  'a standby checks its readiness only once',
];

for (const title of QUICK) {
  test.serial(`mutation: ${title}`, async (t) => {
    const number = MUTATIONS.findIndex((mutation) => mutation.title === title);
    const { stdout } = await run(process.execPath, [RUN_MUTANT, String(number)]);
    const { found } = JSON.parse(stdout) as MutantResult;
    t.truthy(found);
    t.log(`after ${found?.seeds} seeds: ${found?.failure.slice(0, 200)}`);
  });
}
