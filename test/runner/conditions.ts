// What a test's result depends on outside the checkout: Node, the installed tools and the tests' settings.

import { spawnSync } from 'node:child_process';
import { existsSync, globSync, readFileSync, statSync } from 'node:fs';
import { release } from 'node:os';
import { basename, delimiter, join } from 'node:path';
import { ROOT } from './compile-cache.ts';
import { digestOf } from './source-tree.ts';

const PACKAGE_LISTS = ['/var/lib/dpkg/status', join(ROOT, 'node_modules', '.package-lock.json')];

function sizeAndTime(path: string): number[] {
  // A link may lead nowhere, or into a folder that this user may not enter.
  if (!existsSync(path)) return [];
  const { size, mtimeMs } = statSync(path);
  return [size, mtimeMs];
}

export function conditionsDigest(): string {
  // Each `npm ci` gives npm's programs new times, so its list of packages stands for them.
  const folders = (process.env.PATH ?? '').split(delimiter).filter((path) => !path.includes('node_modules'));
  const programs = folders.flatMap((cwd) =>
    globSync('*', { cwd })
      .sort()
      .map((name) => join(cwd, name)),
  );
  return digestOf({
    machine: [process.version, process.platform, process.arch, release(), process.getuid?.()],
    packages: PACKAGE_LISTS.filter(existsSync).map((path) => readFileSync(path, 'utf8')),
    // Only the first program of a name is ever started, so another shell's PATH is often equivalent.
    programs: [...new Map(programs.toReversed().map((path) => [basename(path), sizeAndTime(path)]))].sort(),
    // A version manager changes this without changing a program on the PATH.
    python: spawnSync('python3', ['-VV'], { encoding: 'utf8' }).stdout,
    settings: Object.entries(process.env)
      .filter(([name]) => /^(?:BRAMBLE_TEST_|NODE_OPTIONS$)/.test(name))
      .sort(),
  });
}
