// A line chart of one series that ends at the present.

import { useEffect, useRef } from 'preact/hooks';
import uPlot from 'uplot';
import { roundStep } from './scale.ts';

/** Seconds from now, and the value; null if it is unknown. */
export type Point = readonly [number, number | null];

interface Plot {
  show(points: readonly Point[], seconds: number): void;
  destroy(): void;
}

const colour = (name: string) => (): string => getComputedStyle(document.body).getPropertyValue(name).trim();

const describeAgo = (seconds: number): string =>
  seconds < 120 ? `${seconds} s ago` : `${seconds / 60} min ago`;

/** The stylesheet sets the host's height. `gutter` is the width of the value axis. */
function createPlot(host: HTMLElement, gutter: number): Plot {
  let seconds = 120;
  const size = () => ({ width: Math.max(200, host.clientWidth), height: Math.max(80, host.clientHeight) });
  const axis = {
    stroke: colour('--soft'),
    font: '11px system-ui, sans-serif',
    grid: { stroke: colour('--line'), width: 1 },
    ticks: { show: false },
  };
  const plot = new uPlot(
    {
      ...size(),
      padding: [8, 0, 0, 0],
      legend: { show: false },
      cursor: { show: false },
      scales: {
        x: { time: false, range: () => [-seconds, 0] },
        y: { range: (_, __, highest) => [0, 2 * roundStep(Math.max(5, (highest ?? 0) / 2))] },
      },
      axes: [
        {
          ...axis,
          size: 24,
          splits: () => [-(seconds * 2) / 3, -seconds / 3],
          values: (_, splits) => splits.map((at) => describeAgo(-at)),
        },
        { ...axis, size: gutter, splits: (_, __, ___, highest) => [0, highest / 2, highest] },
      ],
      series: [
        {},
        { stroke: colour('--leaf'), fill: colour('--leaf-pale'), width: 1.5, points: { show: false } },
      ],
    },
    [[], []],
    host,
  );
  const observer = new ResizeObserver(() => plot.setSize(size()));
  observer.observe(host);
  const scheme = matchMedia('(prefers-color-scheme: dark)');
  const redraw = (): void => plot.redraw();
  scheme.addEventListener('change', redraw);
  return {
    show(points, shownSeconds) {
      seconds = shownSeconds;
      // uPlot hangs on a single data point, so add a null point to the left of the visible range.
      plot.setData([
        [-2 * seconds, ...points.map(([at]) => at)],
        [null, ...points.map(([, value]) => value)],
      ]);
    },
    destroy() {
      observer.disconnect();
      scheme.removeEventListener('change', redraw);
      plot.destroy();
    },
  };
}

export function LineChart(props: Readonly<{ points: readonly Point[]; seconds: number; gutter: number }>) {
  const { points, seconds, gutter } = props;
  const host = useRef<HTMLDivElement>(null);
  const plot = useRef<Plot | null>(null);
  useEffect(() => {
    plot.current = createPlot(host.current!, gutter);
    return plot.current.destroy;
  }, []);
  useEffect(() => plot.current?.show(points, seconds), [points]);
  return <div class="plot" ref={host} aria-hidden="true" />;
}
