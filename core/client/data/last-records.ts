/** Finds where the last records of a log, of a period or of several logs begin. */

import type { Reader } from '../request/reader.ts';
import { LogPages, type PageOptions, type Selection } from './log-pages.ts';
import { cursorAt } from './log-record.ts';
import { mergeByTime, type Page } from './merged-logs.ts';
import { ReversePages } from './reverse-pages.ts';

type Options = Pick<PageOptions, 'stale' | 'signal'>;

/** Returns a reader for each log. Together they begin with the last `last` records. */
export async function openAtLast(
  reader: Reader,
  logs: readonly string[],
  last: number,
  selection: Selection,
  options: Options,
): Promise<LogPages[]> {
  const ends = await Promise.all(logs.map((log) => LogPages.endOf(reader, log, options)));
  const starts = new Map(logs.map((log, at) => [log, ends[at]?.offset ?? 0]));
  const cursorIn = (log: string, at: number): string =>
    cursorAt(starts.get(log) ?? 0, ends[at]?.identity ?? '');
  if (last === 0 || (logs.length === 1 && selection.period === null)) {
    for (const [log, end] of starts) starts.set(log, Math.max(0, end - last));
  } else {
    // The forward read reports the gaps. It begins at the oldest record if there are too few, and meets them all.
    const searching = { ...selection, onGap: async () => {} };
    const pages = logs.map((log, at) =>
      pagesOf(new ReversePages(reader, log, cursorIn(log, at), searching), last, options),
    );
    let count = 0;
    for await (const { records } of mergeByTime(pages, true)) {
      for (const { log, offset } of records.slice(0, last - count)) starts.set(log, offset);
      count += records.length;
      if (count >= last) break;
    }
    if (count < last) starts.clear();
  }
  return logs.map((log, at) => LogPages.atOrAfter(reader, log, cursorIn(log, at), selection));
}

async function* pagesOf(pages: ReversePages, last: number, options: Options): AsyncGenerator<Page> {
  for (let limit = last; limit > 0 && !pages.isAtEnd;) {
    const records = await pages.page({ ...options, limit });
    limit -= records.length;
    yield { records, isLast: false };
  }
}
