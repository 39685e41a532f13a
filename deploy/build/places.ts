// The folders that the build reads and writes.

import { join } from 'node:path';

export const ROOT = join(import.meta.dirname, '..', '..');

/** Downloads and intermediate files that later builds reuse. */
export const CACHE = join(ROOT, '.artifacts', 'build');

/** The build's output. */
export const DIST = join(ROOT, 'dist');

export function releaseFolder(version: string): string {
  return join(DIST, `bramble-${version}`);
}
