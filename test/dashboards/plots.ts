// Draws panel contents as SVG: time series, state timelines and heatmaps.

import type { PanelJson } from '../../dashboards/json.ts';
import { displayValue, lineStyles, thresholdColor } from './grafana-data.ts';
import type { PanelData, Region, Series, TimeWindow } from './prometheus.ts';

export interface Frame {
  readonly data: PanelData;
  readonly window: TimeWindow;
  readonly regions: readonly Region[];
  readonly width: number;
  readonly height: number;
}

const AXIS_WIDTH = 72;
const AXIS_HEIGHT = 22;
const TOP = 6;

export const escapeText = (text: string): string =>
  text.replace(/[&<>"]/g, (sign) => `&#${sign.charCodeAt(0)};`);

const format = (value: number, { fieldConfig }: PanelJson): string =>
  displayValue({ type: '', fieldConfig: { defaults: { unit: fieldConfig!.defaults.unit! } } }, value).text;

const text = (x: number, y: number, content: string, more = ''): string =>
  `<text x="${x.toFixed(1)}" y="${y.toFixed(1)}" ${more}>${escapeText(content)}</text>`;
const box = (x: number, y: number, w: number, h: number, fill: string, more = ''): string =>
  `<rect x="${x.toFixed(1)}" y="${y.toFixed(1)}" width="${Math.max(0, w).toFixed(1)}" height="${Math.max(0, h).toFixed(1)}" fill="${fill}" ${more}/>`;

/** The axis of time with the annotations' regions, and the function from time to x. */
function timeAxis({ data, window, regions, width, height }: Frame) {
  const left = data.panel.fieldConfig?.defaults.custom?.axisWidth ?? AXIS_WIDTH;
  const { from, to } = window;
  const x = (at: number): number => left + ((at - from) / (to - from)) * (width - left - 8);
  const bottom = height - AXIS_HEIGHT;
  const step =
    [10, 15, 30, 60, 120, 300, 600, 1800, 3600, 10800].find(
      (one) => (to - from) / one <= (width - left) / 70,
    ) ?? 21600;
  const parts = regions.map(({ from: start, to: end }) => {
    const a = x(Math.max(start, from));
    // A region of a single point is drawn as a thin line.
    const b = Math.max(a + 2, x(Math.min(end, to)));
    return `${box(a, TOP, b - a, bottom - TOP, '#ff9830', 'opacity="0.05"')}${box(a, bottom, b - a, 3, '#ff9830')}`;
  });
  for (let at = Math.ceil(from / step) * step; at < to; at += step) {
    if (x(at) < left + 25 || x(at) > width - 30) continue;
    parts.push(`<path d="M${x(at).toFixed(1)} ${TOP}V${bottom}" stroke="#2b2f36"/>`);
    const clock = new Date(at * 1_000).toISOString().slice(11, step < 60 ? 19 : 16);
    parts.push(text(x(at), height - 3, clock, 'text-anchor="middle"'));
  }
  return { left, x, bottom, svg: parts.join('') };
}

function niceStep(range: number, count: number): number {
  const rough = range / count;
  const power = 10 ** Math.floor(Math.log10(rough));
  return [1, 2, 5, 10].map((one) => one * power).find((one) => one >= rough)!;
}

/** Each series on top of those before it. */
function stacked(series: readonly Series[]): Series[] {
  const heights = new Map<number, number>();
  return series.map((one) => ({
    ...one,
    points: one.points.map(([at, value]) => {
      const height = (heights.get(at) ?? 0) + (Number.isNaN(value) ? 0 : value);
      heights.set(at, height);
      return [at, height] as const;
    }),
  }));
}

export function lineChart(frame: Frame, step: number): string {
  const { panel } = frame.data;
  const defaults = panel.fieldConfig!.defaults;
  const { custom = {} } = defaults;
  const isStacked = custom.stacking?.mode === 'normal';
  const series = isStacked ? stacked(frame.data.series) : frame.data.series;
  const values = series.flatMap(({ points }) => points.map(([, value]) => value)).filter(Number.isFinite);
  const low = defaults.min ?? Math.min(...values);
  let high = defaults.max ?? Math.max(...values, low, custom.axisSoftMax ?? low);
  // As in Grafana, a graph with only zeros gets an axis up to 100.
  if (high === low) high = low === 0 ? 100 : low + Math.abs(low) / 10;
  const gap = Math.max(niceStep(high - low, 4), defaults.decimals === 0 ? 1 : 0);
  const [floor, ceiling] = [Math.floor(low / gap) * gap, defaults.max ?? Math.ceil(high / gap) * gap];
  const axis = timeAxis(frame);
  const y = (value: number): number =>
    axis.bottom - ((value - floor) / (ceiling - floor)) * (axis.bottom - TOP);
  const parts = [axis.svg];
  for (let value = floor; value <= ceiling + gap / 1e3; value += gap) {
    parts.push(`<path d="M${axis.left} ${y(value).toFixed(1)}H${frame.width - 8}" stroke="#2b2f36"/>`);
    parts.push(
      text(
        axis.left - 6,
        y(value) + 4,
        format(Math.abs(value) < gap / 1e3 ? 0 : value, panel),
        'text-anchor="end"',
      ),
    );
  }
  if (custom.thresholdsStyle?.mode === 'dashed') {
    for (const { value } of defaults.thresholds?.steps ?? []) {
      if (value === null || value > ceiling || value < floor) continue;
      const color = thresholdColor(panel, value);
      parts.push(
        `<path d="M${axis.left} ${y(value).toFixed(1)}H${frame.width - 8}" stroke="${color}" stroke-dasharray="6 5"/>`,
      );
    }
  }
  const stepped = custom.lineInterpolation === 'stepAfter';
  const space = { frame, x: axis.x, y, step, isStacked, stepped };
  // From the top of a stack down, each area covers the lower part of the one before.
  const drawn = series.toReversed().map((one) => line(one, space));
  return `${parts.join('')}<g opacity="${isStacked ? 0.7 : 1}">${drawn.join('')}</g>`;
}

interface LineSpace {
  readonly frame: Frame;
  readonly x: (at: number) => number;
  readonly y: (value: number) => number;
  readonly step: number;
  readonly isStacked: boolean;
  readonly stepped: boolean;
}

function line({ name, points }: Series, { frame, x, y, step, isStacked, stepped }: LineSpace): string {
  const { color, isDashed } = lineStyles(frame.data)[
    frame.data.series.findIndex((one) => one.name === name)
  ]!;
  let path = '';
  let before: number | null = null;
  for (const [at, value] of points) {
    if (!Number.isFinite(value)) {
      before = null;
      continue;
    }
    const joined = before !== null && at - before <= step * 1.5;
    path += joined ? `${stepped ? `H${x(at).toFixed(1)}` : ''}L` : 'M';
    path += `${x(at).toFixed(1)} ${y(value).toFixed(1)}`;
    // A point by itself is a dot.
    if (!joined) path += 'h0.5';
    before = at;
  }
  const bottom = frame.height - AXIS_HEIGHT;
  const [first, last] = [points[0], points.at(-1)];
  const area =
    isStacked && first && last
      ? `<path d="${path.replace(/M/g, (_, at) => (at === 0 ? 'M' : 'L'))}L${x(last[0]).toFixed(1)} ${bottom}L${x(first[0]).toFixed(1)} ${bottom}Z" fill="${color}"/>`
      : '';
  return `${area}<path d="${path}" fill="none" stroke="${color}" stroke-width="1.4" ${isDashed ? 'stroke-dasharray="7 5"' : ''}/>`;
}

export function stateChart(frame: Frame, step: number): string {
  const { panel, series } = frame.data;
  const axis = timeAxis(frame);
  const rowHeight = (axis.bottom - TOP) / Math.max(1, series.length);
  const parts = [axis.svg];
  for (const [row, { name, points }] of series.entries()) {
    const top = TOP + row * rowHeight + rowHeight * 0.1;
    parts.push(text(axis.left - 6, top + rowHeight * 0.4 + 4, name, 'class="row" text-anchor="end"'));
    const runs: { from: number; to: number; value: number }[] = [];
    for (const [at, value] of points) {
      const run = runs.at(-1);
      if (run !== undefined && run.value === value && at <= run.to + step / 2) run.to = at + step;
      else runs.push({ from: at, to: at + step, value });
    }
    for (const { from, to, value } of runs) {
      const { text: word, color } = displayValue(panel, value);
      const [a, b] = [axis.x(Math.max(from, frame.window.from)), axis.x(Math.min(to, frame.window.to))];
      parts.push(box(a, top, b - a, rowHeight * 0.8, color, 'opacity="0.85"'));
      if (b - a > word.length * 7) parts.push(text(a + 5, top + rowHeight * 0.4 + 4, word, 'fill="#111"'));
    }
  }
  return parts.join('');
}

/** Turns Prometheus' cumulative buckets into a heatmap with one row for each bucket. */
export function heatChart(frame: Frame, step: number): string {
  const series = frame.data.series.toSorted((a, b) => bound(a) - bound(b));
  const rows = series.map(({ points }, index) => {
    const below = new Map(series[index - 1]?.points ?? []);
    return points.map(([at, value]) => [at, Math.max(0, value - (below.get(at) ?? 0))] as const);
  });
  const most = Math.max(1, ...rows.flat().map(([, value]) => value));
  const axis = timeAxis(frame);
  const rowHeight = (axis.bottom - TOP) / Math.max(1, rows.length);
  const parts = [axis.svg];
  for (const [index, row] of rows.entries()) {
    const top = axis.bottom - (index + 1) * rowHeight;
    const limit = bound(series[index]!);
    if (rowHeight > 14 || index % 2 === 0)
      parts.push(
        text(
          axis.left - 6,
          top + rowHeight / 2 + 4,
          Number.isFinite(limit) ? format(limit, frame.data.panel) : '∞',
          'text-anchor="end"',
        ),
      );
    for (const [at, value] of row) {
      if (value < 1e-9) continue;
      const width = axis.x(at + step) - axis.x(at);
      const opacity = (0.2 + 0.8 * Math.sqrt(value / most)).toFixed(2);
      parts.push(box(axis.x(at), top + 0.5, width - 0.5, rowHeight - 1, '#ff9830', `opacity="${opacity}"`));
    }
  }
  return parts.join('');
}

const bound = ({ labels }: Series): number =>
  labels.le === '+Inf' ? Number.POSITIVE_INFINITY : Number(labels.le);
