// The timeline: up to two minutes of commit rate, with lanes for leaders, active faults and fenced writes on the same
// time axis.

import { render } from 'preact';
import { useRef } from 'preact/hooks';
import { byId } from '../../shared/dom.ts';
import { toPercent } from '../format.ts';
import { type History, leaderPeriods } from '../history.ts';
import { assignRows, type Bar, windowFor } from './lanes.ts';
import { LineChart, type Point } from './plot.tsx';

/** The margin to the left of the plot and lanes. Must match style/base.css. */
const GUTTER = 72;

const ROW_HEIGHT = 24;
const ROWS_MAX = 8;
/** A generous average, because a bar shows a text only if all of it fits. */
const LETTER_WIDTH = 8;
const BAR_PADDING = 12;

interface LaneProps {
  readonly title: string;
  readonly name: string;
  readonly bars: readonly Bar[];
  /** The visible period: from `shownMs` ago until now. */
  readonly nowMs: number;
  readonly shownMs: number;
}

function Lane({ title, name, bars, nowMs, shownMs }: LaneProps) {
  const track = useRef<HTMLUListElement>(null);
  const width = track.current?.clientWidth ?? byId('timeline').clientWidth - GUTTER;
  const position = (atMs: number): number => Math.max(0, Math.min(1, 1 + (atMs - nowMs) / shownMs));
  const visibleBars = bars.filter(({ toMs }) => toMs > nowMs - shownMs);
  const placedBars = assignRows(visibleBars, ROWS_MAX);
  const height = `${ROW_HEIGHT * Math.max(1, ...placedBars.map(({ row }) => row + 1))}px`;
  return (
    <div class={`lane ${name}`}>
      <span aria-hidden="true">{title}</span>
      <ul class="track" aria-label={title} ref={track} style={{ height }}>
        {placedBars.map(({ bar, row }) => {
          const [left, right] = [position(bar.fromMs), position(bar.toMs)];
          const style = {
            left: toPercent(left),
            width: toPercent(right - left),
            top: `${row * ROW_HEIGHT}px`,
          };
          const fits = (text = ''): boolean =>
            text.length * LETTER_WIDTH + BAR_PADDING <= (right - left) * width;
          return (
            <li key={bar.key} title={bar.text} aria-label={bar.text} style={style}>
              {[bar.text, bar.shortText].find(fits)}
            </li>
          );
        })}
      </ul>
    </div>
  );
}

export function drawTimeline(history: History, nowMs: number): void {
  const shownMs = windowFor(nowMs - (history.samples[0]?.atMs ?? nowMs));
  const points = history.samples
    .filter(({ atMs }) => atMs > nowMs - shownMs - 2_000)
    .map(({ atMs, committedPerSecond }): Point => [(atMs - nowMs) / 1_000, committedPerSecond]);
  const leaders = leaderPeriods(history.changes, nowMs).map((period) => ({
    ...period,
    key: `${period.leader} ${period.fromMs}`,
    text: period.leader,
  }));
  const faults = history.faults.map((fault) => ({ ...fault, key: fault.id, toMs: fault.toMs ?? nowMs }));
  const refusals = history.refusals.map((span) => ({
    ...span,
    key: String(span.fromMs),
    text: 'Stale writes rejected',
  }));
  render(
    <>
      <LineChart points={points} seconds={shownMs / 1_000} gutter={GUTTER} />
      <Lane title="Leader" name="leaders" bars={leaders} nowMs={nowMs} shownMs={shownMs} />
      <Lane title="Faults" name="faults" bars={faults} nowMs={nowMs} shownMs={shownMs} />
      <Lane title="Fenced" name="refusals" bars={refusals} nowMs={nowMs} shownMs={shownMs} />
    </>,
    byId('timeline'),
  );
}
