// Which files a test's result depends on: everything but prose and other tests, and of those the ones that it names.

import { posix } from 'node:path';
import { kindOf } from './kinds.ts';
import type { SourceTree } from './source-tree.ts';

/** Through these, a release's tests reach today's build. */
export const ENTRY_POINTS = [
  'agent/main.js',
  'bin/main.js',
  'core/index.ts',
  'core/rpc.ts',
  'core/testing/index.ts',
];

const isPage = (path: string): boolean => /\.md$/.test(path);
const isTest = (path: string): boolean => path.startsWith('test/') && kindOf(path) !== undefined;
export const isSource = (path: string): boolean => !isPage(path) && !isTest(path);

/** What every result depends on. The tests in test/harness run only earlier releases, and none of today's product. */
export function commonInputs(tree: SourceTree, test: string): string[] {
  const source = tree.paths.filter(isSource);
  if (!test.startsWith('test/harness/')) return source;
  return source.filter((path) => /^(?:sim\/|core\/base\/|test\/runner\/|[^/]+$)/.test(path));
}

const PACKAGE_TESTS = /^test\/deploy\/(?:build-deb|lintian|npm|release)\./;
const COMMENTS_AND_TYPES = /^\s*(?:\/\/|\/?\*).*|^import type [^;]*;/gm;
const FILE_NAME = /[\w#$./{},*-]+\.[a-z]+\b(?=['"`\s])/g;

/** The files that `name` may stand for in the file `from`. In doubt, these are too many. */
function filesNamed(tree: SourceTree, from: string, name: string): string[] {
  const ending = `/${name.replace(/^.*\}\/|^[#./]+/, '')}`;
  if (isPage(name)) {
    const isComputed = /[*}]/.test(ending);
    return tree.paths.filter((path) => isPage(path) && (isComputed || `/${path}`.endsWith(ending)));
  }
  const exact = [posix.join(posix.dirname(from), name), ending.slice(1)].find((path) => tree.has(path));
  if (exact !== undefined) return [exact];
  return tree.paths.filter((path) => path.endsWith(ending) && path.startsWith('test/') && isSource(path));
}

/**
 * The test and its support files: the modules, programs and pages that it imports or names, and so on through test/.
 * An internal module counts too, since a release's test uses that release's copy of it.
 */
export function ownInputs(tree: SourceTree, test: string): string[] {
  const found = new Set([test]);
  for (const path of found) {
    if (!/^test\/.*\.ts$/.test(path) || !tree.has(path)) continue;
    const code = tree.read(path).replace(COMMENTS_AND_TYPES, '');
    const named = (code.match(FILE_NAME) ?? []).flatMap((name) => filesNamed(tree, path, name));
    // A bare extension selects pages from a listing.
    if (/['"`]\.md['"`]/.test(code)) named.push(...tree.paths.filter(isPage));
    if (/\bfixtures\b/.test(code))
      named.push(...tree.paths.filter((each) => each.startsWith('test/fixtures/') && !isPage(each)));
    for (const each of named) if (!ENTRY_POINTS.includes(each)) found.add(each);
  }
  // The manual's tools choose their pages themselves, and the build packs the changelog and some READMEs.
  for (const page of tree.paths.filter(isPage))
    if (test.startsWith('test/docs/') || (PACKAGE_TESTS.test(test) && !page.startsWith('docs/')))
      found.add(page);
  return [...found].sort();
}
