// The timeline: up to two minutes of commit rate, with lanes for leaders, active faults and fenced writes on the same
// time axis.

import { byId, html, keyedList, setAttributes, setText } from '../../shared/dom.ts';
import type { Frame } from '../frame.ts';
import { leaderPeriods } from '../history.ts';
import { assignRows, type Bar, windowFor } from './lanes.ts';
import { createPlot } from './plot.ts';

/** The margin to the left of the plot and lanes. Must match style/base.css. */
const GUTTER = 72;

const ROW_HEIGHT = 24;
const ROWS_MAX = 8;
/** A bar shows its label only if this many characters fit. */
const LABEL_CHARACTERS_MIN = 6;
const LETTER_WIDTH = 8;
const BAR_PADDING = 12;

/** The visible period: from `shownMs` ago until now. */
interface Window {
  readonly nowMs: number;
  readonly shownMs: number;
}

interface Lane {
  readonly element: HTMLElement;
  show(bars: readonly Bar[], window: Window): void;
}

function createLane(title: string, name: string): Lane {
  const track = html('ul', { class: 'track', 'aria-label': title });
  let shownWindow: Window = { nowMs: 0, shownMs: 1 };
  let width = 0;
  const position = (atMs: number): number =>
    Math.max(0, Math.min(1, 1 + (atMs - shownWindow.nowMs) / shownWindow.shownMs));
  const show = keyedList<{ bar: Bar; row: number }, HTMLLIElement>(
    track,
    ({ bar }) => bar.key,
    () => html('li'),
    (element, { bar, row }) => {
      const [left, right] = [position(bar.fromMs), position(bar.toMs)];
      element.style.left = `${(left * 100).toFixed(2)}%`;
      element.style.width = `${((right - left) * 100).toFixed(2)}%`;
      element.style.top = `${row * ROW_HEIGHT}px`;
      const labelWidthMin = Math.min(bar.text.length, LABEL_CHARACTERS_MIN) * LETTER_WIDTH + BAR_PADDING;
      setText(element, (right - left) * width < labelWidthMin ? '' : bar.text);
      setAttributes(element, { title: bar.text });
    },
  );
  return {
    element: html('div', { class: `lane ${name}` }, html('span', { 'aria-hidden': 'true' }, title), track),
    show(bars, window) {
      shownWindow = window;
      width = track.clientWidth;
      const placedBars = assignRows(
        bars.filter(({ toMs }) => toMs > window.nowMs - window.shownMs),
        ROWS_MAX,
      );
      track.style.height = `${ROW_HEIGHT * Math.max(1, ...placedBars.map(({ row }) => row + 1))}px`;
      show(placedBars);
    },
  };
}

export function createTimeline(): (frame: Frame) => void {
  const host = byId('timeline');
  const plotHost = html('div', { class: 'plot', 'aria-hidden': 'true' });
  const leaders = createLane('Leader', 'leaders');
  const faults = createLane('Faults', 'faults');
  const refusals = createLane('Fenced', 'refusals');
  host.append(plotHost, leaders.element, faults.element, refusals.element);
  const plot = createPlot(plotHost, GUTTER);
  return (frame) => {
    const { history, nowMs } = frame;
    const window = { nowMs, shownMs: windowFor(nowMs - (history.samples[0]?.atMs ?? nowMs)) };
    const samples = history.samples.filter(({ atMs }) => atMs > nowMs - window.shownMs - 2_000);
    plot.show(
      samples.map(({ atMs, committedPerSecond }) => [(atMs - nowMs) / 1_000, committedPerSecond]),
      window.shownMs / 1_000,
    );
    leaders.show(
      leaderPeriods(history.changes, nowMs).map(({ leader, fromMs, toMs }) => ({
        key: `${leader} ${fromMs}`,
        text: leader,
        fromMs,
        toMs,
      })),
      window,
    );
    faults.show(
      history.faults.map(({ id, text, fromMs, toMs }) => ({ key: id, text, fromMs, toMs: toMs ?? nowMs })),
      window,
    );
    refusals.show(
      history.refusals.map(({ fromMs, toMs }) => ({
        key: String(fromMs),
        text: 'Stale writes rejected',
        fromMs,
        toMs,
      })),
      window,
    );
  };
}
