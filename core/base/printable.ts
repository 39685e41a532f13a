/** Makes text from users safe for terminals and logs. */

/**
 * Characters that a terminal obeys or that reorder the text around them: C0 and C1 controls, DEL, the Unicode line and
 * paragraph separators, and the bidirectional controls.
 */
const CONTROLS = /[\p{Cc}\p{Zl}\p{Zp}\p{Bidi_Control}]/gu;

/**
 * Replaces each control character, including tab and newline, with `\uXXXX`. Applied to the output of JSON.stringify
 * without indentation, it yields JSON with the same value.
 */
export function escapeControls(text: string): string {
  return text.replace(CONTROLS, (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`);
}
