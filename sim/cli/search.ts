/** `npm run sim:search` draws situations, and prints those in which this checkout is worse than the previous release. */

import { randomInt } from 'node:crypto';
import process from 'node:process';
import { parseArgs } from 'node:util';
import { SEEDS_MIN } from '../grid/comparison.ts';
import { listedCause } from '../search/costs.ts';
import { search } from '../search/search.ts';
import { describeSituation, drawSituation } from '../search/situations.ts';
import { describeFinding, describeMeans, print } from './findings.ts';
import { PREVIOUS, samplerOf, TODAY } from './grid-results.ts';

const HELP = `Usage: npm run sim:search -- [--from N] [--count N] [--match REGEX] [--listed] [--all]

Draws situations whose conditions change during the run, runs them on this checkout and on the previous release, and
prints what is worse. Results are kept in .artifacts/grid.

  --from N         the number of the first situation; random by default
  --count N        how many situations to draw; 100 by default
  --match REGEX    run only those whose description matches, such as ^batch or ^calls
  --listed         also confirm and print the known costs, which sim/search/costs.ts lists
  --all            also print each situation's means over its first ${SEEDS_MIN} seeds

Exit code: 1 if a line begins with WORSE, otherwise 0.
`;

function wholeNumber(flag: string, text: string): number {
  if (!/^\d{1,15}$/.test(text)) throw new Error(`--${flag} is ${text}, not a whole number`);
  return Number(text);
}

/** Returns false if the situation fails. */
async function judge(number: number, withListed: boolean, printsMeans: boolean): Promise<boolean> {
  const situation = drawSituation(number);
  const sample = samplerOf(situation);
  const findings = await search(situation, sample, { version: TODAY, release: PREVIOUS, withListed });
  if (printsMeans || findings.length > 0) print(`situation ${number}, ${describeSituation(situation)}`);
  if (printsMeans)
    for (const version of [PREVIOUS, TODAY]) print(`  ${version}: ${await describeMeans(sample, version)}`);
  for (const finding of findings) {
    const cause = listedCause(situation, finding);
    print(`${cause === undefined ? 'WORSE' : 'listed'} ${number}: ${describeFinding(finding)}`);
    if (cause !== undefined) print(`  ${cause}`);
  }
  return findings.every((finding) => listedCause(situation, finding) !== undefined);
}

async function main(): Promise<number> {
  const { values } = parseArgs({
    options: {
      from: { type: 'string', default: String(randomInt(1e9)) },
      count: { type: 'string', default: '100' },
      match: { type: 'string', default: '' },
      listed: { type: 'boolean', default: false },
      all: { type: 'boolean', default: false },
      help: { type: 'boolean', short: 'h' },
    },
  });
  if (values.help === true) {
    process.stdout.write(HELP);
    return 0;
  }
  const from = wholeNumber('from', values.from);
  const numbers = Array.from({ length: wholeNumber('count', values.count) }, (_, at) => from + at).filter(
    (number) => new RegExp(values.match).test(describeSituation(drawSituation(number))),
  );
  if (numbers.length === 0) throw new Error('--count and --match select no situation');
  let failed = 0;
  for (const number of numbers) if (!(await judge(number, values.listed, values.all))) failed += 1;
  print(`${failed} of ${numbers.length} situations from ${from} are worse than in ${PREVIOUS}`);
  return failed === 0 ? 0 : 1;
}

process.exitCode = await main().catch((error: Error) => {
  process.stderr.write(`${error.message}\n`);
  return 2;
});
