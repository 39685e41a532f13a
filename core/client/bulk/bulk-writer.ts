/**
 * The bulk writer, `client.appendAll`. One batch is in flight at a time, which keeps the order. The next batch has the
 * records that have arrived in the meantime, so a slow producer's record leaves at once and alone.
 *
 * Invariants:
 * - A record leaves the buffer only when it is known to be in the log.
 * - Records that may be in the log without a confirmation are reported, whether they are sent again or the call fails.
 */

import { UsageError } from '../../base/errors.ts';
import { BATCH_RECORDS_MAX } from '../../base/limits.ts';
import { type Logger, monotonicNow, type Timer } from '../../base/ports.ts';
import type { TransactionWrite } from '../../state-machine/commands.ts';
import { whenAborted } from '../callbacks.ts';
import { checkWriteOptions } from '../data/fence.ts';
import {
  checkFunction,
  checkIdempotencyKey,
  checkLockName,
  checkLogName,
  checkSignal,
} from '../options/arguments.ts';
import type { FenceOptions, WriteOptions } from '../options/types.ts';
import { knownOptions } from '../options/validate-names.ts';
import { explainFullTable } from '../recipes/steps.ts';
import { afterDoubt } from '../request/indefinite-errors.ts';
import { isRefusal, needsNextVersion } from '../request/outcome.ts';
import { OuterTokenError } from '../session/outer-token-error.ts';
import type { Sessions } from '../session/sessions.ts';
import { makeRoom } from './abandoned-positions.ts';
import { Backdating, CLOCK_STEP } from './backdating.ts';
import type { BulkClient, BulkContext } from './context.ts';
import {
  ImportPosition,
  NO_RECORDS,
  type PositionChange,
  RECORD_BYTES_MAX_WITH_POSITION,
} from './import-position.ts';
import { isForgotten, NumberedWrites } from './numbered-writes.ts';
import { outlasting } from './outages.ts';
import { OwnLock } from './own-lock.ts';
import { type Batch, RecordBuffer } from './record-buffer.ts';
import type { AppendAllOptions, AppendAllResult, RecordSource } from './types.ts';

/** How long an aborted call waits for the batch in flight, so that it rarely leaves records in doubt. */
const ABORT_WAIT_MS = 500;

const checkOptions = knownOptions<AppendAllOptions>('{ lock }', {
  lock: 'value',
  lockPerBatch: 'switch',
  token: 'value',
  idempotencyKey: 'value',
  backdate: 'switch',
  onTimesDropped: 'value',
  signal: 'value',
  onBatch: 'value',
  onDoubt: 'value',
  onOutage: 'value',
});

export async function appendAll(
  parts: { readonly client: BulkClient; readonly sessions: Sessions; readonly logger: Logger },
  log: string,
  records: RecordSource,
  options: AppendAllOptions,
): Promise<AppendAllResult> {
  const { client, sessions, logger } = parts;
  const action = `Cannot append to "${log}"`;
  checkArguments(log, records, options, action);
  const signal = options.signal ?? new AbortController().signal;
  signal.throwIfAborted();
  const warn = ({ message }: Error): void => logger.log('warn', `Waiting for the cluster: ${message}`);
  const outlast = outlasting(client.clock, signal, options.onOutage ?? warn);
  return new BulkWriter({ client, sessions, log, action, signal, outlast }, records, options).run();
}

function checkArguments(log: string, records: RecordSource, options: AppendAllOptions, action: string): void {
  checkLogName(log, action);
  const isObject = typeof records === 'object' && records !== null && !ArrayBuffer.isView(records);
  if (!isObject || !(Symbol.iterator in records || Symbol.asyncIterator in records))
    throw new UsageError(`${action}: records is not an iterable of records; for one record, use append`);
  checkWriteOptions(options as WriteOptions, checkOptions, action);
  const { lock, lockPerBatch, token, idempotencyKey } = options;
  if (typeof lock === 'string') checkLockName(lock, `${action} under lock "${lock}"`);
  else if (lockPerBatch === true)
    throw new UsageError(`${action}: lockPerBatch needs the name of a lock as lock`);
  if (lock !== undefined && token !== undefined)
    throw new UsageError(`${action}: pass a lock or a token, not both`);
  if (idempotencyKey !== undefined) checkIdempotencyKey(idempotencyKey, action);
  checkSignal(options.signal, action);
  for (const name of ['onBatch', 'onDoubt', 'onOutage', 'onTimesDropped'] as const)
    checkFunction(options[name], name, action);
}

