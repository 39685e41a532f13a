// Updates a list without moving its rows, so that no control moves or vanishes under the pointer.

export interface SteadyRow<Row> {
  readonly key: string;
  readonly row: Row;
  readonly isGone: boolean;
}

const ROWS_MAX = 500;

/** Keeps each row of `shown` in its place, even if it is gone, and appends the new rows. */
export function steadyRows<Row>(
  shown: readonly SteadyRow<Row>[],
  rows: readonly Row[],
  keyOf: (row: Row) => string,
): SteadyRow<Row>[] {
  const steady = new Map(shown.map((item) => [item.key, { ...item, isGone: true }]));
  const sizeMax = Math.max(ROWS_MAX, rows.length);
  for (const row of rows) {
    const key = keyOf(row);
    if (steady.has(key) || steady.size < sizeMax) steady.set(key, { key, row, isGone: false });
  }
  return [...steady.values()];
}
