/** Which combinations of conditions the grid runs, and in which of them today's code may be worse than the previous release. */

import { type Finding, type Result, worseBy } from './comparison.ts';
import { CLIENT_LINKS, FAULTS, LOADS, SERVER_LINKS } from './conditions.ts';
import type { Cell } from './simulation.ts';

const namesOf = <T extends object>(table: T) => Object.keys(table) as (keyof T)[];
const cyclic = <T>(names: readonly T[], at: number): T => names[at % names.length]!;

/** Every load meets every fault. Two orthogonal Latin squares add the links, so that every other pair occurs too. */
const PAIRS: Cell[] = namesOf(LOADS).flatMap((load, row) =>
  namesOf(FAULTS).map(
    (fault, column): Cell => [
      cyclic(namesOf(SERVER_LINKS), row + column),
      cyclic(namesOf(CLIENT_LINKS), row + 2 * column),
      load,
      fault,
    ],
  ),
);

/** One bad condition can hide the effect of another, so the situations in which a release did badly also run alone. */
const ALONE: Cell[] = [
  ['lan', 'dropout', 'holders', 'none'],
  ['lan', 'loss', 'holders', 'none'],
  ['lan', 'lan', 'holders', 'dead-leader'],
  ['lan', 'lan', 'holders', 'runaway-writer'],
  ['lan', 'lan', 'one-lock-cycle', 'full-disks'],
  ['lan', 'lan', 'many-lock-cycles', 'none'],
  ['lan', 'lan', 'fixed-rate', 'none'],
  ['lan', 'low-rate', 'parallel-reads', 'none'],
  ['lan', 'distance', 'watchers', 'none'],
  ['low-rate', 'lan', 'log-readers', 'none'],
];

export const CELLS: readonly Cell[] = [...ALONE, ...PAIRS];

export interface Exception {
  readonly cell: Cell;
  /** The worst mean that is accepted, so that the cell still notices a further decline. */
  readonly limits: Result;
  readonly reason: string;
}

/** A release empties this list. */
export const EXCEPTIONS: readonly Exception[] = [];

export function exceptionFor(
  cell: Cell,
  { measure, mean }: Finding,
  exceptions = EXCEPTIONS,
): Exception | undefined {
  return exceptions.find((each) => {
    const limit = each.limits[measure];
    return each.cell.join() === cell.join() && limit !== undefined && worseBy(measure, mean, limit) <= 0;
  });
}
