/**
 * A small index over the times of each log's records, so that a read by time need not scan the log. The times
 * themselves are in the record files.
 *
 * A record's time is the wall clock of the leader that appended it. Clocks can be wrong, so times may decrease. A log is
 * therefore divided into spans, and a new span begins wherever the time decreases. A reader skips the spans whose times
 * are out of its range, and bisects the others. Beyond TIME_SPANS_MAX, two neighbours are merged into an unsorted span,
 * whose times a reader has to scan.
 *
 * Invariants:
 * - A span ends where the next one begins, and the last one at the log's end. The last span is sorted.
 * - The records before the first span have no time. All later ones have one.
 * - A span's bounds hold for all its records, and may include trimmed ones.
 */

import { TIME_SPANS_MAX } from '../base/limits.ts';
import type { RecordTimesImage, TimeSpan } from './image.ts';

type OpenSpan = { -readonly [K in keyof TimeSpan]: TimeSpan[K] };

export class RecordTimes {
  readonly #byLog = new Map<string, OpenSpan[]>();

  /** The log's spans in the order of their offsets; none if no record has a time. */
  spans(log: string): TimeSpan[] {
    return this.#byLog.get(log)?.map((span) => ({ ...span })) ?? [];
  }

  /** The offset at which the first span begins. That record may be trimmed. */
  firstOffset(log: string): number | undefined {
    return this.#byLog.get(log)?.[0]?.from;
  }

  /** The time of the last record that was appended, if it has one. */
  lastMs(log: string): number | undefined {
    return this.#byLog.get(log)?.at(-1)?.maxMs;
  }

  recordAppend(log: string, offset: number, timeMs: number): void {
    const spans = this.#byLog.get(log) ?? [];
    const last = spans.at(-1);
    if (last !== undefined && timeMs >= last.maxMs) {
      last.maxMs = timeMs;
      return;
    }
    this.#byLog.set(log, spans);
    spans.push({ from: offset, minMs: timeMs, maxMs: timeMs, isSorted: true });
    if (spans.length > TIME_SPANS_MAX) mergeCheapest(spans);
  }

  /** Drops the spans that end at or below `before`, except the last. */
  trim(log: string, before: number): void {
    const spans = this.#byLog.get(log) ?? [];
    while (spans.length > 1 && (spans[1] as TimeSpan).from <= before) spans.shift();
  }

  delete(log: string): void {
    this.#byLog.delete(log);
  }

  image(): RecordTimesImage[] {
    return [...this.#byLog.keys()].sort().map((log) => ({ log, spans: this.spans(log) }));
  }

  load(images: readonly RecordTimesImage[]): void {
    for (const { log, spans } of images)
      this.#byLog.set(
        log,
        spans.map((span) => ({ ...span })),
      );
  }
}

/**
 * Merges the two neighbours that will cost readers the least: the number of records to scan, times the length of the
 * period whose reads must scan them. So a span with a time far in the future or the past is merged last.
 */
function mergeCheapest(spans: OpenSpan[]): void {
  let best: { readonly at: number; readonly merged: TimeSpan; readonly cost: bigint } | null = null;
  for (let at = 0; at + 2 < spans.length; at++) {
    const [left, right, next] = spans.slice(at, at + 3) as [TimeSpan, TimeSpan, TimeSpan];
    const [minMs, maxMs] = [Math.min(left.minMs, right.minMs), Math.max(left.maxMs, right.maxMs)];
    const cost = BigInt(next.from - left.from) * BigInt(maxMs - minMs);
    if (best === null || cost < best.cost)
      best = { at, merged: { from: left.from, minMs, maxMs, isSorted: false }, cost };
  }
  if (best !== null) spans.splice(best.at, 2, best.merged);
}
