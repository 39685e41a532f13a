// The event list, newest first. It is virtualized: only the visible rows are in the DOM.

import { render } from 'preact';
import { byId, setAttributes } from '../../shared/dom.ts';
import { ago, formatCoarseDuration, formatCount } from '../format.ts';
import type { Frame } from '../frame.ts';
import { isRepeated, type Row } from './event-rows.ts';
import { describeEvent } from './event-text.ts';
import { type Slice, visibleSlice } from './virtual-list.ts';

/** The estimated height of a row that has not been measured. */
const ROW_PIXELS = 32;

const FILTERS: Readonly<Record<string, (row: Row) => boolean>> = {
  Everything: () => true,
  'Leaders, faults, verdicts': ({ event }) => !isRepeated(event),
  'Fenced writes, expired leases': ({ event: { kind } }) =>
    kind === 'append-refused' || kind === 'lease-expired',
};

function formatRowTime({ firstMs, lastMs, times }: Row, nowMs: number): string {
  if (times === 1) return ago(nowMs - lastMs);
  const since = lastMs - firstMs < 2_000 ? '' : ` in ${formatCoarseDuration(lastMs - firstMs)}`;
  return `${formatCount(times)} times${since}, ${ago(nowMs - lastMs)}`;
}

function createFilter(onChange: () => void): () => (row: Row) => boolean {
  const select = byId<HTMLSelectElement>('which');
  const options = Object.keys(FILTERS).map((name) => <option key={name}>{name}</option>);
  render(options, select);
  select.addEventListener('change', onChange);
  return () => FILTERS[select.value]!;
}

const LECTURE_ROWS_MAX = 3;

/** The lecture view shows the verdict separately. */
const isForLecture = ({ event: { kind } }: Row): boolean => kind !== 'verdict' && kind !== 'scenario';

/** The lecture view must fit the window, so it omits the older rows that would not. */
function hideSurplusRows(box: HTMLElement): void {
  const rows = [...box.querySelectorAll('li')];
  // In portrait format the page scrolls anyway.
  const isTooHigh = (): boolean => innerWidth > innerHeight && document.body.offsetHeight > innerHeight + 1;
  for (const row of rows) row.hidden = false;
  for (const row of rows.slice(1).reverse()) row.hidden = isTooHigh();
}

export function createEventList(isLecture: () => boolean): (frame: Frame) => void {
  const box = byId('events');
  const heights = new Map<string, number>();
  let allRows: readonly Row[] = [];
  let rows: readonly Row[] = [];
  let nowMs = 0;
  let wasLecture = false;
  /** The top visible row and its hidden height. The row stays in position when newer rows are inserted. */
  let scrollAnchor: { readonly key: string; readonly hiddenPixels: number } | null = null;

  const resizeObserver = new ResizeObserver((entries) => {
    for (const { target, borderBoxSize } of entries) {
      const height = borderBoxSize[0]?.blockSize ?? 0;
      if (height > 0) heights.set((target as HTMLElement).dataset.key!, height);
    }
  });
  const measure = (row: Element | null): void => void (row && resizeObserver.observe(row));
  const rowHeight = ({ key }: Row): number => heights.get(key) ?? ROW_PIXELS;
  const draw = (scrollTop = box.scrollTop): void => {
    const slice = visibleSlice(rows.map(rowHeight), scrollTop, box.clientHeight);
    render(
      <>
        <div style={{ height: `${slice.above}px` }} />
        <ol id="event-list" aria-labelledby="history-title">
          {rows.slice(slice.from, slice.to).map((row) => (
            <li key={row.key} data-key={row.key} class={row.event.kind} ref={measure}>
              <span>{describeEvent(row.event)}</span>
              <time>{formatRowTime(row, nowMs)}</time>
            </li>
          ))}
        </ol>
        <div style={{ height: `${slice.below}px` }} />
      </>,
      box,
    );
    if (wasLecture) hideSurplusRows(box);
  };
  const saveScrollAnchor = (): void => {
    const { top, hidden }: Slice = visibleSlice(rows.map(rowHeight), box.scrollTop, 0);
    scrollAnchor = box.scrollTop === 0 ? null : { key: rows[top]?.key ?? '', hiddenPixels: hidden };
  };
  box.addEventListener('scroll', () => {
    saveScrollAnchor();
    draw();
  });
  const selection = createFilter(() => {
    rows = allRows.filter(selection());
    box.scrollTop = 0;
    draw();
  });
  return ({ history, nowMs: at }) => {
    nowMs = at;
    if (isLecture() !== wasLecture) {
      box.scrollTop = 0;
      scrollAnchor = null;
      render(null, box);
    }
    if (history.events.rows !== allRows || isLecture() !== wasLecture) {
      allRows = history.events.rows;
      wasLecture = isLecture();
      rows = wasLecture
        ? allRows.filter(isForLecture).slice(0, LECTURE_ROWS_MAX)
        : allRows.filter(selection());
      for (const key of heights.keys()) if (heights.size > 2 * allRows.length + 100) heights.delete(key);
      byId('no-events').hidden = (wasLecture ? rows : allRows).length > 0;
      const anchorIndex = rows.findIndex(({ key }) => key === scrollAnchor?.key);
      if (scrollAnchor !== null && anchorIndex !== -1) {
        const before = rows.slice(0, anchorIndex).reduce((sum, row) => sum + rowHeight(row), 0);
        draw(before + scrollAnchor.hiddenPixels);
        box.scrollTop = before + scrollAnchor.hiddenPixels;
      }
    }
    setAttributes(box, { tabindex: box.scrollHeight > box.clientHeight ? 0 : null });
    draw();
  };
}
