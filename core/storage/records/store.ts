/**
 * Stores the logs' records in files, which are written after the write-ahead log (WAL). format.ts defines the format
 * and the states that a crash can leave.
 *
 * This class holds the logs' state as of the last applied entry, and serves reads. The worker (worker.ts) updates the
 * files asynchronously.
 */

import { assert, unreachable } from '../../base/assert.ts';
import { crc32c } from '../../base/crc32c.ts';
import { DamagedRecordsError } from '../../base/errors.ts';
import { CONCURRENT_FILE_OPERATIONS_MAX } from '../../base/limits.ts';
import type { RecordPage, RecordRun } from '../../base/record-page.ts';
import type { FileEffect, LogInfo } from '../../state-machine/commands.ts';
import { forEachConcurrently } from '../fs/concurrency.ts';
import type { FileSource } from '../fs/damaged-files.ts';
import type { RecordsState, RetentionSource, Storage } from '../interface.ts';
import type { ManifestFiles } from '../snapshot-file.ts';
import { Damage } from './damage.ts';
import { newSegment, ORIGIN, type Position, STORE_DIRECTORY } from './format.ts';
import { Layout } from './layout.ts';
import {
  appendRecord,
  isPartial,
  type Log,
  lastSegment,
  newLog,
  positionAt,
  type Range,
  Reads,
  readLog,
  readLogTimes,
} from './log.ts';
import type { RecordParts } from './log-files.ts';
import type { RecoveredRecords } from './recovery.ts';
import { RecordWorker } from './worker.ts';

/** What the objects of an unwritten record take, besides its data. */
const PENDING_RECORD_BYTES = 256;

export type StagedEffect = Parameters<Storage['stage']>[0][number];

export interface RecordStoreOptions extends Omit<RecordParts, 'layout' | 'reads' | 'damage'> {
  /** The segment size of the write-ahead log. */
  readonly segmentBytes: number;
}

function toRecordsState({ id, name, start, end }: Log): RecordsState {
  return { id, name, start, count: end.ordinal, bytes: end.bytes, chain: end.chain };
}

export class RecordStore {
  readonly damage: Damage;
  readonly reads = new Reads();
  /** The open files, which are read through the page cache. */
  readonly handles: FileSource;
  readonly #parts: RecordParts;
  readonly #recovered: RecoveredRecords;
  readonly #logs: Map<number, Log>;
  readonly #worker: RecordWorker;
  /** The last result of `firstTime`, since a listing of the logs may be polled. */
  readonly #firstTimes = new WeakMap<Log, { readonly start: number; readonly timeMs: number }>();
  #holdCount = 0;

