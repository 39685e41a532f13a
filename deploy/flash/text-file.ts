// Reads small text files that the user's editor or shell wrote.

import { readFileSync } from 'node:fs';

/** Decodes UTF-8, or the UTF-16 that Windows PowerShell writes. Drops the byte order mark. */
export function readTextFile(path: string): string {
  const bytes = readFileSync(path);
  return new TextDecoder(bytes[0] === 0xff && bytes[1] === 0xfe ? 'utf-16le' : 'utf-8').decode(bytes);
}
