// Renders SVG plots for light and dark pages. Every data point is labelled with its value.

import { formatNumber, formatQuantity } from './report.ts';
import type { Curve, Metric, Row } from './results.ts';

const WIDTH = 720;
/** Systems get their colours in the order in which they appear. */
const STYLE = `
  .back { fill: #ffffff } text { fill: #1f2328; font: 13px system-ui, sans-serif } .faint { fill: #59636e }
  .grid { stroke: #d1d9e0 } .s0 { fill: #0969da } .s1 { fill: #bc4c00 } .s2 { fill: #818b98 }
  .l0 { stroke: #0969da } .l1 { stroke: #bc4c00 } .l2 { stroke: #818b98 } path { fill: none; stroke-width: 2 }
  @media (prefers-color-scheme: dark) {
    .back { fill: #0d1117 } text { fill: #f0f6fc } .faint { fill: #9198a1 } .grid { stroke: #3d444d }
    .s0 { fill: #4493f8 } .s1 { fill: #f0883e } .l0 { stroke: #4493f8 } .l1 { stroke: #f0883e }
  }`;

const escapeXml = (text: string): string =>
  text.replaceAll('&', '&amp;').replaceAll('<', '&lt;').replaceAll('>', '&gt;');

function svg(title: string, height: number, parts: readonly string[]): string {
  const box = `xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${WIDTH} ${height}" width="${WIDTH}" height="${height}"`;
  const head = `<svg ${box} role="img">\n<title>${escapeXml(title)}</title>\n<style>${STYLE}\n</style>`;
  return `${head}\n<rect class="back" width="${WIDTH}" height="${height}" rx="6"/>\n${parts.join('\n')}\n</svg>\n`;
}

interface Label {
  readonly x: number;
  readonly y: number;
  readonly anchor?: 'start' | 'middle' | 'end';
  readonly kind?: string;
}

function label(text: string, { x, y, anchor = 'start', kind = '' }: Label): string {
  const classAttribute = kind === '' ? '' : ` class="${kind}"`;
  return `<text x="${x.toFixed(1)}" y="${y.toFixed(1)}" text-anchor="${anchor}"${classAttribute}>${escapeXml(text)}</text>`;
}

/** Draws one bar for each system in each row. Bars are compared within their row. */
export function barChart(title: string, rows: readonly Row[], metric: Metric): string {
  const parts = [label(title, { x: 16, y: 26 })];
  const [left, right, thickness] = [110, 90, 15];
  let y = 50;
  for (const row of rows) {
    const values = row.systems.map(({ figures }) => figures[metric]?.median ?? 0);
    const max = Math.max(...values, Number.MIN_VALUE);
    parts.push(label(row.title, { x: 16, y: y + 4 }));
    y += 12;
    row.systems.forEach(({ system }, index) => {
      const value = values[index] ?? 0;
      const width = Math.max(1, (value / max) * (WIDTH - left - right));
      const middle = y + thickness / 2 + 4.5;
      parts.push(
        label(system, { x: left - 8, y: middle, anchor: 'end', kind: 'faint' }),
        `<rect class="s${index}" x="${left}" y="${y}" width="${width.toFixed(1)}" height="${thickness - 3}" rx="2"/>`,
        label(formatNumber(value), { x: left + width + 6, y: middle }),
      );
      y += thickness;
    });
    y += 20;
  }
  return svg(title, y, parts);
}

/** Draws a line chart of a scaling curve. The x axis is logarithmic if its range spans more than a factor of ten. */
export function lineChart(title: string, curve: Curve, metric: Metric): string {
  const [left, right, top, bottom, height] = [40, 110, 56, 56, 310];
  const { unit } = curve;
  const xs = curve.points.map(({ x }) => x);
  const [first = 1, last = 1] = [xs[0], xs.at(-1)];
  const scale = last / first > 10 ? Math.log10 : (x: number): number => x;
  const axisFraction = (x: number): number =>
    last === first ? 0 : (scale(x) - scale(first)) / (scale(last) - scale(first));
  const xAt = (x: number): number => left + axisFraction(x) * (WIDTH - left - right);
  const names = [...new Set(curve.points.flatMap(({ systems }) => systems.map(({ system }) => system)))];
  const medianAt = (point: Curve['points'][number], name: string): number | undefined =>
    point.systems.find(({ system }) => system === name)?.figures[metric]?.median;
  const values = names.flatMap((name) => curve.points.map((point) => medianAt(point, name) ?? 0));
  const max = Math.max(...values, Number.MIN_VALUE);
  const baselineY = height - bottom;
  const yAt = (value: number): number => baselineY - (value / max) * (baselineY - top);
  const parts = [
    label(title, { x: 16, y: 26 }),
    `<line class="grid" x1="${left - 12}" x2="${WIDTH - right + 12}" y1="${baselineY}" y2="${baselineY}"/>`,
    ...xs.map((x) =>
      label(unit === 'bytes' ? formatQuantity(x, unit) : abbreviateNumber(x), {
        x: xAt(x),
        y: baselineY + 36,
        anchor: 'middle',
        kind: 'faint',
      }),
    ),
    label(unit === 'bytes' ? '' : unit, { x: WIDTH - right + 28, y: baselineY + 36, kind: 'faint' }),
  ];
  names.forEach((name, index) => {
    const marks = curve.points.flatMap((point) => {
      const value = medianAt(point, name);
      return value === undefined ? [] : [{ x: xAt(point.x), y: yAt(value), value }];
    });
    const path = marks
      .map(({ x, y }, mark) => `${mark === 0 ? 'M' : 'L'}${x.toFixed(1)} ${y.toFixed(1)}`)
      .join(' ');
    parts.push(`<path class="l${index}" d="${path}"/>`);
    for (const mark of marks) {
      // Put the value labels above the upper line and below the lower line, so that they do not overlap.
      const others = names.filter((other) => other !== name);
      const point = curve.points.find(({ x }) => xAt(x) === mark.x);
      const isLower = others.some(
        (other) => point !== undefined && (medianAt(point, other) ?? 0) > mark.value,
      );
      parts.push(
        `<circle class="s${index}" cx="${mark.x.toFixed(1)}" cy="${mark.y.toFixed(1)}" r="3.5"/>`,
        label(formatNumber(mark.value), { x: mark.x, y: mark.y + (isLower ? 19 : -9), anchor: 'middle' }),
      );
    }
    const end = marks.at(-1);
    if (end !== undefined) parts.push(label(name, { x: end.x + 28, y: end.y + 4.5, kind: `s${index}` }));
  });
  return svg(title, height, parts);
}

/** Writes 1,000,000 as 1M. */
function abbreviateNumber(value: number): string {
  if (value >= 1e9) return `${formatNumber(value / 1e9)}G`;
  if (value >= 1e6) return `${formatNumber(value / 1e6)}M`;
  return value >= 1e4 ? `${formatNumber(value / 1e3)}k` : formatNumber(value);
}
