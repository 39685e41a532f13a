/** Splits the rows of a CSV file into cells, and converts them to JSON. */

import { quoteExcerpt } from '../../core/base/excerpt.ts';

export const DELIMITERS = [',', ';', '\t', '|'] as const;
export type Delimiter = (typeof DELIMITERS)[number];

/** Returns a row's cells without their quotes and outer spaces, or null if a quoted cell continues on the next line. */
export function splitRow(row: string, delimiter: Delimiter): string[] | null {
  if (!row.includes('"')) return row.split(delimiter).map((cell) => cell.trim());
  const cells: string[] = [];
  for (let at = 0; at <= row.length; at++) {
    let cell = '';
    while (row[at] === ' ') at++;
    for (let parts = 0; row[at] === '"'; parts++) {
      const end = row.indexOf('"', at + 1);
      if (end < 0) return null;
      cell += row.slice(parts === 0 ? at + 1 : at, end);
      at = end + 1;
    }
    const end = row.indexOf(delimiter, at);
    cells.push(cell + row.slice(at, end < 0 ? undefined : end).trim());
    at = end < 0 ? row.length : end;
  }
  return cells;
}

/** A leading zero marks a code, such as 007. */
const NUMBER = /^([+-]?)(?=[.,]?\d)(0|[1-9]\d*)?(?:([.,])(\d+))?(e[+-]?\d+)?$/i;
const FULL_WIDTH = /[\uff0b-\uff19]/g;
/** Its mark may also separate thousands. */
const AMBIGUOUS_NUMBER = /^[+-]?[1-9]\d{0,2}[.,]\d{3}$/;
/** Thousands are separated by one mark, and the decimals by another, as in 1,013.25 or 1.013,25. */
const GROUPED_NUMBER = /^[+-]?[1-9]\d{0,2}([.,'’\s])\d{3}(?:\1\d{3})*(?!\1)[.,]\d+$/;
const DIGIT_GROUPS = /^[+-]?[1-9]\d{0,2}([.,'’\s])\d{3}(?:\1\d{3})*$/;

/** Converts the rows of one file to JSON objects. A cell that is not clearly a number stays a string. */
export class RowConverter {
  /** The JSON text of each column's name, or null if the column is left out. */
  readonly #names: readonly (string | null)[];
  /** The decimal mark of the latest unambiguous number. Files with decimal commas are split at semicolons. */
  #decimalMark: string;
  /** For each column, its first text and whether it has had a number. Null once both are reported. */
  readonly #seen: ({ text?: string; hasNumber?: true } | null)[];
  readonly #warn: (message: string) => void;

  constructor(
    header: readonly string[],
    omitted: readonly number[],
    delimiter: Delimiter,
    warn: (message: string) => void,
  ) {
    this.#warn = warn;
    this.#seen = header.map(() => ({}));
    this.#decimalMark = delimiter === ';' ? ',' : '.';
    this.#names = header.map((name, at) => {
      const isUnique = name !== '' && header.indexOf(name) === at;
      return omitted.includes(at) ? null : JSON.stringify(isUnique ? name : `${name || 'column'} ${at + 1}`);
    });
  }

  /** Empty cells are left out. @throws Error if a cell has no column */
  toJson(cells: readonly string[]): string {
    const fields = cells.flatMap((cell, at) => {
      const name = this.#names[at];
      if (cell === '' || name === null) return [];
      if (name === undefined)
        throw new Error(`it has ${cells.length} cells, and the header ${this.#names.length}`);
      const number = this.#number(cell);
      if (number === null) this.#note(at, { text: cell });
      if (number !== null || DIGIT_GROUPS.test(cell)) this.#note(at, { hasNumber: true });
      return `${name}:${number ?? JSON.stringify(cell)}`;
    });
    return `{${fields.join(',')}}`;
  }

  /** A plot leaves out the strings among a column's numbers. */
  #note(column: number, cell: { text: string } | { hasNumber: true }): void {
    const seen = this.#seen[column];
    if (!seen || Object.assign(seen, { ...cell, ...seen }).text === undefined || !seen.hasNumber) return;
    this.#seen[column] = null;
    this.#warn(
      `Column ${this.#names[column]} has numbers and text. Cells such as ${quoteExcerpt(seen.text)} stay strings.`,
    );
  }

  /** The digits stay as they are, because a float could not hold them all. */
  #number(cell: string): string | null {
    const plain = cell
      .replace('\u2212', '-')
      .replace(FULL_WIDTH, (sign) => sign.normalize('NFKC'))
      .replace(GROUPED_NUMBER, (grouped, separator: string) => grouped.replaceAll(separator, ''));
    const [text, sign, whole = '0', mark, fraction, exponent = ''] = NUMBER.exec(plain) ?? [];
    if (text === undefined) return null;
    if (mark !== undefined && !AMBIGUOUS_NUMBER.test(text)) this.#decimalMark = mark;
    if (mark !== undefined && mark !== this.#decimalMark) return null;
    return `${sign === '-' ? '-' : ''}${whole}${mark === undefined ? '' : `.${fraction}`}${exponent}`;
  }
}
