// Formats a run's results for a terminal. The Markdown report shares the number formatting.

import { evaluateGoals } from './goals.ts';
import type { Figures, Metric, Results, Row } from './results.ts';

/** Formats a number with two or three significant digits, or as an integer with thousands separators from 100 on. */
export function formatNumber(value: number): string {
  if (value === 0) return '0';
  const magnitude = Math.abs(value);
  if (magnitude >= 100) return Math.round(value).toLocaleString('en-US');
  return String(Number(value.toPrecision(magnitude >= 10 ? 3 : 2)));
}

const BYTE_UNITS: readonly (readonly [size: number, name: string])[] = [
  [1e9, 'GB'],
  [1e6, 'MB'],
  [1e3, 'kB'],
];

/** Formats the quantity that grows along a curve: 1 client, 64 clients, 1 GB. */
export function formatQuantity(value: number, unit: string): string {
  const [magnitude, name] = (unit === 'bytes' && BYTE_UNITS.find(([unitBytes]) => value >= unitBytes)) || [
    1,
    unit,
  ];
  return `${formatNumber(value / magnitude)} ${value === 1 ? name.replace(/s$/, '') : name}`;
}

const UNITS: Readonly<Record<Metric, string>> = {
  perSecond: 'per second',
  p50Ms: 'ms p50',
  p99Ms: 'ms p99',
  leaderMicroseconds: 'µs leader',
  followerMicroseconds: 'µs follower',
  serverMicroseconds: 'µs servers',
  clientMicroseconds: 'µs clients',
  perCoreSecond: 'per CPU second',
  bytesWritten: 'B written per member',
  perDatagram: 'requests per datagram',
  megabytesPerSecond: 'MB/s',
  bytesPerMinute: 'B per minute',
  residentMebibytes: 'MiB',
  ownMebibytes: 'MiB anonymous',
  startMs: 'ms to start',
  downMs: 'ms',
};

export function metricText(metric: Metric, value: number): string {
  return `${formatNumber(value)} ${UNITS[metric]}`;
}

function figuresText({ system, figures }: Figures): string {
  const parts = Object.entries(figures).map(([metric, { median, least: unitBytes, most }], index) => {
    const range =
      index === 0 && unitBytes !== most ? ` (${formatNumber(unitBytes)} to ${formatNumber(most)})` : '';
    return `${metricText(metric as Metric, median)}${range}`;
  });
  return `  ${system.padEnd(11)} ${parts.join(', ')}\n`;
}

export function rowText({ title, systems, failure }: Row): string {
  const failed = failure === undefined ? '' : `  failed: ${failure}\n`;
  return `${title}\n${systems.map(figuresText).join('')}${failed}`;
}

export function goalText({ atLeast, atMost }: { atLeast?: number; atMost?: number }): string {
  return atLeast === undefined ? `≤ ${formatNumber(atMost ?? 0)}` : `≥ ${formatNumber(atLeast)}`;
}

/** Formats one line per goal with its measured ratio, followed by a summary. */
export function goalsText(results: Results): string {
  const all = evaluateGoals(results);
  const durationText = `in ${results.tookSeconds} s\n`;
  if (all.length === 0)
    return `no goal can be evaluated, because this run lacks the measurements that they compare; finished ${durationText}`;
  const lines = all.map(({ goal, value, isMet }) => {
    const suffix = goal.theirs === null ? '' : '×';
    return `${isMet ? 'met    ' : 'not met'} ${`${formatNumber(value)}${suffix}`.padStart(7)} (${goalText(goal)})  ${goal.title}`;
  });
  const metCount = all.filter(({ isMet }) => isMet).length;
  return `${lines.join('\n')}\n${metCount} of ${all.length} goals met, ${durationText}`;
}
