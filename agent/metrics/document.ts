// Generates the metrics table in agent/README.md. A test checks that it is current; run `node_modules/.bin/node
// agent/metrics/document.ts` to update it.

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

/** Returns the document with the current table between its two markers. */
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
