/**
 * One instance of a consumer, for as long as it holds the consumer's lock.
 *
 * Invariant: the position advances past a record only in a transaction that is fenced, is conditional on the position's
 * revision, and contains the handler's writes. So these writes are applied exactly once for each record.
 */

import { LockLostError, type RefusedError, UsageError } from '../../base/errors.ts';
import { type Logger, sleep, WORKER_CODE } from '../../base/ports.ts';
import { awaitGapCallback, rejectGenerator } from '../callbacks.ts';
import type { AppendLogs } from '../data/append-log.ts';
import { refusalForGap, refusalForLost } from '../data/gap-errors.ts';
import type { LogRecord } from '../data/log-record.ts';
import type { LockHandle } from '../options/lock-handle.ts';
import type { LockOptions, Write } from '../options/types.ts';
import { checkNoOptions } from '../options/validate-names.ts';
import { isRefusal, lostOf } from '../request/outcome.ts';
import { RETRY_DELAY_MS } from '../request/retry.ts';
import { THOROUGH_BYTES } from './consumer-history.ts';
import {
  formatPosition,
  type LocatedPosition,
  locatePosition,
  type Position,
  parseCursor,
  parsePosition,
  positionAfter,
  positionAfterLost,
  positionAt,
  positionAtTime,
  positionForms,
  withHistory,
} from './consumer-position.ts';
import { firstWithin, writeState } from './full-tables.ts';
import { unexpectedValueError } from './layout.ts';
import { linkedController, type Primitives } from './steps.ts';
import { runWithLimit, TimeLimitError } from './time-limit.ts';

const GAP_REMEDY = 'seek the consumer to continue';

/** The options of `consumers.consume`. `ttlMs`, `holder` and `onQueued` are as for `client.lock`. */
export interface ConsumeOptions<Batch = undefined>
  extends Pick<LockOptions, 'ttlMs' | 'holder' | 'onQueued'> {
  /**
   * A number. The handler then receives an array of up to this many records, and one commit covers them. A batch has
   * the records that are available, up to about 4 MiB, and never waits for more. After a failure, which a warning
   * reports with the offsets, the next batch begins at the same record, but may end at another.
   */
  readonly batch?: Batch;
  /** Where a consumer without a stored position begins; 'start' by default. A Date is as for `consumers.seek`. */
  readonly from?: 'start' | 'end' | Date | undefined;
  /** If false, the call returns at the end of the log. By default it waits for new records. */
  readonly follow?: boolean | undefined;
  /**
   * How long to wait for a cluster that is unreachable at the start, in milliseconds. By default there is no limit, or
   * two minutes with `follow: false`.
   */
  readonly waitMs?: number | undefined;
  /** Stops the consumer after the current record or batch. The call rejects with the signal's reason. */
  readonly signal?: AbortSignal | undefined;
  /** Limits the handler's time for one record or batch, as `JobOptions.timeLimitMs` does. The position then stays. */
  readonly timeLimitMs?: number | undefined;
  /**
   * Called if unconsumed records were trimmed or are lost, also ones after the time `from`, or if the log was recreated
   * or is not the one of an imported position. The consumer awaits it, and then continues after the gap. If it fails,
   * the position stays. Without this callback, the call rejects with the error.
   */
  readonly onGap?: ((error: RefusedError) => void) | undefined;
  /** Called once per outage or lost lock. The consumer then queues for its lock again. */
  readonly onOutage?: ((error: Error) => void) | undefined;
}

/** What a consumer's handler receives with each record or batch. */
export interface ConsumerContext {
  /** The consumer's lock. */
  readonly lock: LockHandle;
  /** Aborted when the lock is lost, and at the time limit. Another instance may then receive the same record. */
  readonly signal: AbortSignal;
  /**
   * Commits the position after this record or batch in one transaction with up to 126 `writes` of 1 MiB in total,
   * which therefore take effect exactly once. Errors count the position as operation 1.
   *
   * If a write is refused, nothing is committed, and the handler may call `commit` again. If it returns instead, the
   * consumer fails with that refusal.
   */
  commit(writes?: readonly Write[]): Promise<void>;
}

