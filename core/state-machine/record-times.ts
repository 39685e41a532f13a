/**
 * An index over the times of each log's records, so that a read by time need not scan the log. The times themselves are
 * in the record files.
 *
 * Times may decrease, so a log is divided into spans. A reader skips the spans whose times are out of its range, bisects
 * the sorted ones, and scans the others. A log is divided by one of two rules:
 *
 * - While all times are the leader's, they decrease only if a clock is wrong. A new span begins at each decrease, and
 *   beyond TIME_SPANS_MAX two neighbours are merged. Cluster version 6 has only this rule.
 * - From its first record with a writer's time on, they may decrease at every record. A span then ends at a decrease, but
 *   not before it has TIME_BLOCK_RECORDS records, and notes the holes in its times. So a span with readings of today and
 *   others of last year is skipped by a read of last month. All logs share TIME_BLOCKS_MAX further spans.
 *
 * Invariants:
 * - A span ends where the next one begins, and the last one at the log's end. Only the last one changes.
 * - Under the first rule, the last span is sorted.
 * - The records before the first span have no time. All later ones have one.
 * - A span's bounds and holes hold for all its records, and may include trimmed ones.
 */

import { TIME_BLOCK_RECORDS, TIME_BLOCKS_MAX, TIME_HOLES_MAX, TIME_SPANS_MAX } from '../base/limits.ts';
import type { RecordTimesImage, TimeSpan, WritersTimes } from './image.ts';

type OpenSpan = { -readonly [K in keyof TimeSpan]: TimeSpan[K] } & { holes?: number[] };

interface LogTimes {
  readonly closed: TimeSpan[];
  open: OpenSpan;
  writers?: { -readonly [K in keyof WritersTimes]: WritersTimes[K] };
}

const copyOf = ({ holes, ...span }: TimeSpan): OpenSpan => (holes ? { ...span, holes: [...holes] } : span);

const spanOf = (from: number, timeMs: number): OpenSpan => ({
  from,
  minMs: timeMs,
  maxMs: timeMs,
  isSorted: true,
});

export class RecordTimes {
  readonly #byLog = new Map<string, LogTimes>();

  /** The log's spans in the order of their offsets; none if no record has a time. */
  spans(log: string): TimeSpan[] {
    const times = this.#byLog.get(log);
    return times === undefined ? [] : times.closed.concat(copyOf(times.open));
  }

  /** The offset at which the first span begins. That record may be trimmed. */
  firstOffset(log: string): number | undefined {
    const times = this.#byLog.get(log);
    return (times?.closed[0] ?? times?.open)?.from;
  }

  /** The time of the last record that was appended, if it has one. */
  lastMs(log: string): number | undefined {
    const times = this.#byLog.get(log);
    return times?.writers?.lastMs ?? times?.open.maxMs;
  }

  /** Defined once the log has had a writer's time: the latest time that a record before the first span may have. */
  earlierMs(log: string): number | undefined {
    return this.#byLog.get(log)?.writers?.earlierMs;
  }

  /** `arrivalMs` is the leader's clock, and is given only if the time is a writer's. */
  recordAppend(log: string, offset: number, timeMs: number, arrivalMs?: number): void {
    let times = this.#byLog.get(log);
    if (arrivalMs !== undefined && times?.writers === undefined) {
      // So far, each record has the time of its arrival, so the first span began after the records before it.
      const first = times?.closed[0] ?? times?.open;
      const earlierMs = (first?.from ?? offset) === 0 ? 0 : (first?.minMs ?? arrivalMs);
      times ??= this.#begin(log, offset, timeMs);
      times.writers = { lastMs: timeMs, earlierMs };
    }
    times ??= this.#begin(log, offset, timeMs);
    const { open, writers } = times;
    const isInOrder = open.isSorted && timeMs >= open.maxMs;
    if (writers !== undefined) writers.lastMs = timeMs;
    if (writers === undefined && isInOrder) open.maxMs = timeMs;
    else if (writers !== undefined && (isInOrder || offset - open.from < TIME_BLOCK_RECORDS)) {
      open.isSorted = isInOrder;
      if (!moveEdge(open, timeMs)) cover(open, timeMs, timeMs);
    } else {
      times.closed.push(close(open));
      times.open = spanOf(offset, timeMs);
      if (times.closed.length < TIME_SPANS_MAX) return;
      if (writers === undefined) mergeCheapest(times);
      else this.#limitBlocks();
    }
  }

  #begin(log: string, offset: number, timeMs: number): LogTimes {
    const times = { closed: [], open: spanOf(offset, timeMs) };
    this.#byLog.set(log, times);
    return times;
  }

  /** Beyond the shared limit, the log with the most spans gives one up. */
  #limitBlocks(): void {
    let blockCount = 0;
    let largest = { log: '', count: 0 };
    for (const [log, { closed }] of this.#byLog) {
      const count = closed.length + 1;
      blockCount += Math.max(0, count - TIME_SPANS_MAX);
      if (count > largest.count || (count === largest.count && log < largest.log)) largest = { log, count };
    }
    if (blockCount > TIME_BLOCKS_MAX) mergeShortest(this.#byLog.get(largest.log) as LogTimes);
  }

  /** Drops the spans that end at or below `before`, except the last. */
  trim(log: string, before: number): void {
    const times = this.#byLog.get(log);
    if (times === undefined) return;
    const { closed, open, writers } = times;
    let count = 0;
    while (count < closed.length && (closed[count + 1] ?? open).from <= before) count++;
    for (const { maxMs } of closed.splice(0, count))
      if (writers !== undefined) writers.earlierMs = Math.max(writers.earlierMs, maxMs);
  }

  delete(log: string): void {
    this.#byLog.delete(log);
  }

  image(): RecordTimesImage[] {
    return [...this.#byLog.keys()].sort().map((log) => {
      const writers = this.#byLog.get(log)?.writers;
      return { log, spans: this.spans(log), ...(writers && { writers: { ...writers } }) };
    });
  }

  load(images: readonly RecordTimesImage[]): void {
    for (const { log, spans, writers } of images) {
      const open = copyOf(spans.at(-1) as TimeSpan);
      this.#byLog.set(log, { closed: spans.slice(0, -1), open, ...(writers && { writers: { ...writers } }) });
    }
  }
}

