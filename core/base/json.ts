/** Parses JSON from users and rejects duplicate fields, of which JSON.parse would silently keep the last. */

/** The tokens of valid JSON that matter here: the start of a string, and braces. */
const MARKS = /["{}]/g;
const COLON = /\s*:/y;

export class DuplicateFieldError extends SyntaxError {}

/** @throws SyntaxError if `text` is not JSON, or if an object in it has a field twice */
export function parseJson(text: string): unknown {
  const value: unknown = JSON.parse(text);
  const objects: Set<string>[] = [];
  MARKS.lastIndex = 0;
  for (let mark = MARKS.exec(text); mark !== null; mark = MARKS.exec(text)) {
    if (mark[0] === '{') objects.push(new Set());
    else if (mark[0] === '}') objects.pop();
    else {
      const end = endOfString(text, mark.index);
      MARKS.lastIndex = end;
      COLON.lastIndex = end;
      if (!COLON.test(text)) continue;
      const name = JSON.parse(text.slice(mark.index, end)) as string;
      const names = objects.at(-1) as Set<string>;
      if (names.has(name)) throw new DuplicateFieldError(`the field ${JSON.stringify(name)} is given twice`);
      names.add(name);
    }
  }
  return value;
}

/** The position after the closing quote of the string that begins at `start`. */
function endOfString(text: string, start: number): number {
  let at = start + 1;
  while (text[at] !== '"') at += text[at] === '\\' ? 2 : 1;
  return at + 1;
}
