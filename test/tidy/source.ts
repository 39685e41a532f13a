// Lists and reads the files of the repository.

import { execFileSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';

/** A file of the repository; `path` is relative to its root, with slashes. */
export type Source = { path: string; text: string };

/** A violation of a rule, ready to print. */
export type Violation = string;

export const ROOT = join(import.meta.dirname, '..', '..');

/** The paths of all files that are neither ignored nor deleted, whether tracked or not. */
export function repositoryPaths(): string[] {
  // safe.directory: another user may have made the clone.
  const listed = execFileSync(
    'git',
    ['-c', 'safe.directory=*', 'ls-files', '-z', '--cached', '--others', '--exclude-standard'],
    { cwd: ROOT, encoding: 'utf8', maxBuffer: 64 * 1024 * 1024 },
  );
  const paths = [...new Set(listed.split('\0').filter((path) => path !== ''))];
  return paths.filter((path) => existsSync(join(ROOT, path))).sort();
}

export function readSource(path: string): Source {
  return { path, text: readFileSync(join(ROOT, path), 'utf8') };
}

/** The line number, from 1, of a position in a string. */
export function lineAt(text: string, index: number): number {
  return text.slice(0, index).split('\n').length;
}
