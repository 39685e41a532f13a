import test from 'ava';
import { CELLS, EXCEPTIONS, exceptionFor } from '#sim/grid/cells.ts';
import { compare, MEASURES } from '#sim/grid/comparison.ts';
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
  const [cell, other] = [CELLS[0]!, CELLS[1]!];
  const exceptions = [{ cell, limits: { elections: 2 }, reason: '' }];
  const finding = { measure: 'elections', mean: 2, release: '', releaseMean: 0 } as const;
  t.truthy(exceptionFor(cell, finding, exceptions));
  t.falsy(exceptionFor(cell, { ...finding, mean: 3 }, exceptions));
  t.falsy(exceptionFor(cell, { ...finding, measure: 'lostLocks' }, exceptions));
  t.falsy(exceptionFor(other, finding, exceptions));
});
