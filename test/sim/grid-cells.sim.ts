// The cells of the grid in which a release did badly, with absolute goals. grid.soak.ts compares all cells.

import test from 'ava';
import { runCell, TODAY } from '#sim/cli/grid-results.ts';
import type { Cell, Measured } from '#sim/grid/simulation.ts';

/** Each cell with the limits of its simulated waits and elections. */
// biome-ignore format: one row for each situation
const GOALS: readonly [string, Cell, Partial<Measured>][] = [
  ['a client’s link drops out for a second', ['lan', 'dropout', 'holders', 'none'], { writeWaitMs: 1_200 }],
  ['a client’s link loses a fifth of its datagrams', ['lan', 'loss', 'holders', 'none'], {}],
  ['the leader dies while a program keeps all disks full', ['lan', 'lan', 'holders', 'runaway-writer'], { writeWaitMs: 2_000 }],
  ['the leader’s disk stalls while a node is off', ['lan', 'lan', 'holders', 'stall-with-node-off'], { elections: 0 }],
  ['callers that do not wait exceed the capacity', ['lan', 'lan', 'fixed-rate', 'none'], { elections: 0 }],
  ['parallel reads fill a slow link', ['lan', 'low-rate', 'parallel-reads', 'none'], { writeWaitMs: 500 }],
  ['a large value goes to many distant watchers', ['lan', 'distance', 'watchers', 'none'], { loadWaitMs: 250 }],
];

for (const [situation, cell, limits] of GOALS)
  test.serial(`grid: no job under a lock is stopped when ${situation}`, async (t) => {
    const measured = await runCell(cell, TODAY, 1);
    for (const [measure, limit] of Object.entries({ stoppedJobs: 0, ...limits }))
      t.true(measured[measure as keyof Measured] <= limit, `${measure} in ${JSON.stringify(measured)}`);
  });
