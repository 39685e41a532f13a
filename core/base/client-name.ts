/** Client names, which lock listings show. They are short and contain no characters that could corrupt the output. */

export const CLIENT_NAME_CHARACTERS_MAX = 64;

/** Control characters, line breaks, lone surrogates and bidirectional marks. */
const UNSAFE_CHARACTERS =
  '\\p{Cc}\\p{Zl}\\p{Zp}\\p{Cs}\\u{200e}\\u{200f}\\u{202a}-\\u{202e}\\u{2066}-\\u{2069}';
const NAME_PATTERN = new RegExp(`^[^${UNSAFE_CHARACTERS}]{1,${CLIENT_NAME_CHARACTERS_MAX}}$`, 'u');
const UNSAFE_OR_SPACE = new RegExp(`[${UNSAFE_CHARACTERS}\\s]+`, 'gu');

export const isClientName = (text: string): boolean => NAME_PATTERN.test(text);

/** Removes unsafe characters from a string and truncates it to a valid name. Returns null if nothing is left. */
export function toClientName(text: string): string | null {
  // The input may be megabytes long, so examine only its start.
  const start = text
    .slice(0, 16 * CLIENT_NAME_CHARACTERS_MAX)
    .replace(UNSAFE_OR_SPACE, ' ')
    .trim();
  const name = [...start].slice(0, CLIENT_NAME_CHARACTERS_MAX).join('').trim();
  return name === '' ? null : name;
}
