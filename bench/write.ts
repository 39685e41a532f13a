// Writes the report and its plots from a run's results.

import { mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { renderReport } from './markdown.ts';
import { barChart, lineChart } from './plot.ts';
import type { Results } from './results.ts';
import { WORKLOADS } from './works.ts';

const resolvePath = (name: string): string => fileURLToPath(new URL(name, import.meta.url));
const FOLDER = '.artifacts/bench-report';
export const REPORT = `${FOLDER}/report.md`;

/** The file that `--full` writes and `--report` reads. */
export const RESULTS = resolvePath('./results/full.json');

/** Returns the contents of the report and its plots, keyed by path relative to the repository root. */
export function reportFiles(results: Results): Map<string, string> {
  const workloads = results.rows.filter(({ id }) => WORKLOADS.some((work) => work.id === id));
  const plots = results.curves.map((curve): [string, string] => [
    `${FOLDER}/${curve.id}.svg`,
    lineChart(`${curve.title}: operations per second`, curve, 'perSecond'),
  ]);
  return new Map([
    [REPORT, renderReport(results, '.')],
    [`${FOLDER}/works.svg`, barChart('Operations per second, median of the rounds', workloads, 'perSecond')],
    ...plots,
  ]);
}

export function writeReport(results: Results): void {
  const root = resolvePath('..');
  mkdirSync(join(root, FOLDER), { recursive: true });
  for (const name of readdirSync(join(root, FOLDER))) {
    if (name.endsWith('.svg')) rmSync(join(root, FOLDER, name));
  }
  for (const [path, text] of reportFiles(results)) {
    writeFileSync(join(root, path), text);
    process.stdout.write(`${path}\n`);
  }
}
