// Remembers the results of the long and weekly tiers for the current commit, so that an interrupted run resumes.

import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { ROOT } from './compile-cache.ts';
import type { Outcome } from './outcome.ts';

export interface Result extends Outcome {
  readonly seconds: number;
}

const git = (...args: string[]): string | null => {
  const { status, stdout } = spawnSync('git', args, { cwd: ROOT, encoding: 'utf8' });
  return status === 0 ? stdout.trim() : null;
};

export class ResultRecord {
  readonly #path: string;

  /** Returns null if the commit does not describe what is tested: files are changed, or settings alter the tests. */
  static open(): ResultRecord | null {
    const commit = git('rev-parse', 'HEAD');
    const { BRAMBLE_TEST_SCALE, BRAMBLE_TEST_VERSIONS } = process.env;
    if (commit === null || git('status', '--porcelain') !== '' || BRAMBLE_TEST_SCALE || BRAMBLE_TEST_VERSIONS)
      return null;
    return new ResultRecord(join(ROOT, '.artifacts', 'test-results', `${commit}.json`));
  }

  private constructor(path: string) {
    this.#path = path;
  }

  /** The last result of each file. */
  read(): Record<string, Result> {
    return existsSync(this.#path) ? JSON.parse(readFileSync(this.#path, 'utf8')) : {};
  }

  add(file: string, result: Result): void {
    const staging = `${this.#path}.${process.pid}`;
    mkdirSync(dirname(this.#path), { recursive: true });
    writeFileSync(staging, JSON.stringify({ ...this.read(), [file]: result }, null, 1));
    renameSync(staging, this.#path);
  }
}
