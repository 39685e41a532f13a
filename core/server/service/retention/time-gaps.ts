/**
 * Decides from which time a log is complete. A read by time cannot select the records below a log's first retained record
 * with a time, because they are trimmed or have none. They are the log's gap, and this bounds their times.
 *
 * From cluster version 7, the leader looks up their latest time before a trim, and stores it in the entry after the trim.
 * Without a stored bound, the next record stands in for them, because it arrived later.
 *
 * Either time may be far too late: the log may be sparse, or a clock was in the future. So the bound is also limited by
 * when the records arrived. That is known in cluster time, and converted with this server's wall clock at each read, so
 * a clock that was wrong at the trim leaves no trace.
 *
 * In a log with writers' times, a record's time says nothing about the records before it, and may be ahead of its arrival.
 * Without a stored bound, the index of times gives one (state-machine/record-times.ts).
 *
 * Invariant: if the clocks were right, no record of the gap has a time at or after the bound.
 */

import { TIME_BOUNDS_VERSION } from '../../../base/cluster-version.ts';
import { LOGS_MAX, RECORD_TIME_AHEAD_MS_MAX, RECORD_TIME_MS_MAX } from '../../../base/limits.ts';
import type { Command, Effects, LogInfo, Operation } from '../../../state-machine/commands.ts';
import type { TimeSpan } from '../../../state-machine/image.ts';
import type { Storage } from '../../../storage/interface.ts';
import type { Proposer, ReplicatedState } from '../../replica/interface.ts';
import type { ClusterTime } from './cluster-time.ts';

/** A clock before 2026 has not been set, and would make every record seem to be from the future. */
const SET_CLOCK_MS_MIN = 1_767_225_600_000;
/** A stored time is exact, so it yields to an arrival only if the difference is more than the clocks' usual skew. */
const SKEW_MS_MAX = 1_000;
/** Two conversions of one cluster time differ by rounding, and a read since the reported time must succeed. */
const ROUNDING_MS = 2;
/** Limits the lookups for clients' trims that are in flight, and those of one call of `missingBounds`. */
const LOOKUPS_MAX = 256;
/** The latest time among more records of an unsorted span than these is taken to be that of the whole span. */
const SCANNED_RECORDS_MAX = 65_536;

export interface TimeGapsOptions {
  readonly replica: Pick<ReplicatedState, 'machine' | 'version'>;
  readonly proposer: Proposer;
  readonly storage: Pick<Storage, 'readTimes'>;
  readonly time: Pick<ClusterTime, 'now'>;
  readonly wallClock: () => number;
}

/** The records [from, to) of one span, and whether they reach its end. */
type Piece = TimeSpan & { readonly to: number; readonly isAtEnd: boolean };

export class TimeGaps {
  readonly #options: TimeGapsOptions;
  /** The cluster time at which this server began to serve. A record without a time is older. */
  #servingSinceMs: number | null = null;
  /** Incremented when serving stops, so that a slow lookup does not outlive its term. */
  #epoch = 0;
  #lookupCount = 0;
  /** The logs that may have a gap without a stored bound. */
  readonly #unbounded = new Set<string>();

  constructor(options: TimeGapsOptions) {
    this.#options = options;
  }

