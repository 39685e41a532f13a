// Charts of the last 15 minutes, from the agent's own history.

import { useEffect, useRef } from 'preact/hooks';
import type { TrendSample } from '../../../../agent/console/api.ts';
import { formatCount, formatDuration, formatSpan } from '../../format.ts';
import { leaderPeriods } from '../../history.ts';
import { createPlot, type Plot, type Point } from '../../panels/plot.ts';
import { readAgent } from '../session.ts';
import { usePolled } from '../state.ts';
import { Card } from '../widgets.tsx';

const POLL_MS = 3_000;
const SHOWN_SECONDS = 15 * 60;
const CHANGES_SHOWN = 3;

function Chart({
  title,
  now,
  points,
}: {
  readonly title: string;
  readonly now: string;
  readonly points: readonly Point[];
}) {
  const host = useRef<HTMLDivElement>(null);
  const plot = useRef<Plot | null>(null);
  useEffect(() => {
    plot.current = createPlot(host.current!, 44);
    return plot.current.destroy;
  }, []);
  useEffect(() => plot.current?.show(points, SHOWN_SECONDS), [points]);
  return (
    <Card title={title} actions={<span class="soft">{now}</span>}>
      <div class="plot" ref={host} aria-hidden="true" />
    </Card>
  );
}

function Leaders({ samples, nowMs }: { readonly samples: readonly TrendSample[]; readonly nowMs: number }) {
  const periods = leaderPeriods(
    samples.map(({ clockMs, leader }) => ({ atMs: clockMs, leader })),
    nowMs,
  );
  const width = (ms: number): string => `${ms / (SHOWN_SECONDS * 10)}%`;
  return (
    <Card
      title="Leader changes"
      actions={<span class="soft">{Math.max(0, periods.length - 1)} in 15 min</span>}
    >
      <ul class="track leaders" aria-hidden="true">
        {periods.map(({ leader, fromMs, toMs }) => (
          <li key={fromMs} title={leader} style={{ right: width(nowMs - toMs), width: width(toMs - fromMs) }}>
            {toMs - fromMs > 80_000 && leader}
          </li>
        ))}
      </ul>
      <ol class="periods">
        {periods
          .toReversed()
          .slice(0, CHANGES_SHOWN)
          .map(({ leader, fromMs, toMs }) => (
            <li key={fromMs}>
              <span>
                <strong>{leader}</strong> {toMs === nowMs ? 'is' : 'was'} leader
              </span>
              <small>
                {toMs === nowMs
                  ? `for ${fromMs === samples[0]?.clockMs ? 'at least ' : ''}${formatSpan(toMs - fromMs)}`
                  : `until ${formatSpan(nowMs - toMs)} ago`}
              </small>
            </li>
          ))}
      </ol>
    </Card>
  );
}

export function Charts() {
  const { value } = usePolled('history', POLL_MS, (signal) =>
    readAgent<{ samples: readonly TrendSample[] }>('history', {}, signal),
  );
  const samples = value?.samples ?? [];
  const { clockMs: nowMs = 0, committedPerSecond = null, requestMs = null } = samples.at(-1) ?? {};
  const pointsOf = (field: 'committedPerSecond' | 'requestMs'): Point[] =>
    samples.map((sample) => [(sample.clockMs - nowMs) / 1_000, sample[field]]);
  return (
    <div class="charts">
      <Chart
        title="Throughput, entries/s"
        now={committedPerSecond === null ? '' : formatCount(Math.round(committedPerSecond))}
        points={pointsOf('committedPerSecond')}
      />
      <Chart
        title="Mean latency, ms"
        now={requestMs === null ? 'no requests' : formatDuration(requestMs)}
        points={pointsOf('requestMs')}
      />
      <Leaders samples={samples} nowMs={nowMs} />
    </div>
  );
}