class BulkWriter {
  readonly #context: BulkContext;
  readonly #options: AppendAllOptions;
  readonly #buffer: RecordBuffer;
  readonly #writes: NumberedWrites;
  readonly #lock: OwnLock | null;
  readonly #backdating: Backdating;
  /** Lowered after the refusal of a time, until that record is alone. The records before it are then in the log. */
  #batchRecordsMax = BATCH_RECORDS_MAX;
  #dropsTimes = false;
  #position: ImportPosition | null = null;
  readonly #result = { appended: 0, skipped: 0, resent: 0 };
  /** Skipped records whose checksum cannot be compared yet. */
  #unverifiedCount = 0;
  /** The records of the transaction that is being committed. */
  #sentCount = 0;
  /** The records at the head of the buffer whose outcome the servers have forgotten. */
  #forgottenCount = 0;
  /** True once the whole input is in the log. The call then succeeds, whatever becomes of its position. */
  #isComplete = false;
  /** True once the call has rejected. A late response must then not reach the caller. */
  #hasFailed = false;

  constructor(context: BulkContext, records: RecordSource, options: AppendAllOptions) {
    const { lock, lockPerBatch } = options;
    this.#context = context;
    this.#options = options;
    this.#writes = new NumberedWrites(context);
    this.#backdating = new Backdating(context);
    this.#lock = typeof lock === 'string' ? new OwnLock(context, lock, lockPerBatch === true) : null;
    this.#buffer = new RecordBuffer(records, context.client.clock, context.action);
  }

