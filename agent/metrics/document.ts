// Makes the table of metrics in agent/README.md from the code. A test compares the two, and
// `node_modules/.bin/node agent/metrics/document.ts` updates the document.

import { readFileSync, writeFileSync } from 'node:fs';
import { METRICS, type Metric } from './table.ts';

const BEGIN = '<!-- metrics: made by agent/metrics/document.ts -->';
const END = '<!-- end of metrics -->';

function table(): string {
  const rows = Object.entries(METRICS).map(([name, metric]: [string, Metric]) => {
    const labels = metric.labels ?? [];
    const shown = labels.length === 0 ? '' : `{${labels.join(', ')}}`;
    return `| \`${name}${shown}\` | ${metric.type} | ${metric.help} |`;
  });
  return ['| metric | type | |', '|---|---|---|', ...rows].join('\n');
}

/** The document with the present table between its two marks. */
export function withMetrics(document: string): string {
  const begin = document.indexOf(BEGIN);
  const end = document.indexOf(END);
  if (begin < 0 || end < begin) throw new Error(`the document lacks the marks "${BEGIN}" and "${END}"`);
  return `${document.slice(0, begin + BEGIN.length)}\n\n${table()}\n\n${document.slice(end)}`;
}

if (import.meta.main) {
  const path = new URL('../README.md', import.meta.url);
  writeFileSync(path, withMetrics(readFileSync(path, 'utf8')));
}
