/** Named log consumers. Each has a lock, which admits one instance at a time, and a key with its position. */

import { CODES } from '../../base/codes.ts';
import { RefusedError, UsageError } from '../../base/errors.ts';
import { sleep } from '../../base/ports.ts';
import type { LogInfo } from '../../state-machine/commands.ts';
import { awaitNotification } from '../callbacks.ts';
import type { AppendLogs } from '../data/append-log.ts';
import { cursorAt } from '../data/log-record.ts';
import { parseBound } from '../data/period.ts';
import {
  checkFunction,
  checkLogName,
  checkNonNegativeInteger,
  checkSignal,
  checkWait,
  formatValue,
} from '../options/arguments.ts';
import type { LockHandle } from '../options/lock-handle.ts';
import { checkNoOptions, knownOptions } from '../options/validate-names.ts';
import { isRefusal } from '../request/outcome.ts';
import { RETRY_DELAY_MS, type Startup } from '../request/retry.ts';
import { BRIEF_BYTES } from './consumer-history.ts';
import {
  formatPosition,
  locatePosition,
  type Position,
  parseCursor,
  parsePosition,
  positionAt,
  positionAtTime,
  positionForms,
  withHistory,
} from './consumer-position.ts';
import {
  type BatchHandler,
  type ConsumeOptions,
  type Consumer,
  ConsumerRun,
  type RecordHandler,
} from './consumer-run.ts';
import { firstWithin, fullTableWarning, writeState } from './full-tables.ts';
import { CONSUMERS_PREFIX, lockName } from './layout.ts';
import { isRetryable, type Primitives, releaseQuietly, withTryLock } from './steps.ts';
import { checkTimeLimit } from './time-limit.ts';

/** How long a consumer that does not follow its log waits for the cluster at its start. It covers a boot. */
const BATCH_START_WAIT_MS = 120_000;

export const startWaitMs = ({ waitMs, follow }: Consumer['options']): number | undefined =>
  waitMs ?? (follow === false ? BATCH_START_WAIT_MS : undefined);

/** The options of `consumers.seek`. */
export interface SeekOptions {
  /** Called instead of failing if trimmed or untimed records may lie after the Date. The seek then skips them. */
  readonly onGap?: ((error: RefusedError) => void) | undefined;
}

const checkSeekOptions = knownOptions<SeekOptions>('{ onGap }', { onGap: 'value' });

/** A consumer and its progress. */
export interface ConsumerInfo {
  /** The name of the log. */
  readonly log: string;
  /** The name of the consumer. */
  readonly name: string;
  /** The lock that its running instance holds. */
  readonly lock: string;
  /** The offset of the next record to consume. */
  readonly offset: number;
  /** The number of records that it has not consumed, including trimmed ones. */
  readonly lag: number;
  /** Any state but `ok` is a gap: unconsumed records were trimmed, or the log was recreated or deleted. */
  readonly state: 'ok' | 'trimmed' | 'log-replaced' | 'log-deleted';
}

const checkOptions = knownOptions<Consumer['options']>("{ from: 'end' }", {
  batch: 'value',
  from: 'value',
  follow: 'switch',
  waitMs: 'value',
  ttlMs: 'value',
  timeLimitMs: 'value',
  holder: 'value',
  signal: 'value',
  onQueued: 'value',
  onGap: 'value',
  onOutage: 'value',
});

/** Checks the values that a consumer and a queue's worker have in common. Each checks the options' names itself. */
export function checkConsumeArguments(handler: unknown, options: Consumer['options'], action: string): void {
  if (typeof handler !== 'function') throw new UsageError(`${action}: the handler is not a function`);
  checkSignal(options.signal, action);
  checkWait(options.waitMs ?? 0, action);
  checkTimeLimit(options.timeLimitMs, action);
  checkFunction(options.onGap, 'onGap', action);
  checkFunction(options.onOutage, 'onOutage', action);
  if (![undefined, 'start', 'end'].includes(options.from as string))
    throw new UsageError(`${action}: from is ${formatValue(options.from)}, neither "start" nor "end"`);
}

const lockPrefix = (log: string): string => `${log}.consumer.`;

