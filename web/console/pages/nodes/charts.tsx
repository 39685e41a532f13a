// Charts of the last 15 minutes, from the agent's own history.

import type { TrendSample } from '../../../../agent/console-api.ts';
import { formatCoarseDuration, formatCount, formatDuration, formatSpan } from '../../format.ts';
import { leaderPeriods } from '../../history.ts';
import { LineChart, type Point } from '../../panels/plot.tsx';
import { useIsOutdated, usePolled } from '../dated.tsx';
import { readAgent } from '../session.ts';
import { Card } from '../widgets.tsx';

const POLL_INTERVAL_MS = 3_000;
/** The charts use the shortest period that covers the agent's history, so that they are legible soon after its start. */
const PERIODS_SECONDS = [60, 180, 360, 900];
const CHANGES_SHOWN = 3;

function Chart({
  title,
  now,
  points,
  seconds,
}: {
  readonly title: string;
  readonly now: string;
  readonly points: readonly Point[];
  readonly seconds: number;
}) {
  return (
    <Card title={title} actions={<span class="soft">{!useIsOutdated() && now}</span>}>
      <LineChart points={points} seconds={seconds} gutter={44} />
    </Card>
  );
}

function Leaders({
  samples,
  nowMs,
  seconds,
}: {
  readonly samples: readonly TrendSample[];
  readonly nowMs: number;
  readonly seconds: number;
}) {
  const periods = leaderPeriods(
    samples.map(({ clockMs, leader }) => ({ atMs: clockMs, leader })),
    nowMs,
  );
  const isOutdated = useIsOutdated();
  const seenMs = nowMs - (samples[0]?.clockMs ?? nowMs);
  const width = (ms: number): string => `${ms / (seconds * 10)}%`;
  return (
    <Card
      title="Leader changes"
      actions={
        <span class="soft">
          {seenMs > 0 &&
            !isOutdated &&
            `${Math.max(0, periods.length - 1)} in ${formatCoarseDuration(seenMs)}`}
        </span>
      }
    >
      <ul class="track leaders" aria-hidden="true">
        {periods.map(({ leader, fromMs, toMs }) => (
          <li key={fromMs} title={leader} style={{ right: width(nowMs - toMs), width: width(toMs - fromMs) }}>
            {toMs - fromMs > seconds * 45 * leader.length && leader}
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
                <strong>{leader}</strong> {toMs === nowMs && !isOutdated ? 'is' : 'was'} leader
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
  const { value } = usePolled('history', POLL_INTERVAL_MS, (signal) =>
    readAgent<{ samples: readonly TrendSample[] }>('history', {}, signal),
  );
  const samples = value?.samples ?? [];
  const { clockMs: nowMs = 0, committedPerSecond = null, requestMs = null } = samples.at(-1) ?? {};
  const historyMs = nowMs - (samples[0]?.clockMs ?? nowMs);
  const seconds = PERIODS_SECONDS.find((period) => historyMs <= period * 1_000) ?? PERIODS_SECONDS.at(-1)!;
  const pointsOf = (field: 'committedPerSecond' | 'requestMs'): Point[] =>
    samples.map((sample) => [(sample.clockMs - nowMs) / 1_000, sample[field]]);
  return (
    <div class="charts">
      <Chart
        title="Throughput, entries/s"
        now={committedPerSecond === null ? '' : formatCount(Math.round(committedPerSecond))}
        points={pointsOf('committedPerSecond')}
        seconds={seconds}
      />
      <Chart
        title="Mean latency, ms"
        now={samples.length === 0 ? '' : requestMs === null ? 'no requests' : formatDuration(requestMs)}
        points={pointsOf('requestMs')}
        seconds={seconds}
      />
      <Leaders samples={samples} nowMs={nowMs} seconds={seconds} />
    </div>
  );
}
