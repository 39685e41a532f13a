/** `npm run docs:reference`: regenerates the reference pages that are out of date. */

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { ROOT, readText } from '../files.ts';
import { currentPage, GENERATORS } from './pages.ts';

for (const path of Object.keys(GENERATORS)) {
  const page = currentPage(path);
  if (page === readText(path)) continue;
  writeFileSync(join(ROOT, path), page);
  console.log(`updated ${path}`);
}
