/**
 * The record store's worker. It reconciles the files with the in-memory logs, in rounds. A round frees space, repairs
 * damage, writes records, syncs for a snapshot, and reclaims trimmed records, in that order. It works from the current
 * state instead of a queue of operations, so a WAL replay skips changes that later entries undo.
 *
 * Invariants:
 * - Only the worker changes files, one step at a time.
 * - A snapshot's sync covers every record that was applied before the snapshot was requested.
 */

import {
  CLOSE_FILES_MS,
  CONCURRENT_FILE_OPERATIONS_MAX,
  FILE_CHUNK_BYTES,
  LOGS_REPAIRED_AT_ONCE,
  SCRUB_PAUSE_MS,
  SPACE_CHECK_MS,
  UNWRITTEN_RECORDS_MAX,
} from '../../base/limits.ts';
import type { Timer } from '../../base/ports.ts';
import { forEachConcurrently } from '../fs/concurrency.ts';
import { isNoSpace } from '../fs/file-system.ts';
import { ClosingError } from '../space.ts';
import { isPartial, type Log, lastSegment } from './log.ts';
import { LogFiles, type RecordParts } from './log-files.ts';
import { Reclaimer } from './reclaimer.ts';
import { type RecoveredRecords, truncateInherited } from './recovery.ts';
import { RecordRepair } from './repair.ts';
import { markForVerification } from './verify-marker.ts';
import { RecordWriter } from './writer.ts';

/**
 * After a write, new records are batched for this long, or until LINGER_BYTES are pending. This is safe because the WAL
 * already has them. After an idle period a record is written immediately, so that a client that appends one and then
 * reads the file finds it.
 */
const LINGER_MS = 50;
const LINGER_BYTES = FILE_CHUNK_BYTES;

export interface SyncRequest {
  /** The logs in the snapshot's manifest, each with its end offset. */
  readonly logs: ReadonlyMap<Log, number>;
  /** True: the request waits for space. False: it is refused if its records cannot be written. */
  readonly waitsForSpace: boolean;
  readonly done: (isDurable: boolean) => void;
}

export class RecordWorker {
  readonly files: LogFiles;
  readonly writer: RecordWriter;
  readonly repair: RecordRepair;
  /** The logs with deleted or trimmed records that are kept for a backup or a follower, by id. */
  readonly held = new Map<number, Log>();
  onFatal: (error: unknown) => void = () => {};
  readonly #parts: RecordParts;
  readonly #reclaimer: Reclaimer;
  /** Recovered logs whose files may still be as a crash has left them. The next round takes those that are due. */
  readonly #deferred: Log[] = [];
  readonly #due: Log[] = [];
  #deferredTimer: Timer | null = null;
  readonly #repairs: { readonly log: Log; work(): Promise<boolean>; done(isChanged: boolean): void }[] = [];
  #syncRequest: SyncRequest | null = null;
  readonly #manifestEnds: { readonly isDurable: boolean; readonly done: () => void }[] = [];
  #isWriteDue = false;
  #running: Promise<void> | null = null;
  #waitingForRoom: Promise<void> | null = null;
  #lingerTimer: Timer | null = null;
  #reviewTimer: Timer | null = null;
  #closingTimer: Timer | null = null;
  #lastWriteAt = Number.NEGATIVE_INFINITY;
  #isStopped = false;
  #isClosing = false;

  constructor(parts: RecordParts, recovered: RecoveredRecords) {
    this.#parts = parts;
    this.files = new LogFiles(parts, recovered);
    this.repair = new RecordRepair(parts, this.files);
    this.writer = new RecordWriter(parts, this.files, this.repair);
    this.#reclaimer = new Reclaimer(parts, this.files);
  }

