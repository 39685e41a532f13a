/** Which combinations of conditions the grid runs, and in which of them today's code may be worse than a release. */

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
  /** The releases that are better there. */
  readonly releases: readonly string[];
  /** The worst mean that is accepted, so that the cell still notices a further decline. */
  readonly limits: Result;
  readonly reason: string;
}

export const EXCEPTIONS: readonly Exception[] = [
  {
    cell: ['distance', 'distance', 'parallel-reads', 'none'],
    releases: ['0.12.0'],
    limits: { loadWaitMs: 320 },
    reason:
      'The first burst needs a second round trip, because the client cannot yet know that its link carries 300 responses at once.',
  },
  {
    cell: ['low-rate', 'lan', 'parallel-reads', 'dead-leader'],
    releases: ['0.12.0'],
    limits: { loadWaitMs: 450 },
    reason:
      'The reads wait in the client. In 0.12.0 they fill the leader’s send queue, which costs about three more elections.',
  },
  {
    cell: ['lan', 'distance', 'fixed-rate', 'stalling-disks'],
    releases: ['0.12.0'],
    limits: { elections: 1.2 },
    reason: 'The stalled leader hands over, as it should. In 0.12.0 it stays, and every lock is lost.',
  },
];

/** The releases that the cell's exceptions name. */
export function releasesBetterIn(cell: Cell): string[] {
  return EXCEPTIONS.filter((each) => each.cell.join() === cell.join()).flatMap(({ releases }) => releases);
}

export function exceptionFor(cell: Cell, { measure, mean, release }: Finding): Exception | undefined {
  return EXCEPTIONS.find((each) => {
    const limit = each.limits[measure];
    const isSame = each.cell.join() === cell.join() && each.releases.includes(release);
    return isSame && limit !== undefined && worseBy(measure, mean, limit) <= 0;
  });
}