/** The usual case of `cover`, without its allocations: a time follows a covered one more closely than any hole is long. */
function moveEdge(span: OpenSpan, timeMs: number): boolean {
  const { holes } = span;
  if (holes?.length !== 2 * TIME_HOLES_MAX) return false;
  const shortestMs = lengthAt(holes, shortestAt(holes));
  if (timeMs >= span.maxMs && timeMs - span.maxMs <= shortestMs) {
    span.maxMs = timeMs;
    return true;
  }
  for (let at = 0; at < holes.length; at += 2) {
    const stepMs = timeMs - (holes[at] as number);
    if (stepMs < 0 || stepMs > shortestMs || stepMs >= lengthAt(holes, at)) continue;
    holes[at] = timeMs;
    return true;
  }
  return false;
}

/** Adds the times from `lowMs` to `highMs` to a span. Beyond TIME_HOLES_MAX, its shortest hole is filled. */
function cover(span: OpenSpan, lowMs: number, highMs: number): void {
  if (lowMs < span.minMs) [span.holes, span.minMs] = [[lowMs, span.minMs, ...(span.holes ?? [])], lowMs];
  if (highMs > span.maxMs) {
    span.holes ??= [];
    span.holes.push(span.maxMs, highMs);
    span.maxMs = highMs;
  }
  const { holes } = span;
  if (holes === undefined) return;
  // Each hole that overlaps the new times is cut in two, and empty parts are dropped.
  for (let at = holes.length - 2; at >= 0; at -= 2) {
    const [afterMs, beforeMs] = [holes[at] as number, holes[at + 1] as number];
    if (beforeMs <= lowMs || afterMs >= highMs) continue;
    const parts = afterMs < lowMs ? [afterMs, lowMs] : [];
    if (highMs < beforeMs) parts.push(highMs, beforeMs);
    holes.splice(at, 2, ...parts);
  }
  if (holes.length === 0) delete span.holes;
  if (holes.length > 2 * TIME_HOLES_MAX) holes.splice(shortestAt(holes), 2);
}

function shortestAt(holes: readonly number[]): number {
  let shortest = 0;
  for (let at = 2; at < holes.length; at += 2)
    if (lengthAt(holes, at) <= lengthAt(holes, shortest)) shortest = at;
  return shortest;
}

const lengthAt = (holes: readonly number[], at: number): number =>
  (holes[at + 1] as number) - (holes[at] as number);

/** Keeps only the holes that are long compared with the times that the span covers. Others would spare few scans. */
function close({ holes = [], ...span }: OpenSpan): TimeSpan {
  let coveredMs = span.maxMs - span.minMs;
  for (let at = 0; at < holes.length; at += 2) coveredMs -= lengthAt(holes, at);
  const kept = holes.filter((_, at) => 4 * lengthAt(holes, at - (at % 2)) > coveredMs);
  return kept.length === 0 ? span : { ...span, holes: kept };
}

/** Merges the two neighbours that have the fewest records. */
function mergeShortest({ closed, open }: LogTimes): void {
  const sizeAt = (at: number): number => (closed[at + 2] ?? open).from - (closed[at] as TimeSpan).from;
  let best = 0;
  for (let at = 1; at + 1 < closed.length; at++) if (sizeAt(at) < sizeAt(best)) best = at;
  const [left, right] = closed.slice(best, best + 2) as [TimeSpan, TimeSpan];
  const merged = { ...copyOf(left), isSorted: false };
  const edges = [right.minMs, ...(right.holes ?? []), right.maxMs];
  for (let at = 0; at < edges.length; at += 2) cover(merged, edges[at] as number, edges[at + 1] as number);
  closed.splice(best, 2, close(merged));
}

/**
 * Merges the two neighbours that will cost readers the least: the number of records to scan, times the length of the
 * period whose reads must scan them. So a span with a time far in the future or the past is merged last.
 */
function mergeCheapest({ closed, open }: LogTimes): void {
  let best: { readonly at: number; readonly merged: TimeSpan; readonly cost: bigint } | null = null;
  for (let at = 0; at + 1 < closed.length; at++) {
    const [left, right, next = open] = closed.slice(at, at + 3) as [TimeSpan, TimeSpan, TimeSpan?];
    const [minMs, maxMs] = [Math.min(left.minMs, right.minMs), Math.max(left.maxMs, right.maxMs)];
    const cost = BigInt(next.from - left.from) * BigInt(maxMs - minMs);
    if (best === null || cost < best.cost)
      best = { at, merged: { from: left.from, minMs, maxMs, isSorted: false }, cost };
  }
  if (best !== null) closed.splice(best.at, 2, best.merged);
}
