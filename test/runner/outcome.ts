// Reads the counts and the failure report from the output of a finished job.

import { stripVTControlCharacters } from 'node:util';

export interface Outcome {
  readonly passed: number;
  /** At least 1 if the job failed in any way, so that a failed run never reports "0 failed". */
  readonly failed: number;
  readonly skipped: number;
  /** Empty if the job succeeded. */
  readonly details: string;
}

const PASSED_LINE = /^ {2}[✔√] /;
/** The line of a passed test with the `t.log` lines below it. */
const PASSED_BLOCK = /^ {2}[✔√] .*\n(?: {4}[ℹi] .*\n(?: {6}.*\n)*)*/gm;
/** A stack has a frame of ava for every serial test that ran before. */
const AVA_FRAME = /^ +at .*node_modules\/ava\/.*\n/gm;

/** `output` is that of ava's default reporter or of a check such as the linter, which counts no tests. */
export function outcomeOf(output: string, succeeded: boolean): Outcome {
  const text = stripVTControlCharacters(output);
  // The last match counts, since a test may print anything before ava's summary.
  const count = (word: string): number | undefined => {
    const last = [...text.matchAll(new RegExp(`^ {2}(\\d+) tests? ${word}$`, 'gm'))].at(-1);
    return last === undefined ? undefined : Number(last[1]);
  };
  return {
    // ava leaves this number out of its summary after a failure.
    passed: count('passed') ?? text.split('\n').filter((line) => PASSED_LINE.test(line)).length,
    failed: succeeded ? 0 : (count('failed') ?? 1),
    skipped: (count('skipped') ?? 0) + (count('todo') ?? 0),
    details: succeeded ? '' : text.replace(PASSED_BLOCK, '').replace(AVA_FRAME, '').trimEnd(),
  };
}

/** The files whose tests have failed so far. In a shared process, each title begins with its file. */
export function filesOfFailedTests(job: string, output: string): string[] {
  const lines = stripVTControlCharacters(output).matchAll(/^ {2}[✘×] \[fail\]: (?:(test\/\S+\.ts) › )?/gm);
  return [...new Set(lines.map(([, file]) => file ?? job))];
}

/** The files that a failed job blames. An error outside any test has no title, so only its stack can name a file. */
export function failedFiles(job: string, { details }: Outcome): string[] {
  const [, ...errors] = details.split(/^ {2}(?:Unhandled rejection|Uncaught exception) in /m);
  const thrown = errors.map((error) => /test\/\S+\.test\.ts(?=:\d)/.exec(error)?.[0] ?? job);
  const files = new Set([...filesOfFailedTests(job, details), ...thrown]);
  return files.size === 0 ? [job] : [...files];
}
