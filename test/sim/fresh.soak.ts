// Runs seeds derived from the commit, so that each commit tests new ones. None may find a violation.

import { availableParallelism } from 'node:os';
import process from 'node:process';
import { fileURLToPath } from 'node:url';
import test from 'ava';
import { ROOT } from '../runner/compile-cache.ts';
import { startProgram } from '../support/processes.ts';
import { isSearch } from '../support/scale.ts';

const SIM = fileURLToPath(new URL('../../sim/cli/main.ts', import.meta.url));

/** `seeds` is about a fifth or more above what a quiet 2 GHz Xeon core runs in a minute, from samples of 20 s. */
const MODES = [
  { title: 'simulate', flags: [], seeds: 70 },
  { title: 'api simulation', flags: ['--api'], seeds: 650 },
  { title: 'recipe simulation', flags: ['--recipes'], seeds: 30 },
  { title: 'simulation with earlier releases', flags: ['--scenario', 'mixed-releases'], seeds: 55 },
  { title: 'liveness simulation', flags: ['--liveness'], seeds: 140 },
  { title: 'load simulation', flags: ['--load'], seeds: 45 },
  { title: 'service simulation', flags: ['--services'], seeds: 110 },
];

for (const { title, flags, seeds } of MODES) {
  const count = String(isSearch ? 10 * seeds : seeds);
  test.serial(`${title}: ${count} fresh seeds find no violation`, async (t) => {
    const args = [SIM, ...flags, '--seeds', count, '--jobs', String(availableParallelism())];
    const running = startProgram(t, process.execPath, args, { folder: ROOT });
    const { code } = await running.ended;
    const { stdout, stderr } = running;
    for (const line of stdout.trim().split('\n')) t.log(line);
    // CI's summary repeats the message of a failed assertion, and no log. So the message says which seeds failed, why,
    // and how to replay them: all that the simulator prints before its closing figures.
    const [failures = '', finished] = stdout.split(/^(\d+) seeds?: /m);
    t.is(code, 0, `${failures}${stderr}`);
    t.is(finished, count, `Not every seed ran.\n${stderr}`);
  });
}