function lockAndKey(
  log: string,
  name: string,
  action: string,
): { readonly lock: string; readonly key: string } {
  checkLogName(log, action);
  return {
    lock: lockName(name, action, { prefix: lockPrefix(log) }),
    key: `${CONSUMERS_PREFIX}${log}@${name}`,
  };
}

/** Log consumers that remember their position, available as `client.consumers`. */
export class Consumers {
  readonly #client: Primitives;
  readonly #logs: AppendLogs;
  readonly #startup: Startup;

  constructor(client: Primitives, logs: AppendLogs, startup: Startup) {
    this.#client = client;
    this.#logs = logs;
    this.#startup = startup;
  }

  /**
   * Calls `handler` for each record of a log, in order and at least once, starting at the position of the consumer
   * `name`. One instance of a consumer runs at a time, and the others wait. The call continues through outages, also
   * at its start unless `timeoutMs` was passed to `connect`. `waitMs` limits that wait.
   * The names of the log and the consumer may have 54 characters together.
   *
   * If the handler throws, the call rejects with that error, and the next instance receives the same record. If the
   * error is due to an outage or the loss of the lock, the call queues again instead.
   *
   * @throws RefusedError with reason no-such-log, trimmed-away or records-lost; see `onGap`
   */
  async consume<Batch extends number | undefined = undefined>(
    log: string,
    name: string,
    handler: Batch extends number ? BatchHandler : RecordHandler,
    options: ConsumeOptions<Batch> = {},
  ): Promise<void> {
    const action = `Cannot consume "${log}" as "${name}"`;
    const { key, lock: consumerLock } = lockAndKey(log, name, action);
    checkOptions(options, action);
    const isFromTime = options.from instanceof Date;
    if (isFromTime) parseBound(options.from as Date, 'from', action);
    checkConsumeArguments(handler, isFromTime ? { ...options, from: undefined } : options, action);
    const batch: number = options.batch === undefined ? 1 : options.batch;
    if (!Number.isSafeInteger(batch) || batch < 1)
      throw new UsageError(`${action}: batch is ${formatValue(batch)}, not a positive integer`, 'bad-range');
    const client = this.#client;
    const { ttlMs, holder, signal, onQueued, onOutage } = options;
    // Report a wrong log name now, instead of waiting for the lock.
    const waitMs = startWaitMs(options);
    await this.#startup.run(() => positionAt(client, log, 'end'), { signal, onOutage, waitMs });
    const [logs, logger, warn] = [this.#logs, this.#startup.logger, this.#warning(log, name)];
    const consumer = { client, logs, logger, log, key, action, handler, options, warn };
    let isInOutage = false;
    const onProgress = (): void => {
      isInOutage = false;
    };
    for (; ; await sleep(client.clock, RETRY_DELAY_MS)) {
      let lock: LockHandle | null = null;
      let notified: Promise<void> | undefined;
      try {
        lock = await client.lock(consumerLock, { ttlMs, holder, signal, onQueued });
        return await new ConsumerRun(consumer, lock).run(onProgress);
      } catch (error) {
        signal?.throwIfAborted();
        if (!isRetryable(error) && (lock === null || lock.held)) throw error;
        // An idle consumer makes no progress between outages, but it does regain its lock.
        if (onOutage && (!isInOutage || lock?.held === false))
          notified = awaitNotification(onOutage(error as Error), client.clock);
        isInOutage = true;
      } finally {
        // A slow callback must not keep the lock from another instance.
        const released = lock === null ? undefined : releaseQuietly(lock);
        if (notified !== undefined) await notified.finally(() => released);
        else if (released !== undefined) await released;
      }
    }
  }

  #warning(log: string, name: string): (error: RefusedError) => void {
    return fullTableWarning(this.#startup.logger, `consumer "${name}" of "${log}" stores fewer checksums`);
  }

  /** Lists the consumers of one log or of all, with their lag. */
  async list(log?: string): Promise<ConsumerInfo[]> {
    checkNoOptions(arguments[1], 'Cannot list the consumers');
    if (log !== undefined) checkLogName(log, `Cannot list the consumers of "${log}"`);
    const { entries } = await this.#client.kv.snapshot(
      log === undefined ? CONSUMERS_PREFIX : `${CONSUMERS_PREFIX}${log}@`,
    );
    if (entries.length === 0) return [];
    // The logs are read second, so that no position is beyond the end of its log.
    const logs = new Map((await this.#client.logs.list()).map((info) => [info.name, info]));
    const consumers: ConsumerInfo[] = [];
    const ownCluster = new Set<string>();
    for (const entry of entries) {
      const [logName = '', name] = entry.key.slice(CONSUMERS_PREFIX.length).split('@');
      const position = parsePosition(entry);
      if (name === undefined || position === null) continue;
      const { offset } = parseCursor(position.cursor);
      const info = logs.get(logName);
      const state = info === undefined ? 'log-deleted' : await this.#state(info, position, ownCluster);
      const lag =
        info === undefined ? 0 : Math.max(0, info.count - (state === 'log-replaced' ? info.start : offset));
      consumers.push({ log: logName, name, lock: lockPrefix(logName) + name, offset, lag, state });
    }
    return consumers;
  }

  /** Logs of different clusters can have the same id. `ownCluster` remembers this cluster's, which saves further reads. */
  async #state(log: LogInfo, position: Position, ownCluster: Set<string>): Promise<ConsumerInfo['state']> {
    const { id, offset, cluster } = parseCursor(position.cursor);
    if (id === log.id && ownCluster.has(cluster)) return offset < log.start ? 'trimmed' : 'ok';
    try {
      const located = await locatePosition(this.#client, log.name, position, BRIEF_BYTES);
      ownCluster.add(parseCursor(located.position.cursor).cluster);
      return located.state;
    } catch (error) {
      if (isRefusal(error, 'no-such-log')) return 'log-deleted';
      throw error;
    }
  }

  /**
   * Sets the offset of the next record to consume, creating the consumer if necessary.
   *
   * A Date stands for the first record with at least that time, or for the log's end. The consumer then receives every
   * later record, whatever its time. Records from the future are passed over if an older one follows them.
   *
   * @throws RefusedError with reason lock-is-held if an instance is running, bad-range if the log has no such offset,
   *   or trimmed-away if trimmed or untimed records may lie after that time; see `onGap`
   */
  async seek(
    log: string,
    name: string,
    to: number | 'start' | 'end' | Date,
    options: SeekOptions = {},
  ): Promise<void> {
    const action = `Cannot seek consumer "${name}" of "${log}" to ${formatValue(to)}`;
    checkSeekOptions(options, action);
    checkFunction(options.onGap, 'onGap', action);
    const { key, lock: consumerLock } = lockAndKey(log, name, action);
    if (to instanceof Date) parseBound(to, 'the time', action);
    else if (to !== 'start' && to !== 'end') checkNonNegativeInteger(to, 'the offset', action);
    const client = this.#client;
    const target = await (to instanceof Date
      ? positionAtTime(this.#logs, log, { since: to, onGap: options.onGap })
      : this.#positionOf(log, to, action));
    const position = await withHistory(client, log, target);
    await withTryLock(client, consumerLock, action, (lock) => {
      const put = { put: key, value: formatPosition(position, lock.token) };
      const shorten = (bytes: number) => firstWithin(bytes, positionForms(position, lock.token));
      return writeState(client, [put], { action, lock }, { shorten, warn: this.#warning(log, name) });
    });
  }

  async #positionOf(log: string, to: number | 'start' | 'end', action: string): Promise<Position> {
    const { cursor, next: start, count } = await this.#client.read(log, { limit: 0 });
    const offset = to === 'start' ? start : to === 'end' ? count : to;
    if (offset < start || offset > count)
      throw new RefusedError(
        `${action}: the offset must be ${start} to ${count}`,
        CODES.badRequest,
        'bad-range',
      );
    return { cursor: cursorAt(offset, parseCursor(cursor).identity), checksum: null, history: [] };
  }

  /**
   * Deletes a consumer's position. Deleting a log does not delete its consumers.
   *
   * @throws RefusedError with reason lock-is-held if an instance is running, or no-such-key
   */
  async delete(log: string, name: string): Promise<void> {
    const action = `Cannot delete consumer "${name}" of "${log}"`;
    checkNoOptions(arguments[2], action);
    const { key, lock: consumerLock } = lockAndKey(log, name, action);
    await withTryLock(this.#client, consumerLock, action, (lock) => this.#client.kv.delete(key, { lock }));
  }
}
