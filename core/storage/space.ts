/**
 * Monitors free disk space and manages the reserve file, `reserve`, which is filled with real data. When a write fails
 * on a full disk, the file shrinks step by step, so that releases, expiries and votes can still be written. Only a
 * snapshot frees space, so the file grows with the state and always covers the next snapshot too.
 *
 * Invariants:
 * - The file never exceeds its target size, and is never refilled while a write waits or a snapshot is written.
 * - It is refilled in steps, each only if twice the step's size is free. Only what the server itself has just freed
 *   returns to it at once, because the program that has filled the disk would otherwise get the reserve bit by bit.
 * - Once the file is empty, a write waits for free space. No data is lost meanwhile.
 */

import { assert } from '../base/assert.ts';
import {
  FILE_CHUNK_BYTES,
  RESERVE_BYTES_MAX,
  RESERVE_BYTES_MIN,
  RESERVE_FRACTION,
  RESERVE_STEP_BYTES,
  SPACE_CHECK_MS,
} from '../base/limits.ts';
import type { Clock, Entropy, Logger, Timer } from '../base/ports.ts';
import { type FileSystem, isNoSpace, withFile } from './fs/file-system.ts';
import type { DiskSpace, SpaceState } from './interface.ts';

export const RESERVE_FILE_NAME = 'reserve';

/** A safety factor for the size of the next snapshot, which is only an estimate. */
const SNAPSHOT_MARGIN = 9 / 8;

/** The storage was closed while an operation waited for free space. */
export class ClosingError extends Error {
  override readonly name = 'ClosingError';
}

export class Space {
  readonly #fileSystem: FileSystem;
  readonly #clock: Clock;
  readonly #entropy: Entropy;
  readonly #logger: Logger;
  readonly #writtenBytes: () => number;
  /** The base size of the reserve file, and the extra size for a large state. */
  #reserveBytes = 0;
  #extraBytes = 0;
  /** The size of the snapshot that is being written. */
  #claimedBytes = 0;
  #requestedBytes = 0;
  #totalBytes = 0;
  #writtenBytesAtCheck = 0;
  #reserveFileBytes = 0;
  #freeBytes = 0;
  #checkedAt = 0;
  #waitingWrites = 0;
  #closed = false;
  #refilling = false;
  #timer: Timer | null = null;
  #wakeUps = new Set<() => void>();
  /** Serializes resizing the reserve file and querying the free space. */
  #queueTail: Promise<unknown> = Promise.resolve();
  #queuedOperations = 0;
  #reportedState: SpaceState = 'ok';
  /** When a write last stopped waiting for free space. */
  #waitEndedAt = Number.NEGATIVE_INFINITY;
  #onError: (error: unknown) => void = () => {};

  constructor(options: {
    readonly fileSystem: FileSystem;
    readonly clock: Clock;
    readonly entropy: Entropy;
    readonly logger: Logger;
    /** How many bytes the storage has written so far. */
    readonly writtenBytes: () => number;
  }) {
    this.#writtenBytes = options.writtenBytes;
    this.#fileSystem = options.fileSystem;
    this.#clock = options.clock;
    this.#entropy = options.entropy;
    this.#logger = options.logger;
  }

  /** Finds the reserve file, and creates or refills it if there is space. */
  async open(options: { readonly reserveBytes: number | null }): Promise<void> {
    const { freeBytes, totalBytes } = await this.#fileSystem.space('.');
    const proportionalBytes = Math.min(RESERVE_BYTES_MAX, Math.floor(totalBytes * RESERVE_FRACTION));
    this.#totalBytes = totalBytes;
    this.#writtenBytesAtCheck = this.#writtenBytes();
    this.#reserveBytes = options.reserveBytes ?? Math.max(RESERVE_BYTES_MIN, proportionalBytes);
    this.#freeBytes = freeBytes;
    this.#checkedAt = this.#clock.now();
    this.#reserveFileBytes = (await this.#fileSystem.status(RESERVE_FILE_NAME))?.size ?? 0;
    // The reserve file keeps its size until the server reports the size of its state.
    this.#extraBytes = Math.max(0, this.#reserveFileBytes - this.#reserveBytes);
    await this.#serialize(() => this.#refill({ takesAll: this.#reserveFileBytes > 0 }));
    this.#reportState();
  }

  /** Sets the handler for failures in the background: the storage's fatal handler. */
  onError(listener: (error: unknown) => void): void {
    this.#onError = listener;
  }

  get state(): SpaceState {
    this.refresh();
    return this.#currentState();
  }

  get freeBytes(): number {
    this.refresh();
    return this.#freeBytes;
  }

  get reserveFileBytes(): number {
    return this.#reserveFileBytes;
  }

