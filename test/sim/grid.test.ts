import test from 'ava';
import { releasesBefore } from '#sim/cli/findings.ts';
import { TODAY } from '#sim/cli/grid-results.ts';
import { CELLS, EXCEPTIONS, exceptionFor, releasesBetterIn } from '#sim/grid/cells.ts';
import { compare, MEASURES, RULES } from '#sim/grid/comparison.ts';
import { CLIENT_LINKS, FAULTS, LOADS, SERVER_LINKS } from '#sim/grid/conditions.ts';
import type { Measured } from '#sim/grid/simulation.ts';

test('grid: every pair of conditions occurs in a cell', (t) => {
  const conditions = [SERVER_LINKS, CLIENT_LINKS, LOADS, FAULTS].flatMap((table, at) =>
    Object.keys(table).map((name) => ({ name, at })),
  );
  for (const a of conditions)
    for (const b of conditions.filter(({ at }) => at > a.at))
      t.true(
        CELLS.some((cell) => cell[a.at] === a.name && cell[b.at] === b.name),
        `${a.name} and ${b.name}`,
      );
});

const ZEROS = Object.fromEntries(MEASURES.map((measure) => [measure, 0])) as unknown as Measured;

/** The values of successive seeds, today and in the release, and whether today is worse. */
const COMPARISONS: readonly [keyof Measured, number[], number[], boolean][] = [
  ['lostLocks', [1], [0], true],
  ['lostLocks', [0], [1], false],
  ['lostLocks', [10, 0, 10], [0, 10], false],
  ['writeWaitMs', [800, 820], [90, 100], true],
  ['writeWaitMs', [9], [3], false],
  ['callsPerSecond', [79], [100], true],
  ['callsPerSecond', [81], [100], false],
];

for (const [measure, today, release, isWorse] of COMPARISONS)
  test(`grid: ${measure} of ${today} is ${isWorse ? '' : 'not '}worse than ${release}`, async (t) => {
    const sample = async (version: string, length: number): Promise<Measured[]> => {
      const values = version === 'today' ? today : release;
      return Array.from({ length }, (_, at) => ({ ...ZEROS, [measure]: values[at % values.length] }));
    };
    const findings = await compare(sample, 'today', 'release');
    t.deepEqual(
      findings.map((finding) => finding.measure),
      isWorse ? [measure] : [],
    );
  });

test('grid: an exception names a cell, and ends at its limit', (t) => {
  t.deepEqual(
    EXCEPTIONS.filter(({ cell }) => !CELLS.some((each) => each.join() === cell.join())),
    [],
  );
  for (const { cell, releases, limits } of EXCEPTIONS)
    for (const measure of MEASURES.filter((each) => each in limits)) {
      const finding = { measure, mean: limits[measure]!, release: releases[0]!, releaseMean: 0 };
      const worse = finding.mean + (RULES[measure].better === 'less' ? 1 : -1);
      t.truthy(exceptionFor(cell, finding));
      t.falsy(exceptionFor(cell, { ...finding, mean: worse }));
    }
});

test('grid: only a cell with an exception is also compared with the release that the exception names', (t) => {
  const compared = CELLS.filter((cell) => releasesBefore(TODAY, releasesBetterIn(cell)).includes('0.12.0'));
  t.deepEqual(compared.toSorted(), EXCEPTIONS.map(({ cell }) => cell).toSorted());
});
