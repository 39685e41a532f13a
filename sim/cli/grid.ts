/** `npm run sim:grid` prints the situations in which this checkout is worse than the previous release. */

import process from 'node:process';
import { parseArgs } from 'node:util';
import { CELLS, exceptionFor } from '../grid/cells.ts';
import { compare, RULES, SEEDS_MIN } from '../grid/comparison.ts';
import type { Cell } from '../grid/simulation.ts';
import { describeFinding, describeMeans, print } from './findings.ts';
import { PREVIOUS, samplerOf, TODAY } from './grid-results.ts';

const HELP = `Usage: npm run sim:grid -- [--cells REGEX] [--all]

Runs combinations of links, loads and faults on this checkout and on the previous release, and prints what is worse. A
cell is named SERVER-LINKS,CLIENT-LINKS,LOAD,FAULT. Results are kept in .artifacts/grid.

  --cells REGEX    run only the cells whose name matches
  --all            also print each cell's means over its first ${SEEDS_MIN} seeds

Exit code: 1 if a line begins with WORSE, otherwise 0. A line with "noted" concerns a measure that fails nothing, and
one with "listed" an exception in sim/grid/cells.ts.
`;

/** Returns false if the cell fails. */
async function judge(cell: Cell): Promise<boolean> {
  let passes = true;
  for (const finding of await compare(samplerOf(cell), TODAY, PREVIOUS)) {
    const exception = exceptionFor(cell, finding);
    const verdict = exception !== undefined ? 'listed' : RULES[finding.measure].fails ? 'WORSE' : 'noted';
    print(`${verdict} ${cell}: ${describeFinding(finding)}`);
    if (exception !== undefined) print(`  ${exception.reason}`);
    passes &&= verdict !== 'WORSE';
  }
  return passes;
}

async function main(): Promise<number> {
  const { values } = parseArgs({
    options: {
      cells: { type: 'string', default: '' },
      all: { type: 'boolean' },
      help: { type: 'boolean', short: 'h' },
    },
  });
  if (values.help === true) {
    process.stdout.write(HELP);
    return 0;
  }
  const cells = CELLS.filter((cell) => new RegExp(values.cells).test(cell.join()));
  if (cells.length === 0) throw new Error(`--cells matches none of these cells:\n${CELLS.join('\n')}`);
  let failed = 0;
  for (const cell of cells) {
    if (values.all === true)
      for (const version of [PREVIOUS, TODAY])
        print(`${cell} in ${version}: ${await describeMeans(samplerOf(cell), version)}`);
    if (!(await judge(cell))) failed += 1;
  }
  print(`${failed} of ${cells.length} cells are worse than in ${PREVIOUS}`);
  return failed === 0 ? 0 : 1;
}

process.exitCode = await main().catch((error: Error) => {
  process.stderr.write(`${error.message}\n`);
  return 2;
});
