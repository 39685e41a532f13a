/**
 * Writes the write-ahead log (WAL): one queue, one batch at a time, and one durable write per batch (group commit).
 * format.ts defines the format and the states after a crash.
 *
 * Invariants:
 * - Batches are written in queue order. The next one starts only after the fdatasync of the previous one has returned.
 * - Each write is reported once, after its fdatasync.
 * - A batch that fails on a full disk is truncated, and rewritten from memory when space is available.
 * - Any other failure stops the WAL permanently.
 */

import { assert } from '../../base/assert.ts';
import { hold, release } from '../../base/counted-buffers.ts';
import { BATCH_BYTES_MAX } from '../../base/limits.ts';
import type { Clock, Entropy } from '../../base/ports.ts';
import type { HardState, LogEntry } from '../../raft/types.ts';
import type { KnownBytes } from '../fs/damaged-files.ts';
import { type FileSystem, isNoSpace } from '../fs/file-system.ts';
import type { Durable, StorageCounters, WriteNumber } from '../interface.ts';
import { ClosingError, type Space } from '../space.ts';
import { WalIndex } from './entry-index.ts';
import { entryBytes, RECORD_PREFIX_BYTES } from './format.ts';
import { GroupCommit } from './group-commit.ts';
import type { RecoveredLog } from './recovery.ts';
import { type Position, WalSegments } from './segments.ts';

interface Change {
  readonly hardState?: HardState;
  readonly entries?: readonly LogEntry[];
}

interface QueuedWrite {
  readonly type: 'write';
  readonly change: Change;
  readonly bytes: number;
  readonly durable: Durable;
}

/** Work that must happen between two batches. It settles its own promise. */
interface QueuedTask {
  readonly type: 'task';
  readonly run: () => Promise<void>;
  readonly cancel: (error: Error) => void;
}

export class Wal {
  readonly #segments: WalSegments;
  readonly #space: Space;
  readonly #counters: StorageCounters;
  readonly #segmentBytes: number;
  readonly #groupCommit: GroupCommit;
  readonly #onDurable: (durable: Durable) => void;
  readonly #onFatal: (error: unknown) => void;
  #hardState: HardState;
  #queue: (QueuedWrite | QueuedTask)[] = [];
  #running: Promise<void> | null = null;
  #writeNumber: WriteNumber = 0;
  #unpersistedBytes = 0;
  /** The WAL's last entry including queued writes, and its last durable entry. */
  #lastEntry: Position;
  #lastDurableEntry: Position;
  /** The terms and sizes of the entries after the snapshot, including queued ones. */
  #index: WalIndex;
  /** True if the next write must create a new segment, because the WAL restarts after a snapshot. */
  #mustRestart: boolean;
  /**
   * Writes that wait for a snapshot to become durable: the first one with entries, and all after it. Null if no write
   * has to wait for a snapshot.
   */
  #blockedWrites: QueuedWrite[] | null = null;
  #failed = false;

  constructor(options: {
    readonly fileSystem: FileSystem;
    readonly clock: Clock;
    readonly entropy: Entropy;
    readonly space: Space;
    readonly counters: StorageCounters;
    readonly segmentBytes: number;
    readonly log: RecoveredLog;
    readonly snapshot: Position;
    readonly onDurable: (durable: Durable) => void;
    readonly onFatal: (error: unknown) => void;
  }) {
    this.#segments = new WalSegments(options);
    this.#space = options.space;
    this.#counters = options.counters;
    this.#segmentBytes = options.segmentBytes;
    this.#groupCommit = new GroupCommit(options.clock);
    this.#onDurable = options.onDurable;
    this.#onFatal = options.onFatal;
    const { log, snapshot } = options;
    this.#hardState = log.hardState;
    this.#mustRestart = log.restart;
    const start = log.skipped?.last ?? snapshot;
    this.#index = new WalIndex(start, log.skipped?.bytes);
    for (const entry of log.entries) this.#indexEntry(entry);
    const last = log.entries.at(-1);
    this.#lastEntry = last === undefined ? start : { index: last.index, term: last.term };
    this.#lastDurableEntry = this.#lastEntry;
  }

