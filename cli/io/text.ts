/** Decodes text files and JSON input as editors and shells save them. */

/**
 * Decodes UTF-8, or UTF-16 with a byte order mark, as Windows PowerShell writes it. A byte order mark is dropped.
 *
 * @throws Error if the bytes are neither, instead of replacing them
 */
export function decodeText(bytes: Uint8Array): string {
  const byteOrderMark = ((bytes[0] ?? 0) << 8) | (bytes[1] ?? 0);
  const encoding = byteOrderMark === 0xfffe ? 'utf-16le' : byteOrderMark === 0xfeff ? 'utf-16be' : 'utf-8';
  try {
    return new TextDecoder(encoding, { fatal: true }).decode(bytes);
  } catch {
    const lossyText = new TextDecoder(encoding).decode(bytes);
    const line = lossyText.slice(0, lossyText.indexOf('\ufffd')).split('\n').length;
    throw new Error(`line ${line} is not valid ${encoding.toUpperCase()}; save it as UTF-8`);
  }
}
