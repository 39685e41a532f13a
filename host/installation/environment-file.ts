/** Reads and writes the files of systemd's `EnvironmentFile=`, whose syntax resembles a shell's but is not the same. */

export interface Entry {
  /** The number of the entry's first line. */
  readonly line: number;
  /** The entry as written, which may span lines. */
  readonly text: string;
  /** Everything before `=`, even if systemd would not accept it as a name. */
  readonly name: string;
  /** Null if the line has no `=`. */
  readonly value: string | null;
  /** Whether a quote is never closed, so that the value has absorbed the rest of the file. */
  readonly hasOpenQuote: boolean;
}

/** Quotes count only at the start of a value, or directly after other quotes. The unquoted rest runs to the line's end. */
const ENTRY =
  /^[ \t]*([^#; \t\r\n][^=\r\n]*)(?:=((?:[ \t]*(?:'[^']*'?|"(?:\\[\s\S]|[^"\\])*"?))*)((?:\\[\s\S]|[^\\\r\n])*))?/gm;
const QUOTED = /'([^']*)('?)|"((?:\\[\s\S]|[^"\\])*)("?)/g;

/** Omits comments and empty lines. */
export function parseEnvironmentFile(text: string): Entry[] {
  const dropEscapes = (part: string, escapes: RegExp): string =>
    part.replace(escapes, (_, character: string) => (character === '\n' ? '' : character));
  return [...text.matchAll(ENTRY)].map(({ 0: whole, 1: name = '', 2: quoted, 3: rest = '', index }) => {
    const parts = [...(quoted ?? '').matchAll(QUOTED)];
    const start = parts.map((part) => part[1] ?? dropEscapes(part[3] ?? '', /\\(["\\`$\n])/g)).join('');
    return {
      line: text.slice(0, index).split('\n').length,
      text: whole,
      name: name.trimEnd(),
      value: quoted === undefined ? null : start + dropEscapes(rest.trim(), /\\([\s\S])/g),
      hasOpenQuote: parts.some((part) => (part[2] ?? part[4]) === ''),
    };
  });
}

export function formatAssignment(name: string, value: string): string {
  const isPlain = /^[\w./-]([\w .,:/@=+-]*[\w./])?$/.test(value);
  return `${name}=${isPlain ? value : `"${value.replace(/["\\`$]/g, '\\$&')}"`}`;
}

/** The value that `ExecStart=… $VARIABLE` splits into these arguments. */
export function formatCommandLine(words: readonly string[]): string {
  return words
    .map((word) => (/^[\w.,:/@=+-]+$/.test(word) ? word : `'${word.replace(/['\\]/g, '\\$&')}'`))
    .join(' ');
}

/** The reverse of `formatCommandLine`. Unlike in a shell, a backslash also escapes inside single quotes. */
export function splitCommandLine(line: string): string[] {
  const parts = /'((?:\\.|[^'\\])*)'?|"((?:\\.|[^"\\])*)"?|(\\.|[^\s'"\\])/gs;
  return (line.match(new RegExp(`(?:${parts.source})+`, 'gs')) ?? []).map((word) =>
    word.replace(parts, '$1$2$3').replace(/\\(.)/gs, '$1'),
  );
}

/** Like `parseEnvironmentFile`, but ends a value with an unclosed quote at its line, as its author has meant it. */
function intendedEntries(text: string): Entry[] {
  const entries = parseEnvironmentFile(text);
  const open = entries.at(-1);
  if (!open?.hasOpenQuote) return entries;
  const [first = '', ...rest] = open.text.split('\n');
  return [...entries.slice(0, -1), { ...open, text: first }, ...intendedEntries(rest.join('\n'))];
}

/** Removes the assignments to `names`, adds `lines`, and keeps everything else. */
export function replaceAssignments(
  previous: string,
  names: readonly string[],
  lines: readonly string[],
): { text: string; removed: Entry[] } {
  const removed = intendedEntries(previous).filter(({ name }) =>
    names.includes(name.replace(/^export\s+/, '')),
  );
  const kept = removed.reduce((rest, entry) => rest.replace(`\n${entry.text}`, ''), `\n${previous}`).trim();
  // An unclosed quote or a final backslash would absorb whatever follows.
  const isOpen = kept.endsWith('\\') || parseEnvironmentFile(kept).at(-1)?.hasOpenQuote;
  const all = isOpen ? [...lines, kept] : [kept, ...lines];
  return { text: all.flatMap((line) => (line === '' ? [] : `${line}\n`)).join(''), removed };
}
