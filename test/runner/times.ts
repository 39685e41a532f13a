// How long each job takes on two cores. times.tsv is the committed table, and each run logs new times for it.

import { appendFileSync, existsSync, mkdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { ROOT } from './compile-cache.ts';

export interface Time {
  readonly seconds: number;
  readonly source: 'measured' | 'estimated';
}

export const TABLE = join(import.meta.dirname, 'times.tsv');
export const LOG = join(ROOT, '.artifacts', 'test-times.tsv');

export const rowOf = (job: string, { seconds, source }: Time): string => `${job}\t${seconds}\t${source}\n`;

/** A job's last row counts. */
export function readTimes(path: string): Map<string, Time> {
  const text = existsSync(path) ? readFileSync(path, 'utf8') : '';
  return new Map(
    [...text.matchAll(/^(.+)\t(\d+)\t(measured|estimated)$/gm)].map(([, job, seconds, source]) => [
      job as string,
      { seconds: Number(seconds), source: source as Time['source'] },
    ]),
  );
}

export function logTime(job: string, seconds: number): void {
  mkdirSync(dirname(LOG), { recursive: true });
  appendFileSync(LOG, rowOf(job, { seconds: Math.ceil(seconds), source: 'measured' }));
}
