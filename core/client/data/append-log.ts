/** Append-only logs: fenced appends, reads, tailing, and log management. */

import { CODES } from '../../base/codes.ts';
import { RefusedError, UnreachableError, UsageError } from '../../base/errors.ts';
import { COUNTER_MAX, LOGS_MAX, LONG_POLL_MS_DEFAULT, READ_BYTES_MAX } from '../../base/limits.ts';
import { UNTIMED_CODE } from '../../base/ports.ts';
import type { LogInfo, Retention } from '../../state-machine/commands.ts';
import type { RequestBody } from '../../wire/client-messages.ts';
import { awaitGapCallback, awaitNotification } from '../callbacks.ts';
import {
  checkFunction,
  checkLockName,
  checkLogName,
  checkNonNegativeInteger,
  checkSignal,
  encodeRecord,
  formatValue,
  timeField,
} from '../options/arguments.ts';
import { CHECK_OPTIONS } from '../options/schemas.ts';
import type {
  AppendOptions,
  CreateLogOptions,
  KeepOptions,
  ListLogsOptions,
  ReadOptions,
  RetentionChange,
  TailOptions,
  WriteOptions,
} from '../options/types.ts';
import { listAll } from '../request/listing-restarts.ts';
import { isRefusal, lostOf, refusal } from '../request/outcome.ts';
import type { Reader } from '../request/reader.ts';
import type { Startup } from '../request/retry.ts';
import type { Sessions } from '../session/sessions.ts';
import { cancellableItems } from './cancellable-iterator.ts';
import { checkWriteOptions, performFenced, performMaintenance } from './fence.ts';
import { makeIdempotent } from './idempotent-writes.ts';
import { openAtLast } from './last-records.ts';
import { LogPages, type Pages, precedingName } from './log-pages.ts';
import { type LogRecord, memoryOf, RECORD_OVERHEAD_BYTES } from './log-record.ts';
import { mergeByTime, type Page } from './merged-logs.ts';
import { describeUntimed, type Period, parsePeriod } from './period.ts';
import { ReversePages } from './reverse-pages.ts';

/** The result of `client.read`. */
export interface ReadResult {
  /** The records, in offset order, or with `reverse` in descending order. */
  readonly records: readonly LogRecord[];
  /** The next offset to read. Pass it as `from` to continue. With `reverse`, it is -1 after the oldest record. */
  readonly next: number;
  /** Like `next`, but also identifies the log. A read from it fails if the log was deleted and recreated. */
  readonly cursor: string;
  /** The log's next offset at a moment during the read. `next` has reached it if the read is whole. */
  readonly count: number;
  /**
   * Present if a read with only `until` has skipped this many records that may be in its period. They have no time,
   * because they are from before cluster version 6.
   */
  readonly untimed?: number;
}

/** A log and its retention policy. */
export interface ListedLog extends LogInfo {
  /** Absent if the log retains everything. */
  readonly keep?: KeepOptions;
  /** With `times`: the time of the first retained record. Absent if there is none, or it has no time. */
  readonly firstTime?: Date;
  /** Likewise, the time of the last record. */
  readonly lastTime?: Date;
}

/** What the logs of one call of `tail` share. */
interface Tail {
  readonly options: TailOptions;
  readonly signal: AbortSignal;
  readonly period: Period | null;
  readonly limit: number;
  /** Runs a log's first read. */
  readonly start: <T>(read: () => Promise<T>) => Promise<T>;
  readonly isMerged: boolean;
  isInOutage: boolean;
}

/** A batch ends with the record that brings it to this size. */
const BATCH_BYTES = 4 * 1_048_576;

const LIST_CONTEXT = { action: 'Cannot list the logs' };

export class AppendLogs {
  readonly #sessions: Sessions;
  readonly #reader: Reader;
  readonly #startup: Startup;
  /** The machine's wall clock, in milliseconds since 1970. */
  readonly wallClock: () => number;

