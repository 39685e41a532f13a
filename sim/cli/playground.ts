/**
 * Builds the playground URL that replays a run event by event. The page is built from the same checkout as the run, so
 * it reproduces the failure even with uncommitted changes.
 */

import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import process from 'node:process';

const MAIN = join(import.meta.dirname, '..', '..', 'web', 'playground', 'main.ts');

/** The page's base URL: undefined until it is built, null if the build failed. */
let page: string | null | undefined;

/** `faults` has the format of `--faults`; null selects all. Returns null if the page cannot be built. */
export function playgroundUrl(seed: number, faults: string | null): string | null {
  if (page === undefined) {
    const build = spawnSync(process.execPath, [MAIN, '--no-open'], { encoding: 'utf8' });
    page = build.status === 0 ? build.stdout.trim() : null;
  }
  if (page === null) return null;
  return `${page}#seed=${seed}${faults === null ? '' : `&faults=${faults.replaceAll(',', '.')}`}`;
}
