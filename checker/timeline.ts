/**
 * Renders a counterexample as a table for a terminal. Each operation has a line, with a bar from its invocation to its
 * completion:
 *
 *       client  operation     from     to
 *            1  put "a"       0 ns     1.2 ms  ├──┤
 *     ✗      3  get → "a"     7 ms     8 ms                    ├─┤
 */

import { formatSpan, operationLabel, truncate } from './describe.ts';
import { compareByInvocation, type Finding } from './findings.ts';
import type { LostHold, Operation } from './history.ts';

const BAR_WIDTH = 32;
const OPERATION_WIDTH_MAX = 52;

export interface Row {
  readonly client: number;
  readonly text: string;
  /** Nanoseconds since the start of the first row. */
  readonly from: number;
  /** Null if the operation got no response. */
  readonly to: number | null;
  readonly impossible: boolean;
  readonly kind: 'operation' | 'lost';
  readonly key: string;
}

/** Returns the rows of a finding, and the time of its last known event. */
export function timelineRows({ operations, lost, impossible }: Finding): {
  readonly rows: readonly Row[];
  readonly end: number;
} {
  const starts = [...operations.map(({ invoke }) => invoke), ...lost.map(({ heldUntil }) => heldUntil)];
  const start = Math.min(...starts);
  const completions = operations.map(({ complete }) => complete).filter(Number.isFinite);
  const end = Math.max(...starts, ...completions) - start;
  const row = (each: Operation): Row => ({
    client: each.client,
    text: operationLabel(each),
    from: each.invoke - start,
    to: Number.isFinite(each.complete) ? each.complete - start : null,
    impossible: each === impossible,
    kind: 'operation',
    key: each.key,
  });
  const lostRow = (each: LostHold): Row => ({
    client: each.client,
    text: `lost token ${each.token} at its deadline`,
    from: each.heldUntil - start,
    to: each.heldUntil - start,
    impossible: false,
    kind: 'lost',
    key: each.key,
  });
  const rows = [...[...operations].sort(compareByInvocation).map(row), ...lost.map(lostRow)];
  return { rows: rows.sort((a, b) => a.from - b.from), end };
}

export function timeline(finding: Finding, emphasize: (text: string) => string = (text) => text): string[] {
  const { rows, end } = timelineRows(finding);
  const cells = rows.map((row) => [
    row.impossible ? '✗' : ' ',
    String(row.client),
    truncate(row.text, OPERATION_WIDTH_MAX),
    formatSpan(row.from),
    row.to === null ? '?' : formatSpan(row.to),
  ]);
  const headings = [' ', 'client', 'operation', 'from', 'to'];
  const widths = headings.map((title, column) =>
    Math.max(title.length, ...cells.map((row) => (row[column] as string).length)),
  );
  const line = (row: readonly string[], bar: string): string => {
    const padded = row.map((text, column) =>
      column === 1 ? text.padStart(widths[column] as number) : text.padEnd(widths[column] as number),
    );
    return `  ${padded.join('  ')}  ${bar}`.trimEnd();
  };
  return [
    line(headings, ''),
    ...rows.map((row, index) => {
      const text = line(cells[index] as string[], bar(row, end));
      return row.impossible ? emphasize(text) : text;
    }),
  ];
}

function bar({ from, to }: Row, end: number): string {
  const column = (time: number): number => (end === 0 ? 0 : Math.round((time / end) * (BAR_WIDTH - 1)));
  const first = column(from);
  if (to === null) return `${' '.repeat(first)}├${'╌'.repeat(Math.max(0, BAR_WIDTH - 1 - first))}▷`;
  const last = column(to);
  if (last === first) return `${' '.repeat(first)}│`;
  return `${' '.repeat(first)}├${'─'.repeat(last - first - 1)}┤`;
}
