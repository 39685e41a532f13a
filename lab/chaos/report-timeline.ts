/** Draws the report's timeline as SVG: one row per server, and a plot of request latency below. */

import { humanDuration } from '../../host/parsing/durations.ts';
import { escaped } from '../../sim/index.ts';
import type { Sample } from '../clients/tally.ts';
import type { Result } from './result.ts';

const WIDTH = 1_040;
const MARGIN_LEFT = 64;
const MARGIN_RIGHT = 12;
const HEADER_HEIGHT = 26;
const ROW_HEIGHT = 46;
const PLOT_HEIGHT = 130;
const BUCKET_COUNT = 160;
/** The plot's lowest value, in milliseconds. Its scale is logarithmic. */
const FLOOR_MS = 0.3;

export function reportTimeline(result: Result): string {
  const { tookMs, verdict, tally } = result;
  const hasClientFaults = result.eventLog.faults.some(({ node }) => node === null);
  const nodes = [...result.nodes, ...(hasClientFaults ? [null] : [])];
  const x = (ms: number): number =>
    MARGIN_LEFT + (Math.min(ms, tookMs) / tookMs) * (WIDTH - MARGIN_LEFT - MARGIN_RIGHT);
  const plotTop = HEADER_HEIGHT + nodes.length * ROW_HEIGHT + 8;
  const height = plotTop + PLOT_HEIGHT + 8;
  return `<svg class="run" viewBox="0 0 ${WIDTH} ${height}" width="${WIDTH}" height="${height}" role="img" aria-label="Leaders, faults and latency over the run">
${axis(x, tookMs, height)}
${nodes.map((node, index) => row(result, node, { x, top: HEADER_HEIGHT + index * ROW_HEIGHT })).join('\n')}
${plot(tally.samples, { x, top: plotTop, tookMs })}
${verdict.finding === null ? '' : violationMarker(x(tally.toRunMs(String(verdict.finding.impossible.source.invokeNs))), height)}
</svg>`;
}

/** Marks the operation that violates linearizability. */
function violationMarker(at: number, height: number): string {
  return `<g class="broken"><line x1="${round(at)}" x2="${round(at)}" y1="18" y2="${height}"/><text x="${round(at + 4)}" y="${HEADER_HEIGHT + 4}">✗</text></g>`;
}

type TimeScale = (ms: number) => number;

function axis(x: TimeScale, tookMs: number, height: number): string {
  const step =
    [1_000, 2_000, 5_000, 10_000, 30_000, 60_000, 300_000].find((item) => tookMs / item <= 12) ?? 600_000;
  const marks: string[] = [];
  for (let ms = 0; ms <= tookMs; ms += step) {
    marks.push(
      `<line class="mark" x1="${round(x(ms))}" x2="${round(x(ms))}" y1="18" y2="${height}"/>` +
        `<text class="soft" text-anchor="middle" x="${round(x(ms))}" y="12">${ms / 1_000} s</text>`,
    );
  }
  return marks.join('');
}

function row(
  { eventLog, tookMs }: Result,
  node: string | null,
  { x, top }: { x: TimeScale; top: number },
): string {
  const bar = (name: string, fromMs: number, toMs: number | null, attributes: string): string =>
    `<rect class="${name}" x="${round(x(fromMs))}" width="${round(Math.max(2, x(toMs ?? tookMs) - x(fromMs)))}" ${attributes}/>`;
  const states = eventLog.nodes
    .filter((span) => span.node === node)
    .map(({ state, fromMs, toMs }) => bar(state, fromMs, toMs, `y="${top + 8}" height="9" rx="2"`));
  const faults = eventLog.faults.flatMap((fault, index) => {
    if (fault.node !== node) return [];
    const { fromMs, toMs, what } = fault;
    return `<g class="fault"><title>${escaped(what)}</title>${bar('', fromMs, toMs, `y="${top + 21}" height="5" rx="2"`)}<text x="${round(x(fromMs))}" y="${top + 38}">${index + 1}</text></g>`;
  });
  return (
    `<text class="id" x="4" y="${top + 17}">${escaped(node ?? 'clients')}</text>` +
    `<line class="rail" x1="${MARGIN_LEFT}" x2="${WIDTH - MARGIN_RIGHT}" y1="${top + 12.5}" y2="${top + 12.5}"/>` +
    `${states.join('')}${faults.join('')}`
  );
}

function plot(
  samples: readonly Sample[],
  { x, top, tookMs }: { readonly x: TimeScale; readonly top: number; readonly tookMs: number },
): string {
  let slowestMs = 10;
  for (const { tookMs: ms, outcome } of samples)
    if (outcome !== 'unknown') slowestMs = Math.max(slowestMs, ms);
  const decades = Math.log10(slowestMs / FLOOR_MS);
  const y = (ms: number): number =>
    top + PLOT_HEIGHT * (1 - Math.log10(Math.max(ms, FLOOR_MS) / FLOOR_MS) / decades);
  const lines: string[] = [];
  for (let ms = 1; ms <= slowestMs; ms *= 10) {
    lines.push(
      `<line class="rail" x1="${MARGIN_LEFT}" x2="${WIDTH - MARGIN_RIGHT}" y1="${round(y(ms))}" y2="${round(y(ms))}"/>` +
        `<text class="soft" text-anchor="end" x="${MARGIN_LEFT - 6}" y="${round(y(ms) + 4)}">${humanDuration(ms)}</text>`,
    );
  }
  const buckets: number[][] = Array.from({ length: BUCKET_COUNT }, () => []);
  const unknownMarks: string[] = [];
  for (const { atMs, tookMs: ms, outcome } of samples) {
    if (outcome === 'unknown') {
      unknownMarks.push(
        `<line class="doubt" x1="${round(x(atMs))}" x2="${round(x(atMs))}" y1="${top}" y2="${top + 10}"/>`,
      );
    } else
      buckets[Math.min(BUCKET_COUNT - 1, Math.max(0, Math.floor((atMs / tookMs) * BUCKET_COUNT)))]?.push(ms);
  }
  const at = (index: number): number => round(x(((index + 0.5) / BUCKET_COUNT) * tookMs));
  const medians = buckets.map((bucket, index) => {
    const median = bucket.sort((a, b) => a - b)[bucket.length >> 1];
    // The line has a gap where no requests were sent.
    const isConnected = (buckets[index - 1]?.length ?? 0) > 0;
    return median === undefined ? '' : `${isConnected ? 'L' : 'M'}${at(index)} ${round(y(median))}`;
  });
  const dots = buckets.flatMap((bucket, index) => {
    const worstMs = bucket.at(-1);
    return worstMs === undefined
      ? []
      : `<circle class="slowest" cx="${at(index)}" cy="${round(y(worstMs))}" r="2.2"/>`;
  });
  return `${lines.join('')}<path class="median" d="${medians.join('')}"/>${dots.join('')}${unknownMarks.join('')}`;
}

function round(value: number): number {
  return Math.round(value * 10) / 10;
}