/** Processes one record. If it returns without calling `commit`, the consumer commits the position alone. */
export type RecordHandler = (record: LogRecord, context: ConsumerContext) => unknown;

/** Processes a batch: one or more consecutive records. It commits as a `RecordHandler` does, once for all of them. */
export type BatchHandler = (records: LogRecord[], context: ConsumerContext) => unknown;

/** Such as `record 7` or `records 7 to 9`. */
export function describeRecords(records: readonly LogRecord[]): string {
  const [first, last] = [records[0]?.offset, records.at(-1)?.offset];
  return first === last ? `record ${first}` : `records ${first} to ${last}`;
}

export interface Consumer {
  readonly client: Primitives;
  readonly logs: AppendLogs;
  readonly logger: Logger;
  readonly log: string;
  readonly key: string;
  readonly action: string;
  readonly handler: RecordHandler | BatchHandler;
  readonly options: ConsumeOptions<number | undefined>;
  /** Warns of a full table. */
  readonly warn: (error: RefusedError) => void;
}

export class ConsumerRun {
  readonly #consumer: Consumer;
  readonly #lock: LockHandle;
  /** The revision of the stored position; 0 if there is none. */
  #revision = 0;
  /** The position before the next record. */
  #position: Position = { cursor: '', checksum: null, history: [] };

  constructor(consumer: Consumer, lock: LockHandle) {
    this.#consumer = consumer;
    this.#lock = lock;
  }

  /** Calls `onProgress` whenever a record is committed. */
  async run(onProgress: () => void): Promise<void> {
    const { controller, unlink } = linkedController(this.#consumer.options.signal, this.#lock.signal);
    try {
      for await (const records of this.#batches(controller.signal)) {
        await this.#process(records);
        onProgress();
      }
    } finally {
      unlink();
    }
  }

  async *#batches(signal: AbortSignal): AsyncGenerator<readonly LogRecord[], void, undefined> {
    const { client, logs, log, action, options } = this.#consumer;
    const { batch = 1, follow = true } = options;
    for (;;) {
      this.#position = await this.#resume(signal);
      const { cursor } = this.#position;
      try {
        return yield* logs.batches(log, batch, { from: cursor, follow, signal });
      } catch (error) {
        const lost = lostOf(error);
        if (lost !== undefined) {
          await this.#reportGap(refusalForLost(action, lost, GAP_REMEDY), signal);
          await this.#store(positionAfterLost(lost, this.#position));
        } else if (isRefusal(error, 'trimmed-away', 'no-such-log')) await sleep(client.clock, RETRY_DELAY_MS);
        else throw error;
      }
    }
  }

