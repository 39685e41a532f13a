// A live table. Its rows keep their places while the pointer is over them.

import type { ComponentChildren } from 'preact';
import { useRef, useState } from 'preact/hooks';
import { type SteadyRow, steadyRows } from './steady-rows.ts';

export interface Column<Row> {
  readonly title: string;
  /**
   * Class names: a width, `number` to align right, `minor` or `extra` to omit it if room is short, and
   * `whole-row` to give it a line of its own in a stack.
   */
  readonly kind?: string;
  /** `isGone`: the row no longer exists, and is shown only because the pointer is over the table. */
  readonly cell: (row: Row, isGone: boolean) => ComponentChildren;
}

export interface TableProps<Row> {
  readonly label: string;
  readonly columns: readonly Column<Row>[];
  /** Undefined while loading. */
  readonly rows: readonly Row[] | undefined;
  readonly keyOf: (row: Row) => string;
  readonly empty: string;
  readonly selected?: string | null;
  /** On a narrow screen, shows each row as a list of all its columns. */
  readonly stacks?: boolean;
}

export function Table<Row>({ label, columns, rows, keyOf, empty, selected, stacks }: TableProps<Row>) {
  const [isHovered, setHovered] = useState(false);
  const shown = useRef<readonly SteadyRow<Row>[]>([]);
  shown.current = steadyRows(isHovered && rows !== undefined ? shown.current : [], rows ?? [], keyOf);
  return (
    <>
      <table
        aria-label={label}
        class={stacks ? 'stacks' : ''}
        onPointerEnter={() => setHovered(true)}
        onPointerLeave={() => setHovered(false)}
      >
        <thead>
          <tr>
            {columns.map(({ title, kind }) => (
              <th key={title} class={kind} scope="col">
                {title}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {shown.current.map(({ key, row, isGone }) => (
            <tr key={key} class={isGone ? 'gone' : key === selected ? 'selected' : ''}>
              {columns.map(({ title, kind, cell }) => (
                <td key={title} class={kind} data-title={title}>
                  {cell(row, isGone)}
                </td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
      {shown.current.length === 0 && (
        <p class={rows === undefined ? 'empty loading' : 'empty'}>
          {rows === undefined ? 'Loading …' : empty}
        </p>
      )}
    </>
  );
}
