// Finds the numbers in a record: the record itself, or the numeric fields of a JSON object.

/** The field name of a record that is a plain number. */
export const PLAIN = 'value';

/** Sensors often nest their readings, as in `{"AM2301":{"Temperature":21.5}}`. */
const DEPTH_MAX = 3;
/** A larger record is not a reading, and is not worth parsing. */
const LENGTH_MAX = 4_096;
/** Narrower than what `Number` accepts, which includes the empty string and hexadecimal. */
const NUMBER = /^\s*[+-]?(?:\d+\.?\d*|\.\d+)(?:e[+-]?\d+)?\s*$/i;

type OnValue = (field: string, value: number) => void;

function visit(item: unknown, field: string, depth: number, onValue: OnValue): void {
  const value = typeof item === 'string' && NUMBER.test(item) ? Number(item) : item;
  if (Number.isFinite(value)) onValue(field, value as number);
  else if (typeof item === 'object' && item !== null && !Array.isArray(item) && depth < DEPTH_MAX) {
    for (const [name, child] of Object.entries(item))
      visit(child, depth === 0 ? name : `${field}.${name}`, depth + 1, onValue);
  }
}

/** Calls `onValue` for each number in a record's text. The names of nested fields are joined by dots. */
export function forEachValue(text: string, onValue: OnValue): void {
  if (text.length > LENGTH_MAX) return;
  let item: unknown = text;
  try {
    if (text.trimStart().startsWith('{')) item = JSON.parse(text);
  } catch {
    return;
  }
  visit(item, PLAIN, 0, onValue);
}

export function hasValues(text: string): boolean {
  let isFound = false;
  forEachValue(text, () => {
    isFound = true;
  });
  return isFound;
}
