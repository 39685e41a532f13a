/** `npm run sim:search` draws situations, and prints those in which this checkout is worse than a recent release. */

import { randomInt } from 'node:crypto';
import process from 'node:process';
import { parseArgs } from 'node:util';
import { SEEDS_MIN } from '../grid/comparison.ts';
import { listedCause, releasesBetterIn } from '../search/costs.ts';
import { type Comparison, canRun, search } from '../search/search.ts';
import { describeSituation, drawSituation } from '../search/situations.ts';
import { describeFinding, describeMeans, print, releasesBefore } from './findings.ts';
import { samplerOf, TODAY } from './grid-results.ts';

const HELP = `Usage: npm run sim:search -- [--from N] [--count N] [--match REGEX] [--version X.Y.Z] [--listed] [--all]

Draws situations whose conditions change during the run, runs them on this checkout and on the two releases before it,
and prints what is worse than in either. A situation in which a known cost can act also runs on the releases that the
cost names. Results are kept in .artifacts/grid.

  --from N         the number of the first situation; random by default
  --count N        how many situations to draw; 100 by default
  --match REGEX    run only those whose description matches, such as ^batch or ^calls
  --version X.Y.Z  compare this release, instead of the checkout, with the two before it
  --listed         also confirm and print the known costs, which sim/search/costs.ts lists
  --all            also print each situation's means over its first ${SEEDS_MIN} seeds

Exit code: 1 if a line begins with WORSE, otherwise 0.
`;

function wholeNumber(flag: string, text: string): number {
  if (!/^\d{1,15}$/.test(text)) throw new Error(`--${flag} is ${text}, not a whole number`);
  return Number(text);
}

/** Returns false if the situation fails. */
async function judge(number: number, comparison: Comparison, printsMeans: boolean): Promise<boolean> {
  const situation = drawSituation(number);
  const sample = samplerOf(situation);
  const findings = await search(situation, sample, comparison);
  if (printsMeans || findings.length > 0) print(`situation ${number}, ${describeSituation(situation)}`);
  for (const version of [...comparison.releases, comparison.version])
    if (printsMeans && canRun(situation, version))
      print(`  ${version}: ${await describeMeans(sample, version)}`);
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
      version: { type: 'string', default: TODAY },
      listed: { type: 'boolean', default: false },
      all: { type: 'boolean', default: false },
      help: { type: 'boolean', short: 'h' },
    },
  });
  if (values.help === true) {
    process.stdout.write(HELP);
    return 0;
  }
  const { version, listed: withListed } = values;
  const compared = new Set(releasesBefore(version));
  const from = wholeNumber('from', values.from);
  const numbers = Array.from({ length: wholeNumber('count', values.count) }, (_, at) => from + at).filter(
    (number) => new RegExp(values.match).test(describeSituation(drawSituation(number))),
  );
  if (numbers.length === 0) throw new Error('--count and --match select no situation');
  let failed = 0;
  for (const number of numbers) {
    const releases = releasesBefore(version, releasesBetterIn(drawSituation(number)));
    for (const release of releases) compared.add(release);
    if (!(await judge(number, { version, releases, withListed }, values.all))) failed += 1;
  }
  print(
    `${failed} of ${numbers.length} situations from ${from} are worse than in ${[...compared].join(' or ')}`,
  );
  return failed === 0 ? 0 : 1;
}

process.exitCode = await main().catch((error: Error) => {
  process.stderr.write(`${error.message}\n`);
  return 2;
});
