/** Formats records as lines for stdout, and lays out tables. */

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