  async #reportGap(error: RefusedError, signal: AbortSignal): Promise<void> {
    const { action, options } = this.#consumer;
    if (!options.onGap) throw error;
    await awaitGapCallback(options.onGap(error), action, signal);
  }

  /** Reads the stored position, and replaces it if it is absent or not valid in the current log. */
  async #resume(signal: AbortSignal): Promise<Position> {
    const { client, logs, log, key, action, options } = this.#consumer;
    const entry = await client.kv.get(key);
    this.#revision = entry?.revision ?? 0;
    if (entry === null) {
      const { from = 'start' } = options;
      const onGap =
        options.onGap && ((error: RefusedError) => awaitGapCallback(options.onGap?.(error), action, signal));
      const first = await (from instanceof Date
        ? positionAtTime(logs, log, { since: from, onGap })
        : positionAt(client, log, from));
      return this.#store(await withHistory(client, log, first));
    }
    const stored = parsePosition(entry);
    if (stored === null) throw unexpectedValueError(entry, action);
    const located = await locatePosition(client, log, stored, THOROUGH_BYTES);
    if (located.state !== 'ok') await this.#reportGap(gapError(action, stored, located), signal);
    const position = await withHistory(client, log, located.position);
    return located.position === stored ? position : this.#store(position);
  }

  async #store(position: Position, writes: readonly Write[] = []): Promise<Position> {
    const { client, key, action, options, warn } = this.#consumer;
    const lock = this.#lock;
    const put = { put: key, value: formatPosition(position, lock.token), ifRevision: this.#revision };
    const context = { action, lock, signal: options.signal };
    const shorten = (bytes: number) => firstWithin(bytes, positionForms(position, lock.token));
    this.#revision = await writeState(client, [put, ...writes], context, { shorten, warn });
    this.#position = position;
    return position;
  }

  async #process(records: readonly LogRecord[]): Promise<void> {
    const { client, logger, handler, options } = this.#consumer;
    const isBatch = options.batch !== undefined;
    const action = `${this.#consumer.action}${isBatch ? ` at ${describeRecords(records)}` : ''}`;
    const lock = this.#lock;
    // After this process was paused, the lock's deadline may have passed although its signal is not aborted yet.
    if (!lock.held) throw new LockLostError(`${action}: lock "${lock.name}" (token ${lock.token}) is lost`);
    let lastCommit: Promise<unknown> | null = null;
    let mayCommit = true;
    let isHandling = true;
    const store = async (writes: readonly Write[], surplus: unknown): Promise<void> => {
      if (!Array.isArray(writes)) throw new UsageError(`${action}: writes is not an array`);
      checkNoOptions(surplus, action);
      await this.#store(positionAfter(records, this.#position), writes).catch((error: unknown) => {
        if (!(isBatch && error instanceof UsageError && error.reason === 'bad-size')) throw error;
        const remedy = 'The commit of a batch must fit one transaction, so combine writes or lower batch';
        throw new UsageError(`${action}: ${error.message}. ${remedy}`, error.reason);
      });
    };
    const commit = async (
      signal: AbortSignal,
      writes: readonly Write[] = [],
      surplus?: unknown,
    ): Promise<void> => {
      if (signal.reason instanceof TimeLimitError) throw signal.reason;
      if (!mayCommit || !isHandling)
        throw new UsageError(
          `${action}: ${isBatch ? 'the batch' : describeRecords(records)} is already committed, or its handler has ended`,
        );
      mayCommit = false;
      lastCommit = store(writes, surplus);
      await lastCommit.catch((error: unknown) => {
        mayCommit = true;
        throw error;
      });
    };
    try {
      await runWithLimit(
        { clock: client.clock, lock, action, timeLimitMs: options.timeLimitMs },
        (signal) => {
          const context: ConsumerContext = {
            lock,
            signal,
            commit: (writes, surplus?: unknown) => commit(signal, writes, surplus),
          };
          // The handler gets a copy, since it may sort or empty its array.
          const result = isBatch
            ? (handler as BatchHandler)([...records], context)
            : (handler as RecordHandler)(records[0] as LogRecord, context);
          return rejectGenerator(result, 'the handler', action);
        },
      );
      await (lastCommit ?? commit(lock.signal));
    } catch (error) {
      // The caller receives the handler's own error, which does not name the offsets.
      if (isBatch && !options.signal?.aborted)
        logger.log('warn', `${action}: the batch failed`, { code: WORKER_CODE });
      throw error;
    } finally {
      isHandling = false;
    }
  }
}

export function gapError(
  action: string,
  stored: Position,
  { state, position }: LocatedPosition,
  remedy = GAP_REMEDY,
): RefusedError {
  const { offset, cluster } = parseCursor(stored.cursor);
  if (state === 'log-replaced') {
    const isLocal = parseCursor(position.cursor).cluster === cluster;
    const origin = isLocal ? 'is in' : 'is from another cluster, whose log had other records, or from';
    return refusalForGap(
      `${action}: its offset ${offset} ${origin} an earlier log of this name`,
      'no-such-log',
      remedy,
    );
  }
  const trimmedRange = `records ${offset} to ${parseCursor(position.cursor).offset - 1}`;
  return refusalForGap(`${action}: ${trimmedRange} were trimmed unread`, 'trimmed-away', remedy);
}
