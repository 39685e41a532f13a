// What the runs on one commit have found, in .artifacts/test-results/COMMIT: each file that has failed, and the progress
// of each unfinished run. A checkout with uncommitted changes is not that commit, so its results are not recorded.

import { spawnSync } from 'node:child_process';
import { hash } from 'node:crypto';
import {
  appendFileSync,
  existsSync,
  mkdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { ROOT } from './compile-cache.ts';
import type { Outcome } from './outcome.ts';

export interface Progress {
  /** The outcomes of the jobs that have passed. */
  readonly passed: Readonly<Record<string, Outcome>>;
  /** The real time of all attempts together. */
  readonly elapsedMs: number;
}

/** Returns null outside a clone, and if the checkout differs from its commit. */
function cleanCommit(untrackedFiles: 'normal' | 'no'): string | null {
  // safe.directory: another user may have made the clone.
  const options = ['--no-optional-locks', '-c', 'safe.directory=*'];
  const command = ['status', '--porcelain=v2', '--branch', `--untracked-files=${untrackedFiles}`];
  const status = spawnSync('git', [...options, ...command], { cwd: ROOT, encoding: 'utf8' });
  if (status.status !== 0 || /^[^#\n]/m.test(status.stdout)) return null;
  return /^# branch\.oid (\w+)$/m.exec(status.stdout)?.[1] ?? null;
}

export class CommitRecord {
  readonly #commit: string;
  readonly #failuresPath: string;
  readonly #progressPath: string;

  /** Runs with an equal `selection` continue each other. */
  static open(selection: unknown): CommitRecord | null {
    const commit = cleanCommit('normal');
    return commit === null ? null : new CommitRecord(commit, selection);
  }

  private constructor(commit: string, selection: unknown) {
    const folder = join(ROOT, '.artifacts', 'test-results', commit);
    mkdirSync(folder, { recursive: true });
    this.#commit = commit;
    this.#failuresPath = join(folder, 'failures.txt');
    this.#progressPath = join(folder, `${hash('sha256', JSON.stringify(selection))}.json`);
  }

  /**
   * False once a tracked file has changed, because a result may then belong to other code. A new file changes nothing,
   * since the tests are already selected.
   */
  get isCurrent(): boolean {
    return cleanCommit('no') === this.#commit;
  }

  /** The files that have failed in any run on this commit. */
  get failures(): string[] {
    const text = existsSync(this.#failuresPath) ? readFileSync(this.#failuresPath, 'utf8') : '';
    return [...new Set(text.match(/.+/g))];
  }

  addFailures(files: readonly string[]): void {
    appendFileSync(this.#failuresPath, files.map((file) => `${file}\n`).join(''), { flush: true });
  }

  /** Returns null if no earlier run has been interrupted or has failed. */
  readProgress(): Progress | null {
    return existsSync(this.#progressPath) ? JSON.parse(readFileSync(this.#progressPath, 'utf8')) : null;
  }

  saveProgress(progress: Progress): void {
    // Flushed, or a power cut could leave an empty file.
    writeFileSync(`${this.#progressPath}.new`, JSON.stringify(progress), { flush: true });
    renameSync(`${this.#progressPath}.new`, this.#progressPath);
  }

  deleteProgress(): void {
    rmSync(this.#progressPath, { force: true });
  }
}
