// Random series of enable, set, disable, entries and edits by hand, beside the real commands of the previous release.

import { execFile } from 'node:child_process';
import { join } from 'node:path';
import process from 'node:process';
import { promisify } from 'node:util';
import test from 'ava';
import { previousReleaseFolder } from '../../support/releases.ts';
import { scale } from '../../support/scale.ts';

test('a change does what its plan said, a repetition changes nothing, and the previous release writes the same files', async (t) => {
  t.timeout(30 * 60_000);
  const path = (name: string): string => join(import.meta.dirname, 'series', name);
  const { stdout } = await promisify(execFile)('sh', [
    ...[path('sandbox.sh'), process.execPath, path('check.ts')],
    ...[previousReleaseFolder(), '1', String(scale(50))],
  ]);
  const counts: Record<string, number> = JSON.parse(stdout);
  t.log(counts);
  for (const event of ['enable', 'set', 'disable', 'entry', 'refused', 'restored', 'restart', 'none'])
    t.true((counts[event] ?? 0) > 0, event);
});
