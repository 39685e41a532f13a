// A release that the list lacks is compared with nothing.

import test from 'ava';
import { RELEASES } from '#sim/release-list.ts';
import { readText } from '../../docs/tools/files.ts';
import { releasesTable } from '../../docs/tools/reference/releases.ts';

test('the list of releases has every earlier release of the changelog', (t) => {
  const [newest, ...earlier] = readText('CHANGELOG.md').match(/(?<=^## )\d\S+/gm) ?? [];
  const listed = RELEASES.map(({ version }): string => version).filter((version) => version !== newest);
  t.deepEqual(listed, earlier.reverse(), 'Add the release to sim/release-list.ts');
});

test('the manual has the table of the listed releases', (t) => {
  t.true(readText('docs/operations/upgrade.md').includes(releasesTable()), 'run: npm run docs:reference');
});
