// Takes the rows of a partial run into the results of a whole one. Each keeps a record of its run, so that the pages
// can mark it.

import type { Results, Row, SeparateRun } from './results.ts';

/** Follows the title of a row from a run of its own. */
export const SEPARATE_MARK = '†';

export function markOf(row: Row | undefined): string {
  return row?.separateRun === undefined ? '' : ` ${SEPARATE_MARK}`;
}

/** A row that was skipped, or has no figure for bramble, replaces nothing. */
export function mergeResults(whole: Results, partial: Results): Results {
  if (partial.network !== whole.network) throw new Error('the runs used different networks');
  const { machine, versions, startedAt, rounds, seconds } = partial;
  const separateRun: SeparateRun = { machine, versions, startedAt, rounds, seconds };
  const added = partial.rows
    .filter(({ series }) => series.some(({ system, samples }) => system === 'bramble' && samples.length > 0))
    .map((row) => ({ ...row, separateRun }));
  const kept = whole.rows.filter((row) => !added.some(({ id }) => id === row.id));
  return { ...whole, rows: [...kept, ...added] };
}
