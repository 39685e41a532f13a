/** Decodes text as editors and shells save it: UTF-8, or UTF-16 with a byte order mark, as Windows PowerShell writes it. */

/** Receives a description of a flaw that names its line. The input is then read although it has the flaw. */
export type Tolerate = (flaw: string) => void;

export function encodingOf(bytes: Uint8Array): 'utf-8' | 'utf-16le' | 'utf-16be' {
  const byteOrderMark = ((bytes[0] ?? 0) << 8) | (bytes[1] ?? 0);
  return byteOrderMark === 0xfffe ? 'utf-16le' : byteOrderMark === 0xfeff ? 'utf-16be' : 'utf-8';
}

/** The line and the column of `text[index]`, both counted from 1. */
export function positionIn(text: string, index: number): { line: number; column: number } {
  let [line, lineStart] = [1, 0];
  for (let at = 0; at < index; at++) {
    const endsLine = text[at] === '\n' || (text[at] === '\r' && (at + 1 === index || text[at + 1] !== '\n'));
    if (!endsLine) continue;
    line += 1;
    lineStart = at + 1;
  }
  return { line, column: Math.min(index, text.length) - lineStart + 1 };
}

/**
 * Drops a byte order mark. With `tolerate`, invalid bytes become U+FFFD.
 *
 * @throws Error that names the first line with invalid bytes, unless `tolerate` is given
 */
export function decodeText(bytes: Uint8Array, tolerate?: Tolerate): string {
  const encoding = encodingOf(bytes);
  try {
    return new TextDecoder(encoding, { fatal: true }).decode(bytes);
  } catch {
    const { line } = positionIn(validPrefix(bytes), bytes.length);
    const flaw = `line ${line} is not valid ${encoding.toUpperCase()}`;
    if (tolerate === undefined) throw new Error(`${flaw}; save it as UTF-8`);
    tolerate(`${flaw}, so some of its characters are read as U+FFFD; save the file as UTF-8`);
    return new TextDecoder(encoding).decode(bytes);
  }
}

function validPrefix(bytes: Uint8Array): string {
  const encoding = encodingOf(bytes);
  const text = new TextDecoder(encoding, { ignoreBOM: true }).decode(bytes);
  if (encoding !== 'utf-8') return text.slice(0, text.indexOf('\ufffd'));
  // An earlier line may have a U+FFFD that is valid.
  const end = new TextEncoder().encode(text).findIndex((byte, index) => byte !== bytes[index]);
  return new TextDecoder().decode(bytes.subarray(0, end));
}
