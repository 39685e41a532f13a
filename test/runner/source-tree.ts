// The files of a checkout or of an extracted release, as they are on the disk.

import { execFileSync } from 'node:child_process';
import { hash } from 'node:crypto';
import { readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';

export const digestOf = (value: unknown): string => hash('sha256', JSON.stringify(value));

/** The runner looks at the checkout before and after each job, and reads only the files that have changed. */
const fileDigests = new Map<string, string>();

export class SourceTree {
  readonly paths: readonly string[];
  readonly #root: string;
  readonly #files = new Map<string, { digest: string; changedAtMs: number }>();

  /** Has the files of `commit`, or by default all that git does not ignore, whether they are tracked or not. */
  constructor(root: string, commit?: string) {
    this.#root = root;
    const listed =
      commit === undefined
        ? this.#gitPaths('ls-files', '--cached', '--others', '--exclude-standard')
        : this.#gitPaths('ls-tree', '-r', '--name-only', commit);
    for (const path of listed.sort()) {
      const file = join(root, path);
      const stats = statSync(file, { throwIfNoEntry: false });
      if (!stats?.isFile()) continue;
      const version = `${file} ${stats.ino} ${stats.size} ${stats.ctimeMs}`;
      const digest =
        fileDigests.get(version) ?? `${stats.mode & 0o100} ${hash('sha256', readFileSync(file))}`;
      fileDigests.set(version, digest);
      this.#files.set(path, { digest, changedAtMs: stats.ctimeMs });
    }
    this.paths = [...this.#files.keys()];
  }

  has(path: string): boolean {
    return this.#files.has(path);
  }

  read(path: string): string {
    return readFileSync(join(this.#root, path), 'utf8');
  }

  /** Covers the files' names, their contents, and whether they are executable. */
  digest(paths: readonly string[]): string {
    return digestOf(paths.map((path) => [path, this.#files.get(path)?.digest]));
  }

  lastChangeMs(paths: readonly string[]): number {
    return Math.max(...paths.map((path) => this.#files.get(path)?.changedAtMs ?? 0));
  }

  /** The files that a clone of this checkout would lack, or have with other contents. */
  uncommitted(): string[] {
    return this.#gitPaths('status', '--no-renames', '--untracked-files=all').map((line) => line.slice(3));
  }

  #gitPaths(command: string, ...args: string[]): string[] {
    // safe.directory: another user may have made the clone.
    const all = ['--no-optional-locks', '-c', 'safe.directory=*', command, '-z', ...args];
    return execFileSync('git', all, { cwd: this.#root, encoding: 'utf8' }).split('\0').slice(0, -1);
  }
}