  private constructor(options: RecordStoreOptions, recovered: RecoveredRecords) {
    this.damage = new Damage(options.logger);
    this.handles = options.handles;
    this.#parts = {
      ...options,
      layout: new Layout(options.segmentBytes),
      reads: this.reads,
      damage: this.damage,
    };
    this.#recovered = recovered;
    this.#logs = new Map(recovered.logs.map((log) => [log.id, log]));
    this.#worker = new RecordWorker(this.#parts, recovered);
  }

  /** Repairs the files after a crash. With very many files, the repair is deferred until the server runs. */
  static async open(options: RecordStoreOptions, recovered: RecoveredRecords): Promise<RecordStore> {
    const store = new RecordStore(options, recovered);
    // A split may have moved records into a new segment, and the previous process may have exited before it synced the
    // directory.
    if (recovered.logs.some((log) => lastSegment(log).first > 0)) {
      await options.fileSystem.syncDirectory(STORE_DIRECTORY);
    }
    if (!recovered.isRepairDeferred) {
      await forEachConcurrently(recovered.logs, CONCURRENT_FILE_OPERATIONS_MAX, (log) =>
        store.#worker.recover(log),
      );
      await store.#worker.files.sweep();
    }
    return store;
  }

  /** Starts the background work. `onFatal` is called if the disk fails. */
  start(onFatal: (error: unknown) => void): void {
    const { logs, isRepairDeferred } = this.#recovered;
    const worker = this.#worker;
    worker.onFatal = onFatal;
    for (const log of logs) {
      const mayNeedRewrite = log.start > 0 || isPartial(log);
      if (!lastSegment(log).exists || (mayNeedRewrite && !isRepairDeferred)) worker.files.changed.add(log);
    }
    worker.startSoon();
    if (isRepairDeferred) worker.recoverLater(logs);
  }

  setRetentionSource(source: RetentionSource): void {
    this.#parts.layout.source = source;
  }

  /** True if the repair of the files was deferred at startup. */
  get isRepairDeferred(): boolean {
    return this.#recovered.isRepairDeferred;
  }

  /** Bytes that were applied and are not yet written into the files. */
  get bufferedBytes(): number {
    return this.#worker.writer.bufferedBytes;
  }

  get bufferedCount(): number {
    return this.#worker.writer.bufferedCount;
  }

  /** The memory that those records take. */
  get bufferedMemoryBytes(): number {
    return this.bufferedBytes + this.bufferedCount * PENDING_RECORD_BYTES;
  }

  /** Bytes of deleted and trimmed segments that the next snapshot frees. */
  get replacedBytes(): number {
    return this.#worker.files.replacedBytes;
  }

  /** The state of every log, including records that are not written yet. */
  states(): RecordsState[] {
    return Array.from(this.#logs.values(), toRecordsState);
  }

  logs(): Log[] {
    return [...this.#logs.values()];
  }

  log(id: number): Log | null {
    return this.#logs.get(id) ?? null;
  }

  /** Repairs what needs no copy, if `files` shows that anything of it is damaged. */
  async restore(log: Log, files: FileSource): Promise<void> {
    const { repair } = this.#worker;
    if (await this.reads.track(repair.needsRestoring(log, files)))
      await this.#worker.runRepair(log, () => repair.restore(log, files));
  }

  /** Writes a copy over the damaged records with which it begins. Resolves to false if it was not used. */
  install(log: Log, run: RecordRun): Promise<boolean> {
    const { repair } = this.#worker;
    const from = run.before.ordinal;
    return this.#worker.runRepair(log, async () => {
      const range = this.damage.at(log, from);
      if (range === undefined || !(await repair.install(log, run))) return false;
      this.damage.set(log, { from, to: from + run.count }, 'intact');
      this.damage.countRepairs(Math.min(run.count, range.to - from));
      // The copy may have cleared an unreadable block that held the header or the end of the index.
      await repair.restore(log);
      return true;
    });
  }

  state(id: number): RecordsState | null {
    const log = this.#logs.get(id);
    return log === undefined ? null : toRecordsState(log);
  }

  /**
   * Keeps records readable after they are deleted or trimmed, until the returned function is called or disk space runs
   * low.
   */
  hold(): () => void {
    this.#holdCount += 1;
    return () => {
      this.#holdCount -= 1;
      if (this.#holdCount > 0) return;
      this.#worker.releaseHeld();
      this.#worker.startSoon();
    };
  }

  /** Returns the log of this id. Throws a RangeError unless it can be read from `ordinal` on. */
  #readableLog(id: number, ordinal: number): Log {
    const log = this.#logs.get(id) ?? this.#worker.held.get(id);
    if (log === undefined) throw new RangeError(`Cannot read log ${id}: no log has this id`);
    const first = Math.min(log.start, log.heldFrom);
    if (ordinal < first)
      throw new RangeError(`Cannot read log ${id} from ${ordinal}: its first record is ${first}`);
    return log;
  }

  /** Tracks a read, and has the damage that it meets repaired. */
  #track<T>(log: Log, read: Promise<T>): Promise<T> {
    return this.reads.track(read).catch((error: unknown) => {
      if (!(error instanceof DamagedRecordsError)) throw error;
      // The other servers no longer have the records that are only held here.
      if (log.isDeleted || error.from < log.start)
        throw new RangeError(`Cannot read log ${log.id} from ${error.from}: the record was removed`);
      this.damage.found(log, error);
      const known = this.damage.at(log, error.from);
      throw known?.isLost === true ? new DamagedRecordsError(error, known) : error;
    });
  }

  async read(id: number, range: Range): Promise<RecordPage> {
    const log = this.#readableLog(id, range.from);
    return this.#track(log, readLog(this.#parts.handles, log, range));
  }

  async readTimes(id: number, range: Omit<Range, 'bytesMax'>): Promise<readonly number[]> {
    const log = this.#readableLog(id, range.from);
    if (range.from < log.timing.from || range.to > log.end.ordinal)
      throw new RangeError(
        `Cannot read the times of log ${id} from ${range.from} to ${range.to}: it lacks some`,
      );
    return this.#track(log, readLogTimes(this.#parts.handles, log, range));
  }

  async firstTime(id: number): Promise<number | null> {
    const log = this.#logs.get(id);
    if (log === undefined || log.start < log.timing.from || log.start >= log.end.ordinal) return null;
    const { start } = log;
    const cached = this.#firstTimes.get(log);
    if (cached?.start === start) return cached.timeMs;
    const [timeMs] = (await this.readTimes(id, { from: start, to: start + 1 })) as [number];
    this.#firstTimes.set(log, { start, timeMs });
    return timeMs;
  }

  /** The bytes of all records before `ordinal`, and the chain value there. Rejects if the log lacks that position. */
  async before(id: number, ordinal: number): Promise<Omit<Position, 'ordinal'>> {
    const log = this.#readableLog(id, ordinal);
    if (ordinal > log.end.ordinal) {
      throw new RangeError(`Cannot seek to record ${ordinal} of log ${id}: it is beyond the end`);
    }
    const { bytes, chain } = await this.#track(log, positionAt(this.#parts.handles, log, ordinal));
    return { bytes, chain };
  }

  /**
   * Stores records that arrive with another server's snapshot, before the state machine has applied their entries. When
   * it applies them later, these records are skipped.
   */
  stage(effects: readonly StagedEffect[]): void {
    for (const effect of effects) {
      const log = effect.type === 'begin' ? this.#begin(effect) : this.#stageRecord(effect);
      log.staged = log.end.ordinal;
      log.isChanged = true;
    }
    this.#worker.start();
  }

  #begin({ id, name, start, bytes, chain }: Extract<StagedEffect, { type: 'begin' }>): Log {
    if (this.#logs.has(id)) this.#apply({ type: 'delete', id, name });
    return this.#create({ id, name }, this.#worker.files.nextGeneration(), { ordinal: start, bytes, chain });
  }

  #stageRecord({ id, data, timeMs }: Extract<StagedEffect, { type: 'record' }>): Log {
    const { ordinal, chain } = this.#log(id).end;
    return this.#apply({ type: 'append', id, offset: ordinal, data, chain: crc32c(data, chain), timeMs });
  }

  #create({ id, name }: Pick<Log, 'id' | 'name'>, generation: number, base: Position): Log {
    const log = newLog(
      { id, name, start: base.ordinal },
      [newSegment({ id, generation, first: 0 }, { from: Number.POSITIVE_INFINITY }, base)],
      base,
    );
    this.#logs.set(id, log);
    // An earlier log of this id cannot be read any more.
    const earlier = this.#worker.held.get(id);
    if (earlier !== undefined) this.#worker.releaseHeld([earlier]);
    this.#worker.files.changed.add(log);
    return log;
  }

  apply(effects: readonly FileEffect[], options: { readonly isNewEntry: boolean }): void {
    for (const effect of effects) {
      const log = this.#apply(effect);
      log.isChanged ||= options.isNewEntry;
    }
    this.#worker.startSoon();
  }

  #apply(effect: FileEffect): Log {
    if (effect.type === 'create' && !this.#logs.has(effect.id)) return this.#create(effect, 1, ORIGIN);
    const log = this.#log(effect.id);
    const { writer } = this.#worker;
    switch (effect.type) {
      case 'create':
        assert(log.staged !== null, () => `log ${log.id} is created twice`);
        return log;
      case 'append':
        // The record was already staged from a snapshot. Snapshots hold only committed records, so it is identical.
        if (effect.offset < (log.staged ?? 0)) return log;
        appendRecord(log, effect);
        writer.bufferedBytes += effect.data.length;
        writer.bufferedCount += 1;
        writer.dirty.add(log);
        return log;
      case 'delete':
        this.#beforeRemoval(log);
        log.isDeleted = true;
        this.#logs.delete(log.id);
        return log;
      case 'trim':
        assert(
          effect.before <= log.end.ordinal || log.staged !== null,
          () => `cannot trim before offset ${effect.before}: log ${log.id} ends at ${log.end.ordinal}`,
        );
        if (effect.before <= log.start) return log;
        this.#beforeRemoval(log);
        log.start = effect.before;
        return log;
      default:
        return unreachable(effect);
    }
  }

  #beforeRemoval(log: Log): void {
    this.#worker.files.changed.add(log);
    if (this.#holdCount === 0) return;
    log.heldFrom = Math.min(log.heldFrom, log.start);
    this.#worker.held.set(log.id, log);
  }

  #log(id: number): Log {
    const log = this.#logs.get(id);
    assert(log !== undefined, () => `there is no log ${id}`);
    return log;
  }

  /**
   * Makes every record and link that was applied before this call durable. Returns what the manifest must say about
   * the files, which stay until the next manifest. If the disk is full, waits if `waitsForSpace` is set,
   * and otherwise returns null.
   */
  sync(
    manifest: readonly LogInfo[],
    { waitsForSpace }: { readonly waitsForSpace: boolean },
  ): Promise<ManifestFiles | null> {
    const logs = new Map<Log, number>();
    const timedFrom = new Map<number, number>();
    for (const { id, start, count, bytes, chain } of manifest) {
      const log = this.#log(id);
      const { end } = log;
      assert(
        start === log.start && count === end.ordinal && bytes === end.bytes && chain === end.chain,
        () => `log ${id} does not match the snapshot's manifest`,
      );
      logs.set(log, count);
      if (log.timing.from < count) timedFrom.set(id, log.timing.from);
    }
    assert(logs.size === this.#logs.size, () => `the manifest has ${logs.size} of ${this.#logs.size} logs`);
    const generations = () =>
      new Map(Array.from(logs.keys(), (log) => [log.id, lastSegment(log).generation]));
    return new Promise((resolve) => {
      this.#worker.sync({
        logs,
        waitsForSpace,
        done: (isDurable) => resolve(isDurable ? { generations: generations(), timedFrom } : null),
      });
    });
  }

  /** Called when the snapshot in progress is abandoned. Unpins its segments. */
  abandon(): void {
    void this.#worker.endManifest(false);
  }

  /** Called when the snapshot in progress is durable. Removes the segments that only the previous snapshot needed. */
  retire(): Promise<void> {
    return this.#worker.endManifest(true);
  }

  /** Starts the shutdown: work in flight gets a limited time. */
  closing(): void {
    const { files, writer } = this.#worker;
    // Skip logs that this process has not changed: their files are as the previous process left them, and the next
    // start continues the repair.
    for (const log of this.isRepairDeferred ? [...files.changed, ...writer.dirty] : []) {
      if (log.isChanged) continue;
      files.changed.delete(log);
      writer.drop(log);
    }
    this.#worker.closing();
  }

  /** Writes the remaining records, within the shutdown deadline. The next start replays the rest from the WAL. */
  async close(): Promise<void> {
    await this.#worker.close();
  }

  /** Resolves when no work is left, or when the store has failed. */
  idle(): Promise<void> {
    return this.#worker.idle();
  }
}
