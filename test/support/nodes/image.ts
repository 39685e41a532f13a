// The root file system of test nodes. Building it takes a minute or two and downloads Debian packages, so it is cached
// outside the repository and rebuilt only when image.sh changes.

import { execFile } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';

const RECIPE = fileURLToPath(new URL('image.sh', import.meta.url));
export const CACHE = '/var/cache/bramble-test';

/** Returns its folder, which nodes never write to. */
export async function nodeImage(): Promise<string> {
  const digest = createHash('sha256').update(readFileSync(RECIPE)).digest('hex').slice(0, 12);
  const folder = join(CACHE, `nodes-${digest}`);
  if (existsSync(folder)) return folder;
  mkdirSync(CACHE, { recursive: true });
  // A concurrent test run waits for the lock, and then finds the finished image.
  const lock = join(CACHE, 'lock');
  const make = `[ -d "$1" ] || sh "$0" "$1"`;
  await promisify(execFile)('flock', [lock, 'sh', '-c', make, RECIPE, folder], {
    timeout: 15 * 60_000,
    maxBuffer: 64 * 1024 * 1024,
  });
  return folder;
}