  get unpersistedBytes(): number {
    return this.#unpersistedBytes;
  }

  get logBytes(): number {
    return this.#index.bytes;
  }

  get fileBytes(): number {
    return this.#segments.bytes;
  }

  get files(): readonly KnownBytes[] {
    return this.#segments.files;
  }

  /** The number of the segment that is being written. */
  get segment(): number {
    return this.#segments.number;
  }

  get stalledMs(): number {
    return this.#segments.stalledMs;
  }

  #indexEntry(entry: LogEntry): void {
    this.#index.put(entry, entryBytes(entry));
    this.#lastEntry = { index: entry.index, term: entry.term };
  }

  /** The term of an entry, including queued ones. Null if the log does not have the entry. */
  termAt(index: number): number | null {
    return this.#index.termAt(index);
  }

  write(change: Change): WriteNumber {
    let bytes = RECORD_PREFIX_BYTES + 32;
    for (const entry of change.entries ?? []) {
      this.#indexEntry(entry);
      // A snapshot may let Raft drop the entry before it is written.
      hold(entry.data);
      bytes += entryBytes(entry);
    }
    this.#writeNumber += 1;
    this.#unpersistedBytes += bytes;
    const durable = { write: this.#writeNumber, index: this.#lastEntry.index, term: this.#lastEntry.term };
    const item = { type: 'write', change, bytes, durable } as const;
    const isBlocked =
      this.#blockedWrites !== null && (this.#blockedWrites.length > 0 || (change.entries ?? []).length > 0);
    if (isBlocked) this.#blockedWrites?.push(item);
    else this.#enqueue(item);
    return this.#writeNumber;
  }

  /**
   * Runs `work` between two batches, after all writes that were queued before. Rejects with the error that `work`
   * throws.
   */
  #task<T>(work: () => Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      const run = () => work().then(resolve, reject);
      this.#enqueue({ type: 'task', run, cancel: reject });
    });
  }

  #enqueue(item: QueuedWrite | QueuedTask): void {
    if (this.#failed) {
      if (item.type === 'task') item.cancel(new Error('the disk has already failed'));
      return;
    }
    this.#queue.push(item);
    // Start immediately, so that the disk works while the caller continues. Waiting would gain nothing, because the
    // caller passes all pending data in one write.
    this.#running ??= this.#run();
    this.#groupCommit.notify();
  }

  #fail(error: unknown): void {
    if (error instanceof ClosingError) return;
    this.stop();
    this.#onFatal(error);
  }

  /**
   * Called when another storage component reports a fatal error. The WAL then writes nothing and reports no write as
   * durable.
   */
  stop(): void {
    this.#failed = true;
    for (const item of this.#queue) {
      if (item.type === 'task') item.cancel(new Error('the disk has failed'));
    }
  }

  async #run(): Promise<void> {
    try {
      while (this.#queue.length > 0 && !this.#failed) await this.#next();
    } catch (error) {
      this.#fail(error);
    } finally {
      // This runs in the same event loop turn as the last check of the queue, so no write can be missed.
      this.#running = null;
    }
  }

  /** Runs the first task in the queue, or commits as many writes as fit a batch. */
  async #next(): Promise<void> {
    const first = this.#queue[0] as QueuedWrite | QueuedTask;
    if (first.type === 'task') {
      this.#queue.shift();
      return first.run();
    }
    while (!this.#isBatchReady()) await this.#groupCommit.wait();
    if (this.#failed) return;
    let count = 0;
    let bytes = 0;
    for (const item of this.#queue) {
      if (item.type === 'task' || (count > 0 && bytes + item.bytes > BATCH_BYTES_MAX)) break;
      count += 1;
      bytes += item.bytes;
    }
    await this.#commit(this.#queue.slice(0, count) as QueuedWrite[], bytes);
    if (this.#failed) return;
    const written = this.#queue.splice(0, count);
    const { lastSyncMs } = this.#segments;
    const waiting = countEntries(this.#queue);
    this.#groupCommit.synced({ written: countEntries(written), waiting, syncMs: lastSyncMs });
    this.#unpersistedBytes -= bytes;
    this.#onDurable({ write: first.durable.write + count - 1, ...this.#lastDurableEntry });
  }

  /**
   * Whether the next batch should start now. A write without entries (a term or a vote) never waits for a group commit,
   * because an election depends on it. Neither does a task.
   */
  #isBatchReady(): boolean {
    const isUrgent = (item: QueuedWrite | QueuedTask): boolean => countEntries([item]) === 0;
    return (
      this.#failed || this.#groupCommit.isComplete(countEntries(this.#queue)) || this.#queue.some(isUrgent)
    );
  }

  async #commit(batch: readonly QueuedWrite[], bytes: number): Promise<void> {
    let hardState: HardState | null = null;
    const entries: LogEntry[] = [];
    for (const { change } of batch) {
      if (change.hardState !== undefined) hardState = change.hardState;
      if (change.entries !== undefined) for (const entry of change.entries) entries.push(entry);
    }
    await this.#retryWhileFull(bytes, async () => {
      // Check on every attempt: an earlier one may have created the new segment and then failed on a full disk.
      const isFull = !this.#segments.isEmpty && this.#segments.size + bytes > this.#segmentBytes;
      if (this.#mustRestart || isFull) await this.#nextSegment();
      await this.#segments.append({ type: 'batch', hardState, entries });
    });
    for (const { data } of entries) release(data);
    if (hardState !== null) this.#hardState = hardState;
    const last = batch.at(-1)?.durable;
    assert(last !== undefined, 'a batch holds at least one write');
    this.#lastDurableEntry = { index: last.index, term: last.term };
    let lowestIndex = Infinity;
    for (const entry of entries) lowestIndex = Math.min(lowestIndex, entry.index);
    if (entries.length > 0) this.#segments.recordEntries(lowestIndex, last.index);
    this.#space.refresh();
  }

  /** Retries `work` while the disk is full. Shrinks the reserve file first, then waits for free space. */
  async #retryWhileFull(bytes: number, work: () => Promise<void>): Promise<void> {
    for (let isRetry = false; ; isRetry = true) {
      try {
        await work();
        // Another program would take whatever the WAL leaves of the released space.
        if (isRetry) this.#space.reclaim().catch((error: unknown) => this.#fail(error));
        return;
      } catch (error) {
        if (!isNoSpace(error)) throw error;
        this.#counters.noSpace += 1;
        // Truncate the partly written batch first.
        await this.#segments.rollBack();
        if (await this.#space.makeRoom(bytes)) this.#segments.preallocates = true;
        else await this.#space.waitForRoom(bytes);
      }
    }
  }

  async #nextSegment(): Promise<void> {
    await this.#segments.begin(this.#lastDurableEntry, this.#hardState);
    this.#mustRestart = false;
  }

  /**
   * Starts a new segment unless the current one is empty, so that a snapshot can replace the old ones. Returns false if
   * the disk is full.
   *
   * With `laterEntries`, which are the entries after that snapshot, it always starts one and writes them again, so that
   * the snapshot replaces all old segments. Recovery relies on no committed entry being written twice.
   */
  rotate(laterEntries?: readonly LogEntry[]): Promise<boolean> {
    const entries = laterEntries ?? [];
    const last = entries.at(-1);
    const isCurrent =
      last === undefined || (last.index === this.#lastEntry.index && last.term === this.#lastEntry.term);
    if (!isCurrent) return Promise.resolve(false);
    for (const { data } of entries) hold(data);
    return this.#task(async () => {
      const mayStay = this.#segments.isEmpty && laterEntries === undefined;
      if (!mayStay && !(await this.#tryWhileFull(() => this.#nextSegment()))) return false;
      if (last === undefined) return true;
      const append = () =>
        this.#segments.append({ type: 'batch', hardState: null, entries }).catch(async (error: unknown) => {
          if (isNoSpace(error)) await this.#segments.rollBack();
          throw error;
        });
      if (!(await this.#tryWhileFull(append))) return false;
      this.#segments.recordEntries((entries[0] as LogEntry).index, last.index);
      return true;
    }).finally(() => {
      for (const { data } of entries) release(data);
    });
  }

  /** Retries `work` while the reserve file can make room. Returns false if it cannot. */
  async #tryWhileFull(work: () => Promise<void>): Promise<boolean> {
    for (;;) {
      try {
        await work();
        return true;
      } catch (error) {
        if (!isNoSpace(error)) {
          this.#fail(error);
          throw error;
        }
        this.#counters.noSpace += 1;
        if (!(await this.#space.makeRoom(0))) return false;
      }
    }
  }

  /**
   * Restarts the WAL after the snapshot at `position`, because the WAL does not reach it or has another term there.
   * This takes effect when `durable` resolves, that is, when the snapshot is durable.
   *
   * New entries wait until then. A new term or vote waits only if an entry was queued before it: a large snapshot is
   * slow on an SD card, a full disk may stay full indefinitely, and meanwhile the other servers may need this voter.
   */
  async restartAfter(position: Position, durable: Promise<void>): Promise<void> {
    this.#index = new WalIndex(position);
    const blockedWrites: QueuedWrite[] = [];
    this.#blockedWrites = blockedWrites;
    try {
      await durable;
    } catch (error) {
      // The waiting writes build on the snapshot, so they can never be written.
      this.stop();
      throw error;
    }
    if (blockedWrites.length === 0) this.#lastEntry = position;
    const restarted = this.#task(async () => {
      this.#lastDurableEntry = position;
      await this.#retryWhileFull(0, () => this.#nextSegment());
      this.#segments.capLastIndex(position.index);
    });
    this.#blockedWrites = null;
    for (const item of blockedWrites) this.#enqueue(item);
    return restarted;
  }

  /** A durable snapshot covers the log up to `position`, and the log has that entry. Drops the entries up to there. */
  forget(position: Position): void {
    assert(
      this.termAt(position.index) === position.term,
      () => `the WAL's entry ${position.index} does not have the snapshot's term ${position.term}`,
    );
    this.#index.forget(position);
  }

  /** Removes segments that hold nothing above `index`, the oldest first. */
  removeCovered(index: number): Promise<void> {
    return this.#segments.removeCovered(index);
  }

  /** Writes everything that is queued and, if `seal` is set, the clean-shutdown marker. No write may follow. */
  async close(options: { readonly seal: boolean }): Promise<void> {
    while (this.#running !== null) await this.#running;
    try {
      const isClean = !this.#failed && this.#queue.length === 0;
      if (options.seal && isClean && !this.#segments.isSealed) await this.#seal();
    } finally {
      await this.#segments.close();
    }
  }

  async #seal(): Promise<void> {
    for (;;) {
      try {
        if (this.#mustRestart) await this.#nextSegment();
        await this.#segments.append({ type: 'seal' });
        return await this.#segments.trim();
      } catch (error) {
        if (!isNoSpace(error)) throw error;
        await this.#segments.rollBack();
        // The seal is optional: without it, the next start cannot detect that the shutdown was clean.
        if (!(await this.#space.makeRoom(0))) return;
      }
    }
  }
}

function countEntries(items: readonly (QueuedWrite | QueuedTask)[]): number {
  let count = 0;
  for (const item of items) if (item.type === 'write') count += item.change.entries?.length ?? 0;
  return count;
}
