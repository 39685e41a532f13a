/**
 * The address of a web page that shows a run event by event. The page is made from the same checkout as the run, so it
 * shows what has failed here, whatever was changed since the last commit.
 */

import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import process from 'node:process';

const MAIN = join(import.meta.dirname, '..', '..', 'web', 'playground', 'main.ts');

/** The address of the page alone. Undefined: it was not made yet; null: it cannot be made. */
let page: string | null | undefined;

/** `faults`: as `--faults` takes them; null: all of the seed's schedule. Returns null if the page cannot be made. */
export function addressOf(seed: number, faults: string | null): string | null {
  if (page === undefined) {
    const made = spawnSync(process.execPath, [MAIN, '--no-open'], { encoding: 'utf8' });
    page = made.status === 0 ? made.stdout.trim() : null;
  }
  if (page === null) return null;
  return `${page}#seed=${seed}${faults === null ? '' : `&faults=${faults.replaceAll(',', '.')}`}`;
}
