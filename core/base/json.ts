/** Parses JSON from users and rejects duplicate fields, of which JSON.parse would silently keep the last. */

/** The tokens of valid JSON that matter here: the start of a string, and braces. */
const TOKEN_PATTERN = /["{}]/g;
const COLON = /\s*:/y;

export class DuplicateFieldError extends SyntaxError {}

/** @throws SyntaxError if `text` is not JSON, or if an object in it has a field twice */
export function parseJson(text: string): unknown {
  const value: unknown = JSON.parse(text);
  const openObjects: Set<string>[] = [];
  TOKEN_PATTERN.lastIndex = 0;
  for (let token = TOKEN_PATTERN.exec(text); token !== null; token = TOKEN_PATTERN.exec(text)) {
    if (token[0] === '{') openObjects.push(new Set());
    else if (token[0] === '}') openObjects.pop();
    else {
      const end = endOfString(text, token.index);
      TOKEN_PATTERN.lastIndex = end;
      COLON.lastIndex = end;
      if (!COLON.test(text)) continue;
      const name = JSON.parse(text.slice(token.index, end)) as string;
      const names = openObjects.at(-1) as Set<string>;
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
