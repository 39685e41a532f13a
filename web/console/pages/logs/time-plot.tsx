// Draws one series over the time of day. Dragging across it selects a period.

import { useEffect, useRef } from 'preact/hooks';
import type uPlot from 'uplot';
import { axisStyle, colour, usePlot } from '../../panels/plot.tsx';
import { formatTime } from './period.ts';
import type { Series } from './series.ts';

const DAY_MS = 86_400_000;
const DOT_PIXELS = 6;
const AXIS_LETTER_WIDTH = 7;

const VALUE_FORMAT = new Intl.NumberFormat('en', { maximumSignificantDigits: 12 });
const DAY_FORMAT = new Intl.DateTimeFormat('en', { month: 'short', day: 'numeric' });
const MONTH_FORMAT = new Intl.DateTimeFormat('en', { month: 'short', year: 'numeric' });

/** Writes very large and very small numbers with an exponent, so that the axis stays narrow. */
export function formatValue(value: number): string {
  const isExtreme = value !== 0 && (Math.abs(value) >= 1e12 || Math.abs(value) < 1e-6);
  return isExtreme ? Number(value.toPrecision(12)).toExponential() : VALUE_FORMAT.format(value);
}

function formatTick(atMs: number, stepMs: number): string {
  const timeOfDay = formatTime(atMs).slice(-8);
  if (stepMs >= 28 * DAY_MS) return MONTH_FORMAT.format(atMs);
  if (stepMs >= DAY_MS || timeOfDay === '00:00:00') return DAY_FORMAT.format(atMs);
  return stepMs < 60_000 ? timeOfDay : timeOfDay.slice(0, 5);
}

/** uPlot's own line is clipped at each gap by whole pixels, which erases a narrower run of readings, and its spike. */
function linePath(plot: uPlot): uPlot.Series.Paths {
  const [timesMs, values = []] = plot.data;
  const stroke = new Path2D();
  for (const [at, value] of [...values].entries()) {
    if (value == null) continue;
    const [x, y] = [plot.valToPos(timesMs[at]!, 'x', true), plot.valToPos(value, 'y', true)];
    if (values[at - 1] == null) stroke.moveTo(x, y);
    else stroke.lineTo(x, y);
  }
  return { stroke };
}

/** A few readings between two gaps have too short a line to be seen, so they get a dot. */
function lonePoints(plot: uPlot): number[] {
  const [timesMs, values = []] = plot.data;
  const breaks = [...values].flatMap((value, at) => (value === null ? at : []));
  const pixelOf = (at: number): number => plot.valToPos(timesMs[at]!, 'x');
  return breaks.slice(1).flatMap((end, at) => {
    const start = breaks[at]! + 1;
    return start < end && pixelOf(end - 1) - pixelOf(start) < DOT_PIXELS / 2 ? start : [];
  });
}

interface TimePlotProps {
  readonly points: ReturnType<Series['points']>;
  readonly range: readonly [fromMs: number, toMs: number];
  readonly onSelect: (fromMs: number, toMs: number) => void;
}

export function TimePlot(props: TimePlotProps) {
  const latest = useRef(props);
  latest.current = props;
  const onSelect = (plot: uPlot): void => {
    const { left, width } = plot.select;
    if (width === 0) return;
    plot.setSelect({ left: 0, top: 0, width: 0, height: 0 }, false);
    const [fromMs, toMs] = [plot.posToVal(left, 'x'), plot.posToVal(left + width, 'x')];
    latest.current.onSelect(Math.floor(fromMs / 1_000) * 1_000, Math.ceil(toMs / 1_000) * 1_000);
  };
  const { host, plot } = usePlot({
    ms: 1,
    padding: [8, 30, 0, 0],
    cursor: { y: false, drag: { setScale: false, dist: 8 } },
    hooks: { setSelect: [onSelect] },
    scales: { x: { range: () => [...latest.current.range] } },
    axes: [
      {
        ...axisStyle,
        size: 28,
        space: 70,
        // Ticks closer than a second would have the same label.
        values: (_, ticks, __, ___, stepMs) =>
          ticks.map((atMs) => (atMs % 1_000 ? '' : formatTick(atMs, stepMs))),
      },
      {
        ...axisStyle,
        values: (_, ticks) => ticks.map(formatValue),
        size: (_, labels) =>
          14 + AXIS_LETTER_WIDTH * Math.max(2, ...(labels ?? []).map(({ length }) => length)),
      },
    ],
    series: [
      { label: 'Time', value: (_, atMs) => (atMs === null ? '–' : formatTime(atMs)) },
      {
        label: 'Value',
        value: (_, value) => (value === null ? '–' : formatValue(value)),
        stroke: colour('--leaf'),
        width: 1.5,
        paths: linePath,
        points: { show: false, filter: lonePoints, fill: colour('--leaf'), size: DOT_PIXELS },
      },
    ],
  });
  useEffect(() => {
    const {
      points: [timesMs, values],
      range: [fromMs, toMs],
    } = props;
    // uPlot hangs on a single data point, and draws no axes without any.
    plot.current?.setData([
      [Math.min(fromMs, timesMs[0] ?? fromMs) - 1, ...timesMs, toMs + 1],
      [null, ...values, null],
    ]);
  });
  return <div class="plot time-plot" ref={host} aria-hidden="true" />;
}
