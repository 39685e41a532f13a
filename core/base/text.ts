/** Turns the bytes of a user's input into text. All input is UTF-8. */

const UTF8 = new TextDecoder('utf-8', { fatal: true });

/**
 * Drops a byte order mark.
 *
 * @throws Error if the bytes are not valid UTF-8. The caller adds the name of the input.
 */
export function decodeText(bytes: Uint8Array): string {
  try {
    return UTF8.decode(bytes);
  } catch {
    throw new Error('not valid UTF-8; save it as UTF-8');
  }
}