  get isShort(): boolean {
    if (this.#spareBytes >= this.#requestedBytes) this.#requestedBytes = 0;
    return this.state !== 'ok' || this.#requestedBytes > 0;
  }

  requestSpace(bytes: number): void {
    this.#requestedBytes = bytes;
  }

  /**
   * Reports the space left for new data. `pendingBytes` are not written yet but certainly will be, so they count as
   * used.
   */
  room(pendingBytes: number, walBytes: number): DiskSpace {
    const { isShort } = this;
    const bytes = this.#spareBytes - (this.#writtenBytes() - this.#writtenBytesAtCheck) - pendingBytes;
    return {
      bytes,
      walBytes,
      isShort,
      reserveBytes: this.#reserveBytes,
      isScarce: this.#freeBytes < this.#totalBytes / 10,
    };
  }

  /**
   * Sizes the reserve file for a snapshot of `bytes`. A quarter of the base reserve is meant for a snapshot, and the
   * file grows by whatever a larger one needs.
   */
  expectSnapshot(bytes: number): void {
    const step = this.#reserveBytes / 4;
    if (step === 0) return;
    const neededExtraBytes = Math.ceil(Math.max(0, Math.ceil((bytes * SNAPSHOT_MARGIN) / step) - 1) * step);
    // Resizing on every change of the state's size would wear the disk.
    const toleranceBytes =
      this.#currentState() === 'ok' ? Math.max(this.#reserveBytes, this.#extraBytes / 4) : step;
    if (neededExtraBytes > this.#extraBytes || neededExtraBytes < this.#extraBytes - toleranceBytes)
      this.#extraBytes = neededExtraBytes;
  }

  get #reserveTargetBytes(): number {
    return this.#reserveBytes + this.#extraBytes;
  }

  /** The free space if the reserve file had its target size. A snapshot in progress uses its share of the reserve. */
  get #spareBytes(): number {
    const borrowedBytes = Math.min(this.#claimedBytes, this.#extraBytes);
    return this.#freeBytes + this.#reserveFileBytes - this.#reserveTargetBytes + borrowedBytes;
  }

  #currentState(): SpaceState {
    if (this.#waitingWrites > 0) return 'full';
    return this.#reserveFileBytes < this.#reserveBytes || this.#spareBytes < this.#reserveBytes
      ? 'low'
      : 'ok';
  }

  /**
   * Queries the free space if the last sample is old or much was written since. Writes only to resize the reserve file.
   */
  refresh(): void {
    const isSampleStale =
      this.#clock.now() - this.#checkedAt >= SPACE_CHECK_MS ||
      this.#writtenBytes() - this.#writtenBytesAtCheck > Math.max(RESERVE_STEP_BYTES, this.#reserveBytes / 4);
    if (this.#closed || this.#queuedOperations > 0 || !isSampleStale) return;
    this.#serialize(async () => {
      await this.#sampleFreeSpace();
      if (this.#reserveFileBytes > this.#reserveTargetBytes)
        await this.#resize(this.#reserveTargetBytes).then(() => this.#sampleFreeSpace());
      if (this.#waitingWrites === 0) await this.#refill();
      this.#reportState();
    }).catch((error) => this.#onError(error));
  }

  async #sampleFreeSpace(): Promise<void> {
    this.#checkedAt = this.#clock.now();
    const writtenBytes = this.#writtenBytes();
    this.#freeBytes = (await this.#fileSystem.space('.')).freeBytes;
    this.#writtenBytesAtCheck = writtenBytes;
  }

  /** Logs a change of the state, and keeps checking while the state is not 'ok'. */
  #reportState(): void {
    const present = this.#currentState();
    // A write that has just stopped waiting may fail again. Keep reporting 'full' until it has had time to succeed.
    const isRetrying =
      this.#reportedState === 'full' && this.#clock.now() - this.#waitEndedAt < SPACE_CHECK_MS;
    const state = isRetrying ? 'full' : present;
    if (state !== this.#reportedState) {
      this.#reportedState = state;
      const level = state === 'ok' ? 'info' : 'warn';
      this.#logger.log(level, `disk space is ${state}`, {
        freeBytes: this.#freeBytes,
        reserve: this.#reserveFileBytes,
      });
    }
    if (state === 'ok' || this.#closed || this.#timer !== null) return;
    this.#timer = this.#clock.after(SPACE_CHECK_MS, () => {
      this.#timer = null;
      this.refresh();
      this.#reportState();
    });
  }

  /**
   * Shrinks the reserve file for a write of `bytes` that failed on a full disk. Returns true if the caller should
   * retry, and false if the reserve is exhausted.
   */
  makeRoom(bytes: number): Promise<boolean> {
    assert(bytes >= 0, () => `cannot free ${bytes} bytes`);
    return this.#serialize(async () => {
      if (this.#reserveFileBytes === 0) return false;
      const steps = Math.max(1, Math.ceil(bytes / RESERVE_STEP_BYTES));
      await this.#resize(Math.max(0, this.#reserveFileBytes - steps * RESERVE_STEP_BYTES));
      await this.#sampleFreeSpace();
      this.#reportState();
      return true;
    });
  }

  /**
   * Releases as much of the reserve as a snapshot of this size needs, until `unclaim`. Returns false and releases
   * nothing if the whole reserve is not enough.
   */
  claim(bytes: number): Promise<boolean> {
    return this.#serialize(async () => {
      await this.#sampleFreeSpace();
      const shortfallBytes = bytes - this.#freeBytes;
      if (shortfallBytes > this.#reserveFileBytes) return false;
      this.#claimedBytes = bytes;
      if (shortfallBytes <= 0) return true;
      await this.#resize(Math.max(0, this.#reserveFileBytes - shortfallBytes - RESERVE_STEP_BYTES));
      await this.#sampleFreeSpace();
      this.#reportState();
      return true;
    });
  }

  /** Called when the snapshot was aborted, or the files that it replaces were removed. */
  unclaim(): Promise<void> {
    return this.#serialize(async () => {
      await this.#sampleFreeSpace().finally(() => {
        this.#claimedBytes = 0;
      });
    });
  }

  /** Returns free space to a reserve file that has shrunk, however little it is. */
  async reclaim(): Promise<void> {
    while (this.#currentState() === 'low' && this.#reserveFileBytes < this.#reserveTargetBytes) {
      const bytesBefore = this.#reserveFileBytes;
      await this.#serialize(() => this.#sampleFreeSpace().then(() => this.#refill({ takesAll: true })));
      if (this.#closed || this.#reserveFileBytes <= bytesBefore) return;
    }
  }

  /** Waits until `bytes` appear to be free. Throws a ClosingError if the storage is closed meanwhile. */
  async waitForRoom(bytes: number): Promise<void> {
    this.#waitingWrites += 1;
    this.#reportState();
    try {
      do {
        if (this.#closed) throw new ClosingError('the storage is being closed');
        await this.#pause();
        if (this.#closed) throw new ClosingError('the storage is being closed');
        await this.#serialize(() => this.#sampleFreeSpace());
      } while (this.#freeBytes < bytes);
    } finally {
      this.#waitingWrites -= 1;
      this.#waitEndedAt = this.#clock.now();
      this.#reportState();
    }
  }

  #pause(): Promise<void> {
    return new Promise((resolve) => {
      const wake = () => {
        timer.cancel();
        this.#wakeUps.delete(wake);
        resolve();
      };
      const timer = this.#clock.after(SPACE_CHECK_MS, wake);
      this.#wakeUps.add(wake);
    });
  }

  async #resize(size: number): Promise<void> {
    await withFile(this.#fileSystem, RESERVE_FILE_NAME, 'write', async (file) => {
      await file.truncate(size);
      this.#reserveFileBytes = size;
      // Journalling file systems release freed blocks only after a commit.
      await file.sync();
    });
  }

  async #refill({ takesAll = false } = {}): Promise<void> {
    const reserveBytes = this.#reserveBytes;
    // Other writes may need the reserve meanwhile, so one step adds at most the base size.
    const stepEndBytes =
      this.#reserveFileBytes < reserveBytes
        ? reserveBytes
        : Math.min(this.#reserveTargetBytes, this.#reserveFileBytes + reserveBytes);
    const targetBytes = takesAll
      ? Math.min(stepEndBytes, this.#reserveFileBytes + this.#freeBytes)
      : stepEndBytes;
    const missingBytes = targetBytes - this.#reserveFileBytes;
    const fits = takesAll || this.#freeBytes >= 2 * missingBytes;
    if (missingBytes <= 0 || !fits || this.#refilling || this.#claimedBytes > 0) return;
    this.#refilling = true;
    let size = this.#reserveFileBytes;
    try {
      const present = await this.#fileSystem.status(RESERVE_FILE_NAME);
      const file = await this.#fileSystem.open(RESERVE_FILE_NAME, present === null ? 'replace' : 'write');
      try {
        // Random bytes are incompressible, so the file really occupies its size. File systems compress each part of a
        // file separately, so the same random chunk can be repeated.
        const random = this.#entropy.bytes(Math.min(FILE_CHUNK_BYTES, missingBytes));
        while (size < targetBytes && (takesAll || !this.#closed) && this.#waitingWrites === 0) {
          const chunk = random.subarray(0, targetBytes - size);
          await file.write(chunk, size);
          size += chunk.length;
        }
        await file.sync();
        this.#reserveFileBytes = size;
      } catch (error) {
        if (!isNoSpace(error)) throw error;
        await file.truncate(this.#reserveFileBytes);
      } finally {
        await file.close();
      }
    } catch (error) {
      if (!isNoSpace(error)) throw error;
    } finally {
      this.#refilling = false;
    }
    await this.#sampleFreeSpace();
  }

  #serialize<T>(work: () => Promise<T>): Promise<T> {
    this.#queuedOperations += 1;
    const result = this.#queueTail.then(work).finally(() => {
      this.#queuedOperations -= 1;
    });
    this.#queueTail = result.catch(() => {});
    return result;
  }

  /** Fails all operations that wait for free space with a ClosingError. */
  async close(): Promise<void> {
    this.#closed = true;
    this.#timer?.cancel();
    this.#timer = null;
    for (const wake of [...this.#wakeUps]) wake();
    await this.#queueTail;
  }
}