  async run(): Promise<AppendAllResult> {
    const { client, signal } = this.#context;
    let timer = null as Timer | null;
    let stopListening = (): void => {};
    const gaveUp = new Promise<never>((_resolve, reject) => {
      stopListening = whenAborted(signal, () => {
        this.#buffer.close();
        timer = client.clock.after(ABORT_WAIT_MS, () => reject(signal.reason));
      });
    });
    try {
      await Promise.race([this.#writeAll(), gaveUp]);
      return this.#result;
    } catch (error) {
      if (this.#isComplete) return this.#result;
      this.#hasFailed = true;
      const count = this.#doubtCount;
      if (count > 0) this.#options.onDoubt?.({ index: this.#index, count, isResent: false });
      signal.throwIfAborted();
      throw count > 0 ? afterDoubt(error) : error;
    } finally {
      stopListening();
      timer?.cancel();
    }
  }

  /** The position in the input of the first record that is not reported yet. */
  get #index(): number {
    return this.#result.appended + this.#result.skipped;
  }

  get #doubtCount(): number {
    return Math.max(this.#forgottenCount, this.#writes.isInDoubt ? this.#sentCount : 0);
  }

  async #writeAll(): Promise<void> {
    const { idempotencyKey } = this.#options;
    try {
      if (idempotencyKey !== undefined)
        this.#position = await ImportPosition.open(this.#context, idempotencyKey);
      while (this.#position?.isUnsaved || (await this.#buffer.hasMore())) await this.#step();
      this.#context.signal.throwIfAborted();
      this.#position?.checkEndOfInput();
      this.#isComplete = true;
      await this.#position?.finish();
    } finally {
      this.#buffer.close();
      this.#position?.close();
      await this.#lock?.release();
    }
  }

  async #step(): Promise<void> {
    const position = this.#position;
    position?.startAfreshIfOther(this.#buffer.peek(1));
    if (position !== null && position.skipCount > 0) return this.#skip(position);
    const batch = await this.#send().catch((error: unknown) => this.#recover(error));
    if (batch === null) return;
    const { count, offset } = batch;
    const forgottenCount = this.#forgottenCount;
    this.#buffer.drop(count);
    this.#forgottenCount = 0;
    this.#batchRecordsMax = BATCH_RECORDS_MAX;
    // A slow callback must not keep the lock from other writers.
    await Promise.all([this.#lock?.appended(offset + count), this.#report(count, offset, forgottenCount)]);
  }

  async #skip(position: ImportPosition): Promise<void> {
    const batch = this.#buffer.peek(position.skipCount);
    position.pass(batch);
    this.#buffer.drop(batch.records.length);
    this.#unverifiedCount += batch.records.length;
    if (position.skipCount > 0) return;
    const count = this.#unverifiedCount;
    this.#unverifiedCount = 0;
    this.#forgottenCount = 0;
    await this.#report(count, null, 0);
  }

  async #report(count: number, offset: number | null, resentCount: number): Promise<void> {
    if (this.#hasFailed) return;
    const index = this.#index;
    this.#result[offset === null ? 'skipped' : 'appended'] += count;
    this.#result.resent += resentCount;
    if (resentCount > 0) this.#options.onDoubt?.({ index, count: resentCount, isResent: true });
    await this.#options.onBatch?.({ index, count, offset });
  }

  /** Commits one transaction. Returns null if that has only changed the position. */
  async #send(): Promise<{ readonly count: number; readonly offset: number } | null> {
    const position = this.#position;
    if (position?.isUnsaved) return this.#store(position, position.advance(NO_RECORDS));
    const needsTime = this.#options.backdate === true && this.#buffer.peek(1).times[0] === null;
    const mayBackdate = needsTime && (await this.#backdating.prepare());
    const { lock, token } = this.#options;
    if (await this.#lock?.acquire(this.#forgottenCount > 0)) this.#forgottenCount = 0;
    const fence = this.#lock?.fence ?? ({ lock, token } as FenceOptions);
    await position?.checkLog();
    const batch = this.#buffer.peek(this.#batchRecordsMax);
    const { records } = batch;
    const times = await this.#givenTimes(batch);
    const first = records[0] as Uint8Array;
    if (position !== null && (position.announced !== null || first.length > RECORD_BYTES_MAX_WITH_POSITION))
      return this.#sendAnnounced(position, times?.slice(0, 1), fence);
    const change = position?.advance(batch);
    const positionSteps = change?.steps ?? [];
    const readTimes = mayBackdate && times === undefined ? this.#backdating.readTimes(batch.readAts) : null;
    const steps: TransactionWrite[] =
      readTimes === null
        ? [this.#appendStep(records, times)]
        : [
            { type: 'append-many', log: this.#context.log, records, times: readTimes, areReadTimes: true },
            CLOCK_STEP,
          ];
    const sentAt = monotonicNow(this.#context.client.clock);
    this.#sentCount = records.length;
    const results = await this.#writes.commit([...positionSteps, ...steps], fence);
    if (readTimes === null) this.#backdating.committedWithoutReadTimes();
    else this.#backdating.committed(sentAt, results.at(-1) as number, readTimes.at(-1) as number);
    if (position?.exists) this.#forgottenCount = 0;
    if (change !== undefined) position?.committed(change, results);
    return { count: records.length, offset: results[positionSteps.length] as number };
  }

  /** The times to send with a batch, if it has any. */
  async #givenTimes({ times }: Batch): Promise<Batch['times'] | undefined> {
    const { onTimesDropped } = this.#options;
    if (times.every((timeMs) => timeMs === null)) return undefined;
    if (!onTimesDropped || this.#backdating.isAvailable || (await this.#backdating.prepare())) return times;
    if (!this.#dropsTimes) onTimesDropped();
    this.#dropsTimes = true;
    return undefined;
  }

  /** An announced record is not backdated, because a rerun must send the same transaction. */
  async #sendAnnounced(position: ImportPosition, times: Batch['times'] | undefined, fence: FenceOptions) {
    const { announced } = position;
    const record = this.#buffer.peek(1);
    if (announced === null) return this.#announce(position, record);
    position.checkAnnounced(record);
    this.#sentCount = 1;
    try {
      const [offset] = await this.#writes.commit([this.#appendStep(record.records, times)], fence, announced);
      this.#backdating.committedWithoutReadTimes();
      position.pass(record);
      return { count: 1, offset: offset as number };
    } catch (error) {
      if (!isForgotten(error)) throw error;
      // The run that announced the record may have sent it, too.
      this.#forgottenCount = 1;
      this.#writes.startOver();
      return this.#announce(position, record);
    }
  }

  async #announce(position: ImportPosition, record: Batch): Promise<null> {
    return this.#store(position, position.announce(record, await this.#writes.reserve()));
  }

  async #store(position: ImportPosition, change: PositionChange): Promise<null> {
    this.#sentCount = 0;
    position.committed(change, await this.#writes.commit(change.steps));
    return null;
  }

  #appendStep(records: Batch['records'], times: Batch['times'] | undefined): TransactionWrite {
    const { log } = this.#context;
    if (times?.some((timeMs) => timeMs !== null)) return { type: 'append-many', log, records, times };
    if (records.length > 1) return { type: 'append-many', log, records };
    return { type: 'append', log, data: records[0] as Uint8Array };
  }

  /** Removes the cause of a refusal, so that the next step succeeds, or else throws it. */
  async #recover(error: unknown): Promise<null> {
    if (isForgotten(error)) {
      this.#forgottenCount = this.#doubtCount;
      this.#writes.startOver();
    } else if (isRefusal(error, 'bad-time') && this.#sentCount > 1)
      this.#batchRecordsMax = Math.floor(this.#sentCount / 2);
    // The cluster has been restored from a backup of an earlier version.
    else if (needsNextVersion(error) && this.#backdating.isAvailable) this.#backdating.forget();
    else if (this.#position !== null && isRefusal(error, 'revision-differs')) await this.#position.load();
    else if (
      this.#lock !== null &&
      isRefusal(error, 'token-not-current') &&
      !(error instanceof OuterTokenError)
    )
      await this.#lock.release();
    else if (!isRefusal(error, 'too-many-keys') || !(await makeRoom(this.#context.client)))
      throw explainFullTable(error, this.#context.action);
    return null;
  }
}
