/** Shortens a user's value for an error message. Errors reach logs and mail, and a value may be a secret. */

/** Enough for a mistyped flag, number, duration or address. */
const WHOLE_CHARACTERS_MAX = 24;
const EXCERPT_CHARACTERS = 10;

/** Returns a short line unchanged, and only the beginning of anything else. */
export function excerpt(text: string): string {
  if (text.length <= WHOLE_CHARACTERS_MAX && !/[\r\n]./.test(text)) return text;
  return `${[...text.slice(0, 2 * EXCERPT_CHARACTERS).split(/[\r\n]/)[0]!].slice(0, EXCERPT_CHARACTERS).join('')}…`;
}

/** The excerpt of a value in JSON. */
export function quoteExcerpt(value: unknown): string {
  return typeof value === 'string' ? JSON.stringify(excerpt(value)) : excerpt(JSON.stringify(value));
}

/** Whether `text` has several lines, or is a key, an invitation, PEM or JSON on one line. */
export function isFileContent(text: string): boolean {
  return /[\r\n].|bramble-key\s+\d|bramble-invitation-\d+\.[\w-]{24}|-----BEGIN |^\s*\{\s*"/.test(text);
}
