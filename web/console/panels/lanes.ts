// Timeline layout: the time window, and the assignment of overlapping bars to rows.

/** The timeline uses the shortest window that covers all data, so that a newly opened page is not mostly empty. */
const WINDOWS_MS = [30_000, 60_000, 120_000];

export function windowFor(historyMs: number): number {
  return WINDOWS_MS.find((ms) => historyMs <= ms) ?? WINDOWS_MS.at(-1)!;
}

export interface Bar {
  readonly key: string;
  readonly text: string;
  readonly shortText?: string;
  readonly fromMs: number;
  readonly toMs: number;
}

/** Puts each bar into the first row where it overlaps no earlier bar. In the last row, bars may overlap. */
export function assignRows(
  bars: readonly Bar[],
  rowsMax: number,
): { readonly bar: Bar; readonly row: number }[] {
  const endsMs: number[] = [];
  return [...bars]
    .sort((left, right) => left.fromMs - right.fromMs)
    .map((bar) => {
      const free = endsMs.findIndex((endMs) => endMs <= bar.fromMs);
      const row = Math.min(free === -1 ? endsMs.length : free, rowsMax - 1);
      endsMs[row] = Math.max(bar.toMs, endsMs[row] ?? Number.NEGATIVE_INFINITY);
      return { bar, row };
    });
}
