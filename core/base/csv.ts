/** Writes records as CSV (RFC 4180) that a spreadsheet opens safely. It runs in a browser too. */

/** A spreadsheet evaluates a cell that begins like this, even in quotes. */
const FORMULA = /^\s*[=+\-@]|^[\t\r]/;
const NUMBER = /^[+-]?(?:\d+(?:[.,]\d*)?|\.\d+)(?:e[+-]?\d+)?$/i;
/** Some spreadsheets also split at semicolons and tabs. */
const NEEDS_QUOTES = /[",;\t\r\n]|^\s|\s$/;

function cell(text: string): string {
  const inert = FORMULA.test(text) && !NUMBER.test(text.trim()) ? `'${text}` : text;
  return NEEDS_QUOTES.test(inert) ? `"${inert.replaceAll('"', '""')}"` : inert;
}

/** A record as `LogRecord.toJSON` and the HTTP API give it. */
export interface CsvRecord {
  readonly log?: string;
  readonly offset: number;
  readonly data: string;
  readonly encoding?: 'base64' | undefined;
  readonly time?: string | undefined;
}

/** The first line. With `hasLog`, a column names each record's log. */
export const csvHeader = (hasLog = false): string => `time,${hasLog ? 'log,' : ''}offset,text\n`;

/** The line of a record, without the record's own final newline. One that is not UTF-8 is `base64:` and its digits. */
export function csvLine({ log = '', offset, data, encoding, time = '' }: CsvRecord, hasLog = false): string {
  const text = encoding === undefined ? data.replace(/\r?\n$/, '') : `${encoding}:${data}`;
  return `${time},${hasLog ? `${cell(log)},` : ''}${offset},${cell(text)}\n`;
}