  startServing(): void {
    const { replica, time } = this.#options;
    this.#servingSinceMs = time.now();
    for (const log of replica.machine.logsAfter('', LOGS_MAX).logs)
      if (this.#lacksBound(log)) this.#unbounded.add(log.name);
  }

  stopServing(): void {
    this.#epoch += 1;
    this.#servingSinceMs = null;
    this.#unbounded.clear();
  }

  /** Called for each entry that this server applies as the leader. */
  applied({ files, changedLogs }: Pick<Effects, 'files' | 'changedLogs'>): void {
    const type = files[0]?.type;
    if (type === 'trim') for (const name of changedLogs) this.#unbounded.add(name);
    else if (type === 'delete') for (const name of changedLogs) this.#unbounded.delete(name);
  }

  /** The offset of the first record after the gap; 0 if there is no gap. */
  endOf({ name, start, count }: LogInfo): number {
    return Math.max(start, this.#options.replica.machine.recordTimes.firstOffset(name) ?? count);
  }

  /** Returns the time from which the log is complete, or null if that is not after `sinceMs`. Throws like `readTimes`. */
  async completeAfter(log: LogInfo, sinceMs: number): Promise<number | null> {
    const { latestMs, isEstimate } = await this.#latest(log, this.#options.wallClock());
    return latestMs < sinceMs ? null : latestMs + 1 + (isEstimate ? ROUNDING_MS : 0);
  }

  /** Looks up the bound of a trim before its records are gone. Propose the command after the trim. */
  async boundFor(log: LogInfo, before: number): Promise<Command | null> {
    const { replica, time, wallClock } = this.#options;
    const current = replica.machine.log(log.name);
    if (replica.version < TIME_BOUNDS_VERSION || current?.id !== log.id) return null;
    const nowMs = wallClock();
    const pieces = this.#pieces(current, before);
    try {
      const times = await Promise.all([
        ...(this.endOf(current) === 0 ? [] : [this.#latest(current, nowMs).then(({ latestMs }) => latestMs)]),
        ...pieces.map((piece) => this.#latestOf(log, piece)),
      ]);
      return {
        type: 'bound-times',
        log: log.id,
        start: before,
        latestMs: Math.max(...times),
        timeMs: time.now(),
      };
    } catch {
      // The log was trimmed or deleted meanwhile, or is damaged. None of that may prevent a trim.
      return null;
    }
  }

  /**
   * Looks up the bound of a client's trim, and then calls `receive`. The client cannot tell that from a delay in the
   * network, and the bound has no effect if the trim is refused. Returns false if the caller should not wait.
   */
  delayTrim(operation: Extract<Operation, { type: 'trim-log' }>, receive: () => void): boolean {
    const { replica, proposer } = this.#options;
    const log = replica.machine.log(operation.log);
    if (log === null || operation.before <= log.start || operation.before > log.count) return false;
    if (replica.version < TIME_BOUNDS_VERSION || this.#lookupCount >= LOOKUPS_MAX) return false;
    const epoch = this.#epoch;
    this.#lookupCount += 1;
    void this.boundFor(log, operation.before).then((bound) => {
      this.#lookupCount -= 1;
      // The client retransmits its request, and then finds the new leader.
      if (epoch !== this.#epoch) return;
      receive();
      if (bound !== null) proposer.propose(bound);
    });
    return true;
  }

  /** The bounds of gaps from before cluster version 7, and of trims that got none. Later records then do not move them. */
  async missingBounds(): Promise<Command[]> {
    const { replica } = this.#options;
    if (replica.version < TIME_BOUNDS_VERSION) return [];
    const lookups: Promise<Command | null>[] = [];
    for (const name of this.#unbounded) {
      if (lookups.length === LOOKUPS_MAX) break;
      this.#unbounded.delete(name);
      const log = replica.machine.log(name);
      if (log !== null && this.#lacksBound(log)) lookups.push(this.boundFor(log, log.start));
    }
    return (await Promise.all(lookups)).filter((bound) => bound !== null);
  }

  #lacksBound(log: LogInfo): boolean {
    return this.endOf(log) > 0 && this.#options.replica.machine.timeBound(log.name) === undefined;
  }

  /** The latest time that a record of the gap may have. All state is read before the first `await`. */
  async #latest(log: LogInfo, nowMs: number): Promise<{ latestMs: number; isEstimate: boolean }> {
    const stored = this.#options.replica.machine.timeBound(log.name);
    const hasWritersTimes = this.#options.replica.machine.recordTimes.earlierMs(log.name) !== undefined;
    const aheadMs = hasWritersTimes ? RECORD_TIME_AHEAD_MS_MAX : 0;
    const arrivalMs = Math.ceil(nowMs - this.#ageMs(log, stored?.timeMs)) + aheadMs + ROUNDING_MS;
    const later = hasWritersTimes ? [] : this.#pieces(log, log.count);
    let latestMs = stored?.latestMs ?? (await this.#infer(log));
    if (nowMs < SET_CLOCK_MS_MIN) return { latestMs, isEstimate: false };
    // A time in the future says nothing, but the gap arrived before each later record.
    for (const { from } of later)
      if (latestMs > nowMs) latestMs = Math.min(latestMs, await this.#timeOf(log, from));
    const isEstimate = latestMs > arrivalMs + (stored === undefined ? 0 : SKEW_MS_MAX);
    return { latestMs: isEstimate ? arrivalMs : latestMs, isEstimate };
  }

  /** The least cluster time that has passed since the last record of the gap arrived. */
  #ageMs(log: LogInfo, boundedAtMs: number | undefined): number {
    const { replica, time } = this.#options;
    const end = this.endOf(log);
    const isUntimed = log.start < end || replica.machine.recordTimes.firstOffset(log.name) === undefined;
    const known = [
      boundedAtMs,
      replica.machine.keeps.arrivedByMs(log.name, end),
      isUntimed ? this.#servingSinceMs : null,
    ];
    const nowMs = time.now();
    return nowMs - Math.min(...known.map((timeMs) => timeMs ?? nowMs), nowMs);
  }

  /** The latest time of a gap that has no stored bound. */
  async #infer(log: LogInfo): Promise<number> {
    const [next] = this.#pieces(log, log.count);
    const { recordTimes } = this.#options.replica.machine;
    const [first] = recordTimes.spans(log.name);
    if (first === undefined) return RECORD_TIME_MS_MAX;
    const earlierMs = recordTimes.earlierMs(log.name);
    if (earlierMs !== undefined && first.from >= log.start) return earlierMs;
    // The last span remains if all records are trimmed. In an unsorted one, a trimmed record may have its latest time.
    const needsSpan = next === undefined || (!first.isSorted && first.from < next.from);
    return Math.max(earlierMs ?? 0, needsSpan ? first.maxMs : await this.#timeOf(log, next.from));
  }

  /** The latest time of a piece. It may be that of a trimmed record of the span, which is in the gap too. */
  async #latestOf(log: LogInfo, { from, to, isAtEnd, isSorted, maxMs }: Piece): Promise<number> {
    if (isSorted && !isAtEnd) return this.#timeOf(log, to - 1);
    if (isAtEnd || to - from > SCANNED_RECORDS_MAX) return maxMs;
    return (await this.#options.storage.readTimes(log.id, { from, to })).reduce((a, b) => Math.max(a, b));
  }

  /** The retained parts of the log's spans, below the offset `end`. */
  #pieces(log: LogInfo, end: number): Piece[] {
    const spans = this.#options.replica.machine.recordTimes.spans(log.name);
    return spans
      .map((span, at) => ({
        ...span,
        from: Math.max(span.from, log.start),
        to: Math.min(spans[at + 1]?.from ?? end, end),
        isAtEnd: (spans[at + 1]?.from ?? log.count) <= end,
      }))
      .filter(({ from, to }) => from < to);
  }

  async #timeOf({ id }: LogInfo, offset: number): Promise<number> {
    return (await this.#options.storage.readTimes(id, { from: offset, to: offset + 1 }))[0] as number;
  }
}
