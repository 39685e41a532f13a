// Which files a test's result depends on: the product and the runner, and whatever else the test uses.

import { posix } from 'node:path';
import { kindOf } from './kinds.ts';
import type { SourceTree } from './source-tree.ts';

const isPage = (path: string): boolean => path.endsWith('.md');
const isTestCode = (path: string): boolean => /^(?:test|bench)\//.test(path);
const isSupport = (path: string): boolean => isTestCode(path) && !isPage(path) && kindOf(path) === undefined;
/** A script or data, which a test may find through its folder. A module is always named. */
const isAsset = (path: string): boolean => isSupport(path) && !path.endsWith('.ts');

/** What every result depends on. */
export const isCommonInput = (path: string): boolean =>
  isTestCode(path) ? isSupport(path) && /^test\/runner\/.*\.ts$/.test(path) : !isPage(path);

const PACKAGE_TESTS = /^test\/deploy\/(?:build|build-deb|lintian|npm|release)\./;
const PROGRAM = /\.(?:ts|cjs|sh|py)$/;
const COMMENTS_AND_TYPES = /^\s*(?:\/\/|\/?\*|# ).*|^import type [^;]*;/gm;
const FILE_NAME = /[\w#$./{},*-]+\.[a-z]+\b(?=['"`\s]|$)/g;
const FOLDER_NAME = /(?<=['"`](?:\.+\/)*)[\w-]+(?:\/[\w-]+)*(?=\/?['"`]|\/\$)/g;
/** The module passes its own folder on, for example as Python's search path. */
const OWN_FOLDER = /import\.meta\.dirname(?!,\s*['`])/;

/** The files that `name` may stand for in the file `from`. In doubt, these are too many. */
function filesNamed(tree: SourceTree, from: string, name: string): string[] {
  // A variable may stand for the leading folders, and for a part of the name.
  const relative = name.replace(/^.*\}\/|^\$\w+\//, '').replace(/(?:\$\{|^)[^{}]*\}|\$\w+/g, '*');
  const ending = `/${relative.replace(/^[#./]+/, '')}`;
  const isComputed = /[*}]/.test(ending);
  if (isPage(name))
    return tree.paths.filter((path) => isPage(path) && (isComputed || `/${path}`.endsWith(ending)));
  const beside = posix.join(posix.dirname(from), relative);
  if (isComputed) return tree.paths.filter((path) => isAsset(path) && posix.matchesGlob(path, beside));
  const exact = [beside, ending.slice(1)].find((path) => tree.has(path));
  if (exact !== undefined) return [exact];
  return tree.paths.filter((path) => path.endsWith(ending) && path.startsWith('test/') && isSupport(path));
}

function filesUsedBy(tree: SourceTree, path: string): string[] {
  const code = tree.read(path).replace(COMMENTS_AND_TYPES, '');
  const used = (code.match(FILE_NAME) ?? []).flatMap((name) => filesNamed(tree, path, name));
  // A bare extension selects pages from a listing.
  if (/['"`]\.md['"`]/.test(code)) used.push(...tree.paths.filter(isPage));
  const here = posix.dirname(path);
  const folders = [...new Set(code.match(FOLDER_NAME))].flatMap((name) => [
    `${here}/${name}/`,
    `test/support/${name}/`,
    ...(name.startsWith('test/') ? [`${name}/`] : []),
  ]);
  if (OWN_FOLDER.test(code)) folders.push(`${here}/`);
  if (/\bfixtures\b/.test(code)) folders.push('test/fixtures/');
  const assets = tree.paths.filter(isAsset);
  return [...used, ...assets.filter((asset) => folders.some((folder) => asset.startsWith(folder)))];
}

/** The test, and the modules, scripts, data and pages that it imports or names, and so on through test/ and bench/. */
export function ownInputs(tree: SourceTree, test: string): string[] {
  const found = new Set([test]);
  for (const path of found)
    if (!isCommonInput(path) && PROGRAM.test(path) && tree.has(path))
      for (const used of filesUsedBy(tree, path)) found.add(used);
  for (const path of tree.paths) {
    // The manual's tools choose their pages themselves, and the build packs the changelog and some READMEs.
    const isRead = test.startsWith('test/docs/') || (PACKAGE_TESTS.test(test) && !path.startsWith('docs/'));
    if (isPage(path) ? isRead : test.startsWith('test/bench/') && path.startsWith('bench/')) found.add(path);
  }
  return [...found].sort();
}
