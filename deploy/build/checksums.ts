// Writes and verifies a folder's SHA256SUMS, in the format of `sha256sum`.

import { createHash } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

export const CHECKSUMS = 'SHA256SUMS';

export function sha256(path: string): string {
  return createHash('sha256').update(readFileSync(path)).digest('hex');
}

/** Returns the file's text. */
export function writeChecksums(folder: string, names: readonly string[]): string {
  const text = names.map((name) => `${sha256(join(folder, name))}  ${name}\n`).join('');
  writeFileSync(join(folder, CHECKSUMS), text);
  return text;
}

/** Returns the names of the listed files. Throws if one is missing or has changed. */
export function verifyChecksums(folder: string): string[] {
  const lines = readFileSync(join(folder, CHECKSUMS), 'utf8').matchAll(/^(\w{64}) {2}(.+)$/gm);
  return [...lines].map(([, sum, name = '']) => {
    if (sha256(join(folder, name)) !== sum) throw new Error(`${name} does not match ${CHECKSUMS}`);
    return name;
  });
}
