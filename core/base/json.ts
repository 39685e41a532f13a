/**
 * Parses JSON from users. Unlike JSON.parse, it notices a repeated field and limits its use of memory, and its errors
 * never quote the text, which may contain a secret.
 */

import { excerpt } from './excerpt.ts';
import { JSON_DEPTH_MAX } from './limits.ts';

/** A parsed value takes up to a hundred times its size in the text. This many are enough for 25,000 API tokens. */
export const JSON_VALUES_MAX = 200_000;

/** The tokens of valid JSON that matter here: the start of a string, braces and brackets. */
const TOKEN_PATTERN = /["{}[\]]/g;
const COLON = /\s*:/y;

/** The text has a repeated field, is nested too deeply or has too many values. */
export class JsonShapeError extends SyntaxError {
  /** The position in the text. */
  readonly index: number;
  constructor(message: string, index: number) {
    super(message);
    this.index = index;
  }
}

export class TooManyValuesError extends JsonShapeError {}

export interface JsonField {
  /** The name as it is written, with its quotes. */
  readonly literal: string;
  /** The position of the name in the text. */
  readonly index: number;
  /** 1 in the outermost object. */
  readonly depth: number;
}

/**
 * With `onRepeat`, the last value of a repeated field counts.
 *
 * @throws SyntaxError if `text` is not JSON, is nested too deeply, has too many values, or without `onRepeat` has a field twice
 */
export function parseJson(
  text: string,
  onRepeat?: (error: JsonShapeError) => void,
  valuesMax = JSON_VALUES_MAX,
): unknown {
  checkSize(text, valuesMax);
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch (error) {
    throw syntaxError(text, (error as Error).message);
  }
  forEachField(text, ({ literal, index }, earlierNames) => {
    const name = JSON.parse(literal) as string;
    if (earlierNames.has(name)) {
      const error = new JsonShapeError(`the field ${JSON.stringify(excerpt(name))} is given twice`, index);
      if (onRepeat === undefined) throw error;
      onRepeat(error);
    }
    earlierNames.add(name);
  });
  return value;
}

/** Counts the marks that begin a value in an array or an object, before anything is parsed. */
function checkSize(text: string, valuesMax: number): void {
  for (let at = 0, values = 0; at < text.length; at++) {
    const character = text[at];
    if (character === '"') at = endOfString(text, at) - 1;
    else if ((character === '{' || character === '[' || character === ',') && ++values > valuesMax)
      throw new TooManyValuesError(`the JSON has more than ${valuesMax} values`, at);
  }
}

/** Visits the fields of all objects in valid JSON. Each object has one set, which `visit` may fill. */
export function forEachField(text: string, visit: (field: JsonField, names: Set<string>) => void): void {
  const open: (Set<string> | null)[] = [];
  for (let at = 0; ;) {
    TOKEN_PATTERN.lastIndex = at;
    const token = TOKEN_PATTERN.exec(text);
    if (token === null) return;
    const { 0: character, index } = token;
    at = character === '"' ? endOfString(text, index) : index + 1;
    if (character === '}' || character === ']') open.pop();
    else if (character !== '"') {
      if (open.push(character === '{' ? new Set() : null) > JSON_DEPTH_MAX)
        throw new JsonShapeError(`the JSON is nested more than ${JSON_DEPTH_MAX} levels deep`, index);
    } else {
      COLON.lastIndex = at;
      if (COLON.test(text))
        visit({ literal: text.slice(index, at), index, depth: open.length }, open.at(-1) as Set<string>);
    }
  }
}

/** The position after the closing quote of the string that begins at `start`. */
function endOfString(text: string, start: number): number {
  let at = start + 1;
  while (at < text.length && text[at] !== '"') at += text[at] === '\\' ? 2 : 1;
  return at + 1;
}

/** The engine's message either gives a position, or has an excerpt in double quotes, which must not be shown. */
function syntaxError(text: string, message: string): SyntaxError {
  if (text.trim() === '') return new SyntaxError('it is empty, but must contain JSON');
  const cause = message.includes('"')
    ? 'unexpected character; look for a string without straight double quotes, a comment or an extra comma'
    : message;
  // The engine's line number in parentheses would contradict that of a caller that parses one line at a time.
  return new SyntaxError(`invalid JSON: ${text.includes('\n') ? cause : cause.replace(/ \(.*\)$/, '')}`);
}
