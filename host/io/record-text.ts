/** Formats records for stdout: verbatim, or as JSON, with base64 for data that is not UTF-8. Also lays out tables. */

import { utf8Text } from '../../core/base/bytes.ts';

export interface RecordJson {
  readonly log: string;
  readonly offset: number;
  /** In RFC 3339 and UTC. Absent if the record has no time. */
  readonly time?: string;
  readonly data: string;
  readonly encoding?: 'base64';
}

export function recordJson(
  log: string,
  offset: number,
  data: Uint8Array,
  time: Date | null = null,
): RecordJson {
  const text = utf8Text(data);
  const timeField = time === null ? null : { time: formatTime(time) };
  if (text !== null) return { log, offset, data: text, ...timeField };
  return { log, offset, data: Buffer.from(data).toString('base64'), encoding: 'base64', ...timeField };
}

let lastFormatted = { timeMs: Number.NaN, text: '' };

/** Formatting costs as much as the rest of a small record, and the records of a batch share their time. */
function formatTime(time: Date): string {
  if (time.getTime() !== lastFormatted.timeMs)
    lastFormatted = { timeMs: time.getTime(), text: time.toISOString() };
  return lastFormatted.text;
}

/** Returns the record's bytes, with a newline unless they end in one. So each record begins on a new line. */
export function recordLine(data: Uint8Array): Uint8Array {
  if (data[data.length - 1] === 0x0a) return data;
  const line = new Uint8Array(data.length + 1);
  line.set(data);
  line[data.length] = 0x0a;
  return line;
}

/** Lays out rows of text in columns, each as wide as its widest cell. The last column is not padded. */
export function columns(rows: readonly (readonly string[])[]): string[] {
  const widths: number[] = [];
  for (const row of rows) {
    row.forEach((cell, index) => {
      widths[index] = Math.max(widths[index] ?? 0, cell.length);
    });
  }
  return rows.map((row) =>
    row
      .map((cell, index) => (index === row.length - 1 ? cell : cell.padEnd(widths[index] as number)))
      .join('  '),
  );
}
