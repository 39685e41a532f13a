// Keeps each passed test file's result in .artifacts/test-results, under the digest of its inputs.

import { existsSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import type { ExecutionContext } from 'ava';
import { ROOT } from './compile-cache.ts';
import { conditionsDigest } from './conditions.ts';
import { isCommonInput, ownInputs } from './inputs.ts';
import type { Outcome } from './outcome.ts';
import { digestOf, SourceTree } from './source-tree.ts';

export interface Result extends Outcome {
  readonly file: string;
  readonly endedAtMs: number;
}

interface Settings {
  readonly conditions: string;
  /** Earlier results do not count. */
  readonly sinceMs: number;
  /** The module that runs the parts of a long file. Their results depend on it. */
  readonly harness?: string;
}

const FOLDER = join(ROOT, '.artifacts', 'test-results');

/** Such a test sees the last commit instead of the working tree. */
const CLONES_CHECKOUT = /(?:'clone'|git\+file:).*\bROOT\b/;

export class ResultRecord {
  readonly #settings: Settings;
  #checkout = new SourceTree(ROOT);

  /** Returns null outside a clone, since only git knows which files are the source. */
  static open(isFresh: boolean): ResultRecord | null {
    if (!existsSync(join(ROOT, '.git'))) return null;
    return new ResultRecord({ conditions: conditionsDigest(), sinceMs: isFresh ? Date.now() : 0 });
  }

  /** For a test that runs test files itself: the record of the runner that has started it, if there is one. */
  static ofRunner(harness: string): ResultRecord | null {
    const settings = process.env.BRAMBLE_RESULT_RECORD;
    if (settings === undefined) return null;
    return new ResultRecord({ ...JSON.parse(settings), harness: relative(ROOT, harness) });
  }

  private constructor(settings: Settings) {
    this.#settings = settings;
  }

  /** True if no earlier result can shorten a run. */
  get isCold(): boolean {
    return this.#settings.sinceMs > 0 || !existsSync(FOLDER);
  }

  get environment(): Record<string, string> {
    return { BRAMBLE_RESULT_RECORD: JSON.stringify(this.#settings) };
  }

  /**
   * The result of `file` with today's product. A `release`'s copy of the file is known by its own text alone, because
   * its support files change with each release although the test does not. It also has the result of today's equal file.
   */
  find(file: string, release?: SourceTree): Result | undefined {
    const { path } = this.#entry(file, release);
    const result: Result | undefined = existsSync(path) ? JSON.parse(readFileSync(path, 'utf8')) : undefined;
    if (result !== undefined && result.endedAtMs >= this.#settings.sinceMs) return result;
    return release?.digest([file]) === this.#checkout.digest([file]) ? this.find(file) : undefined;
  }

  /** Runs the whole of `file`. Keeps a pass without skips, unless an input was touched meanwhile. */
  async run(file: string, execute: () => Promise<Outcome>, release?: SourceTree): Promise<Outcome> {
    this.#checkout = new SourceTree(ROOT);
    const before = this.#entry(file, release);
    // A test that fails now and then must not hide behind an earlier pass.
    rmSync(before.path, { force: true });
    const outcome = await execute();
    this.#checkout = new SourceTree(ROOT);
    const { path, lastChangeMs } = this.#entry(file, release);
    const isFocused =
      this.#checkout.has(file) && /^\s*test(?:\.serial)?\.only\(/m.test(this.#checkout.read(file));
    const isWholePass = !isFocused && outcome.passed > 0 && outcome.failed + outcome.skipped === 0;
    if (isWholePass && path === before.path && lastChangeMs === before.lastChangeMs) {
      const result: Result = { file, ...outcome, endedAtMs: Date.now() };
      mkdirSync(FOLDER, { recursive: true });
      // Flushed, or a power cut could leave an empty file.
      writeFileSync(`${path}.${process.pid}`, JSON.stringify(result), { flush: true });
      renameSync(`${path}.${process.pid}`, path);
    }
    return outcome;
  }

  /** For a part of a long file, so that the file resumes after an interruption. */
  async runUnlessPassed(
    t: ExecutionContext,
    part: string,
    execute: () => Promise<Outcome>,
    release?: SourceTree,
  ): Promise<void> {
    const kept = this.find(part, release);
    if (kept !== undefined) t.log('This has passed with the same inputs, so it did not run again.');
    t.is((kept ?? (await this.run(part, execute, release))).failed, 0);
  }

  #entry(file: string, release?: SourceTree): { path: string; lastChangeMs: number } {
    const tests = release ?? this.#checkout;
    const common = this.#checkout.paths.filter(isCommonInput);
    const own = release === undefined ? ownInputs(tests, file) : [file];
    const { harness } = this.#settings;
    const isPart = release !== undefined || !tests.has(file);
    if (isPart && harness !== undefined) common.push(harness);
    const clones = tests.has(file) && CLONES_CHECKOUT.test(tests.read(file));
    const digest = digestOf([
      file,
      isPart,
      this.#settings.conditions,
      this.#checkout.digest(common),
      tests.digest(own),
      clones && this.#checkout.uncommitted().filter(isCommonInput),
    ]);
    return {
      path: join(FOLDER, `${digest}.json`),
      lastChangeMs: Math.max(this.#checkout.lastChangeMs(common), tests.lastChangeMs(own)),
    };
  }
}
