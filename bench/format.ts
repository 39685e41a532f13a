// Formats numbers, and the rows that a run prints as it progresses.

import { type Metric, metricValues, type Row, type Series, type Spread, spread } from './results.ts';

/** Two or three significant digits below 100, and whole numbers from there. */
export function formatNumber(value: number): string {
  if (value >= 100) return Math.round(value).toLocaleString('en-US');
  return String(Number(value.toPrecision(value >= 10 ? 3 : 2)));
}

/** The median, followed by the range unless it is a single value. */
export function formatSpread({ median, min, max }: Spread): string {
  const [low, high] = [formatNumber(min), formatNumber(max)];
  return low === high ? formatNumber(median) : `${formatNumber(median)} (${low}–${high})`;
}

function formatSeries(series: Series): string {
  const metrics = Object.keys(series.samples[0] ?? {}) as Metric[];
  const parts = metrics.map(
    (metric) => `${metric} ${formatSpread(spread(metricValues(series, metric)) as Spread)}`,
  );
  return `  ${series.system.padEnd(13)} ${parts.join(', ')}\n`;
}

export function formatRow({ id, title, series, failures }: Row): string {
  return [
    `${id}: ${title}\n`,
    ...series.map(formatSeries),
    ...failures.map((error) => `  failed: ${error}\n`),
  ].join('');
}
