// Runs seeds derived from the commit, so that each commit tests new ones. None may find a violation.

import { availableParallelism } from 'node:os';
import process from 'node:process';
import { fileURLToPath } from 'node:url';
import type { ExecutionContext, TestFn } from 'ava';
import { ROOT } from '../runner/compile-cache.ts';
import type { Outcome } from '../runner/outcome.ts';
import { ResultRecord } from '../runner/record.ts';
import { startProgram } from '../support/processes.ts';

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

async function simulate(t: ExecutionContext, args: readonly string[]): Promise<Outcome> {
  const jobs = ['--jobs', String(availableParallelism())];
  const running = startProgram(t, process.execPath, [SIM, ...args, ...jobs], { folder: ROOT });
  const { code } = await running.ended;
  const { stdout, stderr } = running;
  for (const line of stdout.trim().split('\n')) t.log(line);
  // CI's summary repeats the message of a failed assertion, and no log. So the message says which seeds failed, why,
  // and how to replay them: all that the simulator prints before its closing figures.
  const [failures = '', seeds] = stdout.split(/^(\d+) seeds?: /m);
  t.is(code, 0, `${failures}${stderr}`);
  t.is(seeds, args.at(-1), `Not every seed ran.\n${stderr}`);
  return { passed: 1, failed: 0, skipped: 0, details: '' };
}

/** Declares a test for each mode of the simulator, which runs `factor` times its seeds. */
export function testFreshSeeds(test: TestFn, factor: number): void {
  const record = ResultRecord.ofRunner(import.meta.filename);
  for (const { title, flags, seeds } of MODES) {
    test.serial(`${title}: ${factor * seeds} fresh seeds find no violation`, async (t) => {
      const execute = () => simulate(t, [...flags, '--seeds', String(factor * seeds)]);
      await (record === null ? execute() : record.runUnlessPassed(t, t.title, execute));
    });
  }
}
