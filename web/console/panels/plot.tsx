// What the console's plots share, and a line chart of one series that ends at the present.

import { useEffect, useRef } from 'preact/hooks';
import uPlot from 'uplot';
import { VIEW_GAP_MS } from '../history.ts';
import { roundStep } from './scale.ts';

/** Seconds from now, and the value; null if it is unknown. */
export type Point = readonly [number, number | null];

export const colour = (name: string) => (): string =>
  getComputedStyle(document.body).getPropertyValue(name).trim();

export const axisStyle = {
  stroke: colour('--soft'),
  font: '11px system-ui, sans-serif',
  grid: { stroke: colour('--line'), width: 1 },
  ticks: { show: false },
};

/** Draws a plot into `host`, whose size the stylesheet sets. Only the options of the first render count. */
export function usePlot(options: Omit<uPlot.Options, 'width' | 'height'>) {
  const host = useRef<HTMLDivElement>(null);
  const plot = useRef<uPlot | null>(null);
  useEffect(() => {
    const element = host.current!;
    const size = () => ({
      width: Math.max(200, element.clientWidth),
      height: Math.max(80, element.clientHeight),
    });
    const created = new uPlot({ ...options, ...size() }, [[], []], element);
    plot.current = created;
    const observer = new ResizeObserver(() => created.setSize(size()));
    observer.observe(element);
    const scheme = matchMedia('(prefers-color-scheme: dark)');
    const redraw = (): void => created.redraw();
    scheme.addEventListener('change', redraw);
    return () => {
      observer.disconnect();
      scheme.removeEventListener('change', redraw);
      created.destroy();
    };
  }, []);
  return { host, plot };
}

const describeAgo = (seconds: number): string =>
  seconds < 120 ? `${seconds} s ago` : `${seconds / 60} min ago`;

/** Interrupts the line where the agent was away, because the value may have been anything meanwhile. */
const withGaps = (points: readonly Point[]): Point[] =>
  points.flatMap((point, at): Point[] => {
    const [previous] = points[at - 1] ?? point;
    return point[0] - previous > VIEW_GAP_MS / 1_000 ? [[previous + 1, null], point] : [point];
  });

/** `gutter` is the width of the value axis. */
export function LineChart(props: Readonly<{ points: readonly Point[]; seconds: number; gutter: number }>) {
  const { points, seconds, gutter } = props;
  const shown = useRef(seconds);
  shown.current = seconds;
  const { host, plot } = usePlot({
    padding: [8, 0, 0, 0],
    legend: { show: false },
    cursor: { show: false },
    scales: {
      x: { time: false, range: () => [-shown.current, 0] },
      y: { range: (_, __, highest) => [0, 2 * roundStep(Math.max(5, (highest ?? 0) / 2))] },
    },
    axes: [
      {
        ...axisStyle,
        size: 24,
        splits: () => [-(shown.current * 2) / 3, -shown.current / 3],
        values: (_, splits) => splits.map((at) => describeAgo(-at)),
      },
      { ...axisStyle, size: gutter, splits: (_, __, ___, highest) => [0, highest / 2, highest] },
    ],
    series: [
      {},
      { stroke: colour('--leaf'), fill: colour('--leaf-pale'), width: 1.5, points: { show: false } },
    ],
  });
  useEffect(() => {
    // uPlot hangs on a single data point, so add a null point to the left of the visible range.
    const drawn: Point[] = [[-2 * seconds, null], ...withGaps(points)];
    plot.current?.setData([drawn.map(([at]) => at), drawn.map(([, value]) => value)]);
  }, [points]);
  return <div class="plot" ref={host} aria-hidden="true" />;
}
