/** Reads the input of `append --time-field`: JSON Lines, or CSV with a header. Each record takes its time from a field. */

import { excerpt, quoteExcerpt } from '../../core/base/excerpt.ts';
import { RECORD_BYTES_MAX } from '../../core/base/limits.ts';
import type { NewRecord } from '../../core/index.ts';
import { machineTimeZone } from '../../core/node/time-zone.ts';
import { parseObjectLine } from '../../host/io/json-lines.ts';
import type { ByteInput, Line } from '../../host/io/lines.ts';
import { readTextLines } from '../../host/io/text-lines.ts';
import { wrongUsage } from '../../host/process/exit.ts';
import { DELIMITERS, type Delimiter, RowConverter, splitRow } from './csv-rows.ts';
import { type DateOrder, DateReader } from './dates.ts';

/** Exports often begin with a title and notes. */
const LINES_BEFORE_HEADER_MAX = 100;
/** Beyond this, a quote is taken to be unclosed. */
const ROW_LINES_MAX = 1_000;

export interface TimeField {
  /** A field or a column, or two with a comma between them, for a date and a time of day. */
  readonly name: string;
  readonly dateOrder: DateOrder | null;
  /** Whether a row of a CSV file becomes a JSON object. */
  readonly toJson: boolean;
}

export async function* readTimedLines(
  stream: ByteInput,
  field: TimeField,
  { isCheck, warn }: { readonly isCheck: boolean; readonly warn: (message: string) => void },
): AsyncGenerator<Line<NewRecord>[], void, undefined> {
  let parser: JsonRows | CsvRows | undefined;
  let records: Line<NewRecord>[] = [];
  const invalid = (error: unknown): Error =>
    wrongUsage(`stdin, line ${parser?.line}: ${(error as Error).message}`);
  for await (const lines of readTextLines(stream, RECORD_BYTES_MAX, { isCheck })) {
    try {
      for (const { number, item } of lines) {
        const text = Buffer.from(item.buffer, item.byteOffset, item.length).toString();
        parser ??= text.trimStart().startsWith('{') ? new JsonRows(field) : new CsvRows(field, warn);
        const hadUsedZone = parser.dates.hasUsedZone;
        const record = parser.read(text, number);
        if (parser.dates.hasUsedZone && !hadUsedZone) warn(describeZone());
        if (record !== null) records.push({ number: parser.line, item: record });
      }
    } catch (error) {
      yield records;
      throw invalid(error);
    }
    yield records;
    records = [];
  }
  if (parser instanceof CsvRows && parser.problemAtEnd !== null)
    throw invalid(new Error(parser.problemAtEnd));
}

const describeZone = (): string =>
  `Reading times without a UTC offset in the zone ${machineTimeZone()}. For another, set TZ, as in TZ=Europe/Berlin.`;

const listNames = (names: readonly string[]): string => JSON.stringify(names.slice(0, 12).map(excerpt));

/** The positions of the field's one or two parts among the names. An exact spelling comes first. */
function findField(field: string, names: readonly string[]): number[] | null {
  const find = (name: string): number[] => {
    const positions = (isSame: (each: string) => boolean) =>
      names.flatMap((each, at) => (isSame(each) ? at : []));
    const exact = positions((each) => each === name);
    const found =
      exact.length > 0 ? exact : positions((each) => each.toLowerCase() === name.trim().toLowerCase());
    if (found.length > 1) throw new Error(`${quoteExcerpt(name)} names ${found.length} columns; rename one`);
    return found;
  };
  const whole = find(field);
  const parts = whole.length > 0 ? [whole] : field.split(',').map(find);
  return parts.every(({ length }) => length === 1) ? parts.flat() : null;
}

class JsonRows {
  readonly #name: string;
  readonly dates: DateReader;
  line = 0;

  constructor({ name, dateOrder }: TimeField) {
    this.#name = name;
    this.dates = new DateReader(dateOrder);
  }

  read(text: string, number: number): NewRecord {
    this.line = number;
    const object = parseObjectLine(text.trim());
    const names = Object.keys(object);
    const values = findField(this.#name, names)?.map((at) => object[names[at] as string]);
    if (values === undefined)
      throw new Error(`the field ${quoteExcerpt(this.#name)} is missing; the line has ${listNames(names)}`);
    return { data: text, time: this.dates.read(values.length === 1 ? values[0] : values.join(' ')) };
  }
}

interface Header {
  readonly text: string;
  readonly delimiter: Delimiter;
  readonly timeColumns: readonly number[];
  readonly converter: RowConverter;
}

class CsvRows {
  readonly #field: TimeField;
  readonly #warn: (message: string) => void;
  readonly dates: DateReader;
  #header: Header | null = null;
  /** Until the header is found: the first of the lines with the most cells, which probably is the header. */
  #widest = { line: 0, cells: [] as readonly string[] };
  /** The lines of a row whose quoted cell continues, and the number of the last. */
  #partial: { readonly text: string; readonly line: number } | null = null;
  /** The first line of the current row. */
  line = 0;

  constructor(field: TimeField, warn: (message: string) => void) {
    this.#field = field;
    this.#warn = warn;
    this.dates = new DateReader(field.dateOrder);
  }

  get problemAtEnd(): string | null {
    if (this.#header !== null) return this.#partial === null ? null : 'a quote is not closed';
    return `no header has the column ${quoteExcerpt(this.#field.name)}; this line has ${listNames(this.#widest.cells)}`;
  }

  /** Returns null for a header, an empty row, or the beginning of a row. */
  read(lineText: string, number: number): NewRecord | null {
    if (this.#header === null) return this.#findHeader(lineText, number);
    const { delimiter, timeColumns, converter, text: headerText } = this.#header;
    const partial = this.#partial;
    if (partial === null) this.line = number;
    // The blank lines within a cell have been skipped.
    const text =
      partial === null ? lineText : partial.text + '\n'.repeat(number - partial.line - 1) + lineText;
    const cells = splitRow(text.slice(0, -1), delimiter);
    this.#partial = cells === null ? { text, line: number } : null;
    if (cells === null && (number - this.line >= ROW_LINES_MAX || text.length > RECORD_BYTES_MAX))
      throw new Error('a quote is not closed');
    if (cells === null || text === headerText || cells.every((cell) => cell === '')) return null;
    const time = this.dates.read(timeColumns.map((at) => cells[at] ?? '').join(' '));
    const data = this.#field.toJson ? `${converter.toJson(cells)}\n` : text;
    if (Buffer.byteLength(data) > RECORD_BYTES_MAX) throw new Error('its record would exceed 1 MiB');
    return { data, time };
  }

  #findHeader(text: string, number: number): null {
    const isFirst = this.line === 0;
    this.line = number;
    const splits = DELIMITERS.map((delimiter) => ({ delimiter, cells: splitRow(text, delimiter) ?? [] }));
    for (const { delimiter, cells } of splits.sort((a, b) => b.cells.length - a.cells.length)) {
      const timeColumns = findField(this.#field.name, cells);
      if (cells.length > this.#widest.cells.length) this.#widest = { line: number, cells };
      if (timeColumns === null) continue;
      this.#header = {
        text,
        delimiter,
        timeColumns,
        converter: new RowConverter(cells, timeColumns, delimiter, this.#warn),
      };
      if (!isFirst) this.#warn(`Skipped the lines before the header, which is line ${number}.`);
      return null;
    }
    this.line = this.#widest.line;
    if (number >= LINES_BEFORE_HEADER_MAX) throw new Error(this.problemAtEnd as string);
    return null;
  }
}