  constructor(sessions: Sessions, reader: Reader, startup: Startup, wallClock: () => number) {
    this.#sessions = sessions;
    this.#reader = reader;
    this.#startup = startup;
    this.wallClock = wallClock;
  }

  async append(
    log: string,
    data: string | Uint8Array,
    options: AppendOptions = {},
  ): Promise<{ readonly offset: number }> {
    const action = `Cannot append to "${log}"`;
    checkLogName(log, action);
    const bytes = encodeRecord(data, action);
    checkWriteOptions(options, CHECK_OPTIONS.append, action);
    const time = timeField(options.time, action);
    const result = await performFenced(this.#sessions, { action, log }, options, (fence) => ({
      type: 'append',
      log,
      data: bytes,
      fence,
      ...time,
    }));
    return { offset: result.value };
  }

  async read(log: string, options: ReadOptions = {}): Promise<ReadResult> {
    const action = `Cannot read "${log}"`;
    CHECK_OPTIONS.read(options, action);
    const { last, stale = false, reverse = false } = options;
    checkLogName(log, action);
    checkStart(options, action);
    const period = parsePeriod(options, action);
    const [pages] = (await this.#open([log], options, period, { stale })) as [Pages];
    const limit = Math.min(options.limit ?? Number.POSITIVE_INFINITY, last ?? Number.POSITIVE_INFINITY);
    const records: LogRecord[] = [];
    let bytes = 0;
    let end = Number.POSITIVE_INFINITY;
    for (;;) {
      const page = await pages.page({ limit: limit - records.length, stale });
      records.push(...page);
      const { next, count, cursor, untimed } = pages;
      if (options.limit === undefined) {
        // The first page fixes the end, or else a fast writer could keep the read from ever reaching it.
        if (!reverse) end = Math.min(end, count);
        for (const record of page) bytes += memoryOf(record);
        const pendingCount =
          period === null && !reverse ? Math.max(0, Math.min(end - next, limit - records.length)) : 0;
        checkReadSize(bytes + pendingCount * RECORD_OVERHEAD_BYTES, action);
      }
      // A whole read must not look partial because the log has grown since its first page.
      const reportedCount = next >= end ? Math.min(count, next) : count;
      if (page.length === 0 || records.length >= limit || next >= end || pages.isAtEnd)
        return { records, next, cursor, count: reportedCount, ...(untimed > 0 && { untimed }) };
    }
  }

  /** Returns a reader for each log, at the position where the options begin. */
  async #open(
    logs: readonly string[],
    { from, last, reverse, onGap, onUntimed }: TailOptions,
    period: Period | null,
    options: { readonly stale: boolean; readonly signal?: AbortSignal },
  ): Promise<Pages[]> {
    const action = readAction(logs);
    const reader = this.#reader;
    const selection = {
      period,
      onGap:
        onGap &&
        ((error: RefusedError) =>
          awaitGapCallback(onGap(error), action, options.signal ?? new AbortController().signal)),
      countsUntimed: onUntimed !== undefined,
      wallClock: this.wallClock,
    };
    if (reverse) return logs.map((log) => new ReversePages(reader, log, from, selection));
    if (last === undefined) return logs.map((log) => new LogPages(reader, log, from, selection));
    return openAtLast(reader, logs, last, selection, options);
  }

  tail(
    log: string | readonly string[],
    options: TailOptions = {},
  ): AsyncGenerator<LogRecord, void, undefined> {
    return cancellableItems(options?.signal, (signal) => this.#tail(log, options, signal));
  }

  async *#tail(
    log: string | readonly string[],
    options: TailOptions,
    signal: AbortSignal,
  ): AsyncGenerator<readonly LogRecord[], void, undefined> {
    const logs: readonly string[] = Array.isArray(log) ? [...new Set(log)] : [log];
    const ended = new AbortController();
    const pagesSignal = logs.length === 1 ? signal : AbortSignal.any([signal, ended.signal]);
    try {
      const { sources, limit } = await this.#sources(logs, options, pagesSignal);
      const pages = sources.length === 1 ? sources[0] : mergeByTime(sources, options.reverse === true);
      let remaining = limit;
      for await (const { records } of pages ?? []) {
        if (records.length === 0) continue;
        signal.throwIfAborted();
        yield records.slice(0, remaining);
        remaining -= records.length;
        if (remaining <= 0) return;
      }
    } finally {
      if (logs.length > 1) ended.abort();
    }
  }

  /**
   * Like `tail`, in batches of 1 to `size` records. A batch also ends at BATCH_BYTES, before lost records and at the
   * end of the log, so it never waits for a record.
   */
  async *batches(
    log: string,
    size: number,
    options: TailOptions & { readonly signal: AbortSignal },
  ): AsyncGenerator<readonly LogRecord[], void, undefined> {
    let batch: LogRecord[] = [];
    let bytes = 0;
    try {
      const { sources } = await this.#sources([log], options, options.signal);
      for await (const { records, isLast } of sources[0] ?? []) {
        for (const record of records) {
          batch.push(record);
          bytes += memoryOf(record);
          if (batch.length < size && bytes < BATCH_BYTES && !(isLast && record === records.at(-1))) continue;
          options.signal.throwIfAborted();
          yield batch;
          batch = [];
          bytes = 0;
        }
      }
    } catch (error) {
      if (batch.length > 0 && lostOf(error) !== undefined) yield batch;
      throw error;
    }
  }

  /** Validates the options of `tail`. Returns the pages of each log, and how many records of them all are wanted. */
  async #sources(logs: readonly string[], options: TailOptions, signal: AbortSignal) {
    const action = readAction(logs);
    CHECK_OPTIONS.tail(options, action);
    const { follow = false, stale = false, reverse = false, onOutage } = options;
    checkStart(options, action);
    checkSignal(options.signal, action);
    checkFunction(onOutage, 'onOutage', action);
    checkFunction(options.onUntimed, 'onUntimed', action);
    if (logs.length === 0) throw new UsageError('Cannot read: the list of logs is empty');
    for (const log of logs) checkLogName(log, action);
    if (follow && reverse) throw new UsageError(`${action}: follow and reverse cannot be combined`);
    if (logs.length > 1 && options.from !== undefined)
      throw new UsageError(`${action}: from is a position in one log; for several, use since or last`);
    const period = parsePeriod(options, action);
    const start = <T>(read: () => Promise<T>): Promise<T> =>
      follow && onOutage !== undefined ? this.#startup.run(read, { signal, onOutage }) : read();
    const readers = await start(() => this.#open(logs, options, period, { stale, signal }));
    const limit = Math.min(
      options.limit ?? Number.POSITIVE_INFINITY,
      (reverse ? options.last : null) ?? Number.POSITIVE_INFINITY,
    );
    const tail = { options, signal, period, limit, start, isMerged: logs.length > 1, isInOutage: false };
    return { sources: readers.map((pages, at) => this.#tailPages(logs[at] as string, pages, tail)), limit };
  }

  async *#tailPages(log: string, pages: Pages, tail: Tail): AsyncGenerator<Page, void, undefined> {
    const { options, signal, period, start, isMerged } = tail;
    const { follow = false, stale = false, onOutage } = options;
    let { limit } = tail;
    let hasResponded = options.last !== undefined;
    // With `onOutage` the first request is not a long poll, so that a wrong address or encryption key is reported
    // quickly. Nor may a merge wait for a log before it knows that the log is quiet.
    let mayWait = !isMerged && (hasResponded || onOutage === undefined);
    let end = Number.POSITIVE_INFINITY;
    for (;;) {
      const remainingMs = Math.max(0, (period?.untilMs ?? Number.POSITIVE_INFINITY) - this.wallClock());
      const waitMs =
        follow && limit > 0 && mayWait ? Math.min(LONG_POLL_MS_DEFAULT, Math.ceil(remainingMs)) : 0;
      const read = () => pages.page({ limit, stale, waitMs, signal });
      let records: LogRecord[];
      try {
        records = await (hasResponded ? read() : start(read));
      } catch (error) {
        if (!follow || onOutage === undefined || !hasResponded || !(error instanceof UnreachableError))
          throw error;
        const isNews = !tail.isInOutage;
        tail.isInOutage = true;
        if (isNews) await awaitNotification(onOutage(error), this.#reader.clock);
        continue;
      }
      hasResponded = true;
      tail.isInOutage = false;
      if (pages.untimed > 0) await this.#reportUntimed(log, pages, options);
      // A fast writer must not keep a merge from reaching its end.
      if (isMerged && !follow && !options.reverse) end = Math.min(end, pages.count);
      if (pages.next > end) records = records.filter(({ offset }) => offset < end);
      limit -= records.length;
      const isLast = limit === 0 || pages.isAtEnd || pages.next >= end;
      mayWait = isLast || !isMerged;
      yield { records, isLast };
      if (limit === 0 || (isLast && (!follow || remainingMs === 0))) return;
    }
  }

  async #reportUntimed(log: string, pages: Pages, { onUntimed }: TailOptions): Promise<void> {
    const count = pages.untimed;
    pages.untimed = 0;
    if (onUntimed === undefined)
      this.#startup.logger.log('warn', describeUntimed(log, count), { code: UNTIMED_CODE });
    else await awaitNotification(onUntimed(count), this.#reader.clock);
  }

  // --- log management ------------------------------------------------------------------------------------------------

  async list(options: ListLogsOptions = {}): Promise<ListedLog[]> {
    CHECK_OPTIONS.listLogs(options, LIST_CONTEXT.action);
    const { name } = options;
    const fields = {
      ...(options.stale === true && { stale: true }),
      ...(options.times && { times: true as const }),
    };
    if (name !== undefined) {
      checkLogName(name, LIST_CONTEXT.action);
      const { items } = await this.#listPage({ after: precedingName(name), limit: 1, ...fields });
      return items.filter((log) => log.name === name);
    }
    return listAll<ListedLog>(this.#reader, LIST_CONTEXT, Number.POSITIVE_INFINITY, (listing, last) =>
      this.#listPage({ after: last?.name ?? '', limit: LOGS_MAX, listing, ...fields }),
    );
  }

  async #listPage(
    fields: Omit<Extract<RequestBody, { type: 'log-list' }>, 'type'>,
  ): Promise<{ items: ListedLog[]; more: boolean }> {
    const body = { type: 'log-list', ...fields, keeps: true } as const;
    const { logs, keeps, times, more } = await this.#reader.read(LIST_CONTEXT, body);
    const retentionByLog = new Map(keeps?.map(({ log, keep }) => [log, { keep }]));
    const timesByLog = new Map(
      times?.map(({ log, firstMs, lastMs }) => [
        log,
        { ...(firstMs !== null && { firstTime: new Date(firstMs) }), lastTime: new Date(lastMs) },
      ]),
    );
    const items = logs.map((log) => ({
      ...log,
      ...retentionByLog.get(log.name),
      ...timesByLog.get(log.name),
    }));
    return { items, more };
  }

  async create(log: string, options: CreateLogOptions = {}): Promise<{ readonly id: number }> {
    const action = `Cannot create log "${log}"`;
    checkLogName(log, action);
    CHECK_OPTIONS.createLog(options, action);
    const guard = options.guard ?? null;
    if (guard !== null) checkLockName(guard, `${action} guarded by "${guard}"`);
    const keep = options.keep === undefined ? {} : { keep: parseRetention(options.keep, action) };
    const errorContext = { action, log, ...(guard === null ? {} : { lock: guard }) };
    const operation = makeIdempotent({ type: 'create-log', log, guard, ...keep }, options, action);
    const { code, reason, value } = await this.#sessions.perform(errorContext, operation);
    if (code !== CODES.done) throw refusal(errorContext, code, reason);
    return { id: value };
  }

  async keep(log: string, change: RetentionChange, options: WriteOptions = {}): Promise<void> {
    const action = `Cannot set the retention of log "${log}"`;
    checkLogName(log, action);
    checkWriteOptions(options, CHECK_OPTIONS.maintenance, action);
    CHECK_OPTIONS.keep(change, action);
    const { bytes, ageMs } = change;
    if (bytes === undefined && ageMs === undefined)
      throw new UsageError(
        `${action}: no limit is given; to retain everything, pass { bytes: null, ageMs: null }`,
        'bad-keep',
      );
    const keep = parseRetention({ bytes: bytes ?? undefined, ageMs: ageMs ?? undefined }, action);
    const stays = bytes === undefined ? 'bytes' : ageMs === undefined ? 'ageMs' : null;
    const oneLimit = stays === null ? {} : ({ keepsAges: true, stays } as const);
    await performMaintenance(this.#sessions, { action, log }, options, {
      type: 'keep-log',
      log,
      keep,
      ...oneLimit,
    });
  }

  async delete(log: string, options: WriteOptions = {}): Promise<void> {
    const action = `Cannot delete log "${log}"`;
    checkLogName(log, action);
    checkWriteOptions(options, CHECK_OPTIONS.maintenance, action);
    await performMaintenance(this.#sessions, { action, log }, options, { type: 'delete-log', log });
  }

  /** Deletes the records below `before`. The other records keep their offsets. */
  async trim(log: string, before: number, options: WriteOptions = {}): Promise<void> {
    const action = `Cannot trim log "${log}" below ${before}`;
    checkLogName(log, action);
    checkNonNegativeInteger(before, 'before', action);
    checkWriteOptions(options, CHECK_OPTIONS.maintenance, action);
    try {
      await performMaintenance(this.#sessions, { action, log }, options, { type: 'trim-log', log, before });
    } catch (error) {
      const end = isRefusal(error, 'bad-range') ? await this.#endOffset(log) : null;
      if (end === null) throw error;
      throw new RefusedError(
        `${action}: its next record will have offset ${end}; the highest allowed value is ${end}, which deletes all records`,
        CODES.badRequest,
        'bad-range',
      );
    }
  }

  /** The next offset of a log, for an error message; null if the request fails. */
  async #endOffset(log: string): Promise<number | null> {
    try {
      const pages = new LogPages(this.#reader, log, COUNTER_MAX - 1);
      await pages.page({ limit: 1, stale: false });
      return pages.count;
    } catch {
      return null;
    }
  }
}

const readAction = (logs: readonly string[]): string =>
  `Cannot read ${logs.map((log) => `"${log}"`).join(', ')}`;

/** Validates the options that select the first record. */
function checkStart({ from, last, limit, onGap }: ReadOptions, action: string): void {
  checkNonNegativeInteger(limit ?? 0, 'limit', action);
  checkFunction(onGap, 'onGap', action);
  if (last === undefined) return;
  checkNonNegativeInteger(last, 'last', action);
  if (from !== undefined) throw new UsageError(`${action}: from and last cannot be combined`);
}

function parseRetention(keep: KeepOptions, action: string): Retention {
  CHECK_OPTIONS.keep(keep, action);
  const { bytes, ageMs } = keep;
  for (const [label, limit] of Object.entries({ bytes, ageMs })) {
    if (limit === undefined || (Number.isSafeInteger(limit) && limit >= 1)) continue;
    throw new UsageError(`${action}: ${label} is ${formatValue(limit)}, not a positive integer`, 'bad-keep');
  }
  return { ...(bytes === undefined ? {} : { bytes }), ...(ageMs === undefined ? {} : { ageMs }) };
}

function checkReadSize(bytes: number, action: string): void {
  if (bytes <= READ_BYTES_MAX) return;
  throw new UsageError(
    `${action}: its records exceed the ${READ_BYTES_MAX / 1_048_576} MiB that read returns at once; iterate over them with tail, or pass a limit`,
    'bad-size',
  );
}