  start(): void {
    this.#lingerTimer?.cancel();
    this.#lingerTimer = null;
    if (this.#isStopped) return;
    this.#isWriteDue = true;
    this.#running ??= Promise.resolve().then(() => this.#run());
  }

  /** Starts now if a log has changed or much data is pending, and otherwise after the batching delay. */
  startSoon(): void {
    const { clock } = this.#parts;
    const isMuch =
      this.writer.bufferedBytes >= LINGER_BYTES || this.writer.bufferedCount >= UNWRITTEN_RECORDS_MAX;
    if (this.files.changed.size > 0 || isMuch) return this.start();
    if (this.writer.dirty.size === 0 || this.writer.blockedBytes !== null) return;
    if (this.#lingerTimer !== null || this.#isStopped) return;
    const waitMs = this.#lastWriteAt + LINGER_MS - clock.now();
    if (waitMs <= 0) this.start();
    else this.#lingerTimer = clock.after(waitMs, () => this.start());
  }

  /** Brings a recovered log's files into the state that the manifest describes, as far as that needs no copy. */
  async recover(log: Log): Promise<void> {
    await this.#unlessFull(() => this.repair.restore(log));
    await truncateInherited(this.#parts, log);
  }

  /** Recovers these logs in the background, a few at a time. */
  recoverLater(logs: readonly Log[]): void {
    this.#deferred.push(...logs);
    if (this.#deferred.length === 0 || this.#isClosing || this.#isStopped) return;
    this.#deferredTimer = this.#parts.clock.after(SCRUB_PAUSE_MS, () => {
      this.#due.push(...this.#deferred.splice(0, LOGS_REPAIRED_AT_ONCE));
      this.start();
    });
  }

  /** Runs a repair of a log between two other steps. Resolves to false if it has changed nothing, or did not run. */
  runRepair(log: Log, work: () => Promise<boolean>): Promise<boolean> {
    if (this.#isStopped || this.#isClosing) return Promise.resolve(false);
    this.start();
    return new Promise((done) => this.#repairs.push({ log, work, done }));
  }

  /** On a full disk, the next check or repair tries again. */
  #unlessFull(work: () => Promise<boolean>): Promise<boolean> {
    return work().catch((error: unknown) => {
      if (isNoSpace(error)) return false;
      throw error;
    });
  }

  async #runRepairs(): Promise<void> {
    for (const { log, work, done } of this.#repairs.slice()) {
      const isChanged = !log.isDeleted && (await this.#unlessFull(work));
      if (isChanged) await this.#reclaimer.restart(log);
      this.#repairs.shift();
      done(isChanged);
    }
  }

  sync(request: SyncRequest): void {
    for (const log of request.logs.keys()) log.syncFrom = log.start;
    this.#syncRequest = request;
    if (this.#isStopped || this.#isClosing) this.#endSync(false);
    else this.start();
  }

  #endSync(isDurable: boolean): void {
    const request = this.#syncRequest;
    this.#syncRequest = null;
    for (const log of request?.logs.keys() ?? []) {
      if (log.isDeleted || log.syncFrom < log.start) this.files.changed.add(log);
      log.syncFrom = Number.POSITIVE_INFINITY;
    }
    request?.done(isDurable);
  }

  /**
   * Called when the snapshot in progress is durable or abandoned. Resolves when the segments that this frees are
   * removed.
   */
  endManifest(isDurable: boolean): Promise<void> {
    if (this.#isStopped) return Promise.resolve();
    this.start();
    return new Promise((done) => this.#manifestEnds.push({ isDurable, done }));
  }

  /** Releases the records that are held for backups and followers. */
  releaseHeld(logs: Iterable<Log> = this.held.values()): void {
    for (const log of logs) {
      log.heldFrom = Number.POSITIVE_INFINITY;
      this.held.delete(log.id);
      this.files.changed.add(log);
    }
  }

  async #run(): Promise<void> {
    try {
      do await this.#round();
      while (!this.#isStopped && this.#hasWork());
    } catch (error) {
      this.#stop();
      await markForVerification(this.#parts.fileSystem, this.#parts.clock);
      this.onFatal(error);
    } finally {
      // This runs in the same event loop turn as the last check for work, so no work can be missed.
      this.#running = null;
      if (this.#isStopped) this.#endRequests();
      else this.#schedule();
    }
  }

  #hasWork(): boolean {
    const isReclaimDue = this.#reclaimer.due.size > 0 && !this.#isClosing;
    return this.#isWriteDue || this.files.changed.size > 0 || isReclaimDue;
  }

  async #round(): Promise<void> {
    const { writer } = this;
    // Requests that arrive later wait for the next round, which sees the changes that came before them.
    const [sync, isWriteDue] = [this.#syncRequest, this.#isWriteDue];
    this.#isWriteDue = false;
    const mayHaveRoom = await this.#freeSpace();
    if (mayHaveRoom) writer.blockedBytes = null;
    if (this.#repairs.length > 0) await this.#runRepairs();
    if ((isWriteDue || mayHaveRoom) && writer.dirty.size > 0) {
      this.#lastWriteAt = this.#parts.clock.now();
      if (await writer.writeRound(() => this.#isStopped)) this.#isWriteDue ||= writer.blockedBytes === null;
    }
    if (sync !== null && !this.#isStopped) await this.#continueSync(sync);
    if (writer.blockedBytes !== null) this.#waitingForRoom ??= this.#waitForRoom();
    if (!this.#isClosing && !this.#isStopped) await this.#reclaimer.step();
  }

  /** Removes what is no longer needed. Returns true if a write that failed on a full disk is worth retrying. */
  async #freeSpace(): Promise<boolean> {
    const { files, writer } = this;
    const ends = this.#manifestEnds.slice();
    for (const { isDurable } of ends) files.endManifest(isDurable);
    const isShort = () => writer.blockedBytes !== null || this.#parts.space.isShort;
    if (this.held.size > 0 && isShort()) this.releaseHeld();
    await this.#recoverDue();
    const hasChanges = await this.#processChanges();
    const isRemoved = await files.removeRetired();
    for (const { done } of this.#manifestEnds.splice(0, ends.length)) done();
    const isSwept = files.hasLeftovers && isShort() && (await this.#sweep());
    return hasChanges || isRemoved || isSwept;
  }

  async #recoverDue(): Promise<void> {
    const hadDue = this.#due.length > 0;
    const logs = this.#due.splice(0).filter((log) => !log.isDeleted && !this.#isClosing);
    await forEachConcurrently(logs, CONCURRENT_FILE_OPERATIONS_MAX, async (log) => {
      await this.recover(log);
      this.files.changed.add(log);
    });
    if (hadDue) this.recoverLater([]);
  }

  /** Processes created, trimmed and deleted logs. Returns true if there were any. */
  async #processChanges(): Promise<boolean> {
    const { files, writer } = this;
    const hasChanges = files.changed.size > 0;
    for (const log of files.changed) {
      if (this.#isStopped) break;
      files.changed.delete(log);
      if (!log.isDeleted || log.syncFrom !== Number.POSITIVE_INFINITY) {
        files.add(log);
        writer.dirty.add(log);
      } else {
        writer.drop(log);
        const successor = await files.delete(log);
        if (successor !== null) writer.dirty.add(successor);
      }
      files.retire(log);
      if (log.start > 0 || isPartial(log)) this.#reclaimer.due.add(log);
    }
    return hasChanges;
  }

  /** Returns false if the disk has no space for a link. */
  async #sweep(): Promise<boolean> {
    try {
      await this.files.sweep();
      return true;
    } catch (error) {
      if (!isNoSpace(error)) throw error;
      if (await this.#parts.space.makeRoom(0)) return this.#sweep();
      this.writer.blockedBytes ??= 0;
      return false;
    }
  }

  async #continueSync(request: SyncRequest): Promise<void> {
    const { files, writer } = this;
    const isClosing = () => this.#isClosing;
    if (isClosing()) return this.#endSync(false);
    const isWritten = [...request.logs].every(
      ([log, count]) => log.written.ordinal >= count && lastSegment(log).exists,
    );
    if (isWritten && (!files.hasLeftovers || (await this.#sweep()))) {
      this.#endSync(await files.sync(request.logs.keys(), isClosing));
    } else if (writer.blockedBytes === null) this.#isWriteDue = true;
    else if (!request.waitsForSpace) this.#endSync(false);
  }

  async #waitForRoom(): Promise<void> {
    const { space } = this.#parts;
    try {
      // The blocked write may be dropped meanwhile, so reread its size after each wait.
      do await space.waitForRoom(0);
      while (space.freeBytes < (this.writer.blockedBytes ?? 0));
      this.writer.blockedBytes = null;
      this.start();
    } catch (error) {
      this.#stop();
      if (!(error instanceof ClosingError)) this.onFatal(error);
    } finally {
      this.#waitingForRoom = null;
    }
  }

  /** Sets the timers for the work that is left. */
  #schedule(): void {
    const { clock, space } = this.#parts;
    if (this.writer.blockedBytes === null) this.startSoon();
    if (this.#reviewTimer !== null || this.#isClosing) return;
    if (this.held.size === 0 && this.#reclaimer.waiting.size === 0) return;
    this.#reviewTimer = clock.after(SPACE_CHECK_MS, () => {
      this.#reviewTimer = null;
      this.#reclaimer.review();
      if (this.#reclaimer.due.size > 0 || space.isShort) this.start();
      else this.#schedule();
    });
  }

  /**
   * Starts the shutdown. A snapshot that is not synced yet is abandoned, because with many logs its syncs would exceed
   * the shutdown deadline. Other work gets a limited time.
   */
  closing(): void {
    const { clock, logger } = this.#parts;
    this.#isClosing = true;
    this.#deferredTimer?.cancel();
    this.#reviewTimer?.cancel();
    this.start();
    this.#closingTimer = clock.after(CLOSE_FILES_MS, () => {
      logger.log('info', 'the record files lag behind the WAL; the next start updates them');
      this.#stop();
    });
  }

  /** Stops the worker after its current step. */
  #stop(): void {
    this.#isStopped = true;
    this.#lingerTimer?.cancel();
    this.#lingerTimer = null;
    this.#reviewTimer?.cancel();
    if (this.#running === null) this.#endRequests();
  }

  #endRequests(): void {
    this.#endSync(false);
    for (const { done } of this.#manifestEnds.splice(0)) done();
    for (const { done } of this.#repairs.splice(0)) done(false);
  }

  async close(): Promise<void> {
    await this.idle();
    this.#stop();
    this.#closingTimer?.cancel();
  }

  /** Resolves when no work is left, or when the worker has stopped. */
  async idle(): Promise<void> {
    const isBlocked = () => this.writer.blockedBytes !== null && this.#waitingForRoom !== null;
    while (this.#running !== null || this.#lingerTimer !== null || isBlocked()) {
      if (this.#lingerTimer !== null) this.start();
      await (this.#running ?? this.#waitingForRoom);
    }
  }
}
