/**
 * The metadata of the append-only logs: name, guard lock, record count, size and chain value (the CRC-32C over all
 * records so far). The records themselves are in files.
 *
 * Invariants:
 * - start ≤ count.
 * - Only an append changes count, bytes and chain.
 * - Ids come from one counter and are never reused, even for a log of the same name.
 */

import { assert } from '../base/assert.ts';
import { CODES } from '../base/codes.ts';
import { crc32c } from '../base/crc32c.ts';
import { COUNTER_MAX, LOGS_MAX, RECORD_TIME_AHEAD_MS_MAX } from '../base/limits.ts';
import type { LogInfo, OperationResult, Retention } from './commands.ts';
import { done, type EffectsDraft, refused } from './effects.ts';
import type { RetentionImage, TimeBoundImage } from './image.ts';
import { RecordTimes } from './record-times.ts';
import { RetentionTable } from './retention.ts';
import { SortedNames } from './sorted-names.ts';

type LogRecord = { -readonly [K in keyof LogInfo]: LogInfo[K] };

export class Logs {
  #nextId = 1;
  readonly #logs = new Map<string, LogRecord>();
  readonly #byId = new Map<number, LogRecord>();
  readonly #names = new SortedNames();
  readonly retention = new RetentionTable();
  /** The cluster time (total time with a leader), as of the last entry that carried it. */
  timeMs = 0;
  readonly times = new RecordTimes();
  /** By log name. A trim removes its log's bound, and the leader writes the next (server/service/retention/time-gaps.ts). */
  readonly timeBounds = new Map<string, TimeBoundImage>();
  /** The leader's wall clock in the entry that is being applied. It is not part of the state. */
  wallMs: number | undefined;

  get nextId(): number {
    return this.#nextId;
  }

  get size(): number {
    return this.#logs.size;
  }

  get(name: string): LogInfo | null {
    const log = this.#logs.get(name);
    return log === undefined ? null : { ...log };
  }

  /** Returns the logs after `name`, in the order of their names. */
  *after(name: string): Generator<LogInfo> {
    for (const next of this.#names.after(name)) yield this.get(next) as LogInfo;
  }

  create(name: string, guard: string | null, draft: EffectsDraft, keep: Retention = {}): OperationResult {
    if (this.#logs.has(name)) return refused(CODES.comparisonFailed, 'log-exists');
    if (this.#logs.size >= LOGS_MAX) return refused(CODES.badRequest, 'too-many-logs');
    assert(this.#nextId < COUNTER_MAX, 'log counter exhausted');
    const id = this.#nextId++;
    this.#insert({ id, name, guard, start: 0, count: 0, bytes: 0, chain: 0 });
    this.retention.set({ name, count: 0 }, keep, this.timeMs);
    draft.files.push({ type: 'create', id, name });
    draft.changedLogs.push(name);
    return done(id);
  }

  delete(name: string, draft: EffectsDraft): OperationResult {
    const log = this.#logs.get(name);
    if (log === undefined) return refused(CODES.notFound, 'no-such-log');
    this.#logs.delete(name);
    this.#byId.delete(log.id);
    this.#names.remove(name);
    this.retention.delete(name);
    this.times.delete(name);
    this.timeBounds.delete(name);
    draft.files.push({ type: 'delete', id: log.id, name });
    draft.changedLogs.push(name);
    return done();
  }

  /**
   * Changes a log's retention limits. Below cluster version 5, `keepsAges` is false, and the age of all records
   * restarts at zero.
   */
  setRetention(name: string, keep: Retention, keepsAges = false): OperationResult {
    const log = this.#logs.get(name);
    if (log === undefined) return refused(CODES.notFound, 'no-such-log');
    if (keepsAges) this.retention.change(log, keep, this.timeMs);
    else this.retention.set(log, keep, this.timeMs);
    return done();
  }

  /** Enforces retention. The log may have been deleted or trimmed since the leader proposed this. */
  enforceRetention(id: number, before: number, draft: EffectsDraft): void {
    const log = this.#byId.get(id);
    if (log !== undefined && this.retention.has(log.name)) this.trim(log.name, before, draft);
  }

  /** Removes the records below `before`. Succeeds even if they were already removed. */
  trim(name: string, before: number, draft: EffectsDraft): OperationResult {
    const log = this.#logs.get(name);
    if (log === undefined) return refused(CODES.notFound, 'no-such-log');
    if (before > log.count) return refused(CODES.badRequest, 'bad-range');
    if (before > log.start) {
      log.start = before;
      this.times.trim(name, before);
      this.timeBounds.delete(name);
      draft.files.push({ type: 'trim', id: log.id, before });
      draft.changedLogs.push(name);
    }
    return done();
  }

  /** Returns false if the log was deleted or trimmed further, or if the trim that this bound belongs to was refused. */
  boundTimes(id: number, start: number, latestMs: number): boolean {
    const log = this.#byId.get(id);
    if (log?.start !== start || this.timeBounds.has(log.name)) return false;
    this.timeBounds.set(log.name, { log: log.name, latestMs, timeMs: this.timeMs });
    return true;
  }

  /** Whether a writer's time is too far ahead of the leader's clock. */
  isTooLate(givenMs: number | null | undefined): boolean {
    return (givenMs ?? 0) > (this.wallMs ?? 0) + RECORD_TIME_AHEAD_MS_MAX;
  }

  /** Appends a record, with its writer's time if there is one. The caller has checked the fence and that time. */
  append(name: string, data: Uint8Array, draft: EffectsDraft, givenMs?: number): OperationResult {
    const log = this.#logs.get(name);
    assert(log !== undefined, () => `append to unknown log ${name}`);
    assert(log.bytes + data.length < COUNTER_MAX, () => `log ${name} is full`);
    const offset = log.count++;
    log.bytes += data.length;
    log.chain = crc32c(data, log.chain);
    // No leader omits the time once the log has one, but the files rely on it for any entry.
    const timeMs = givenMs ?? this.wallMs ?? this.times.lastMs(name);
    const { id, chain } = log;
    if (timeMs === undefined) draft.files.push({ type: 'append', id, offset, data, chain });
    else {
      draft.files.push({ type: 'append', id, offset, data, chain, timeMs });
      this.times.recordAppend(name, offset, timeMs, givenMs === undefined ? undefined : (this.wallMs ?? 0));
    }
    draft.changedLogs.push(name);
    this.retention.recordAppend(name, log.count, this.timeMs);
    return done(offset);
  }

  image(): LogInfo[] {
    return [...this.after('')];
  }

  load(nextId: number, logs: readonly LogInfo[], keeps: readonly RetentionImage[]): void {
    this.#nextId = nextId;
    this.retention.load(keeps);
    for (const log of logs) this.#insert({ ...log });
  }

  #insert(log: LogRecord): void {
    this.#logs.set(log.name, log);
    this.#byId.set(log.id, log);
    this.#names.add(log.name);
  }
}
