/**
 * Reads files in the background, past the page cache and at a limited rate, and reports what is damaged.
 *
 * A check reads every retained record, and then the files that the server can rewrite from memory. A log with newly
 * found damage goes first, whether or not a check is in progress.
 */

import { discard } from '../../base/bytes.ts';
import { crc32c } from '../../base/crc32c.ts';
import { DamagedRecordsError } from '../../base/errors.ts';
import { FILE_CHUNK_BYTES, SCRUB_PAUSE_MS } from '../../base/limits.ts';
import type { Clock, Timer } from '../../base/ports.ts';
import { type FileSource, type KnownBytes, readPart } from '../fs/damaged-files.ts';
import { DamageError } from '../interface.ts';
import { type Log, locate } from '../records/log.ts';
import { readRun } from '../records/runs.ts';
import type { RecordStore } from '../records/store.ts';
import type { Stretch } from './checks-file.ts';

/** A commit may have to wait for one read. An SD card needs about 10 ms for this size. */
const READ_BYTES = 262_144;
/** A step reads FILE_CHUNK_BYTES, and a read counts as at least this much. */
const READ_COST_BYTES_MIN = 16_384;
/** The pause after a step is at least this many times as long as the step, so a slow or busy disk is read more slowly. */
const PAUSE_FACTOR = 9;
/** After a stalled disk or process, the check resumes this soon. */
const PAUSE_MS_MAX = 10_000;

export interface ScrubListener {
  /** The WAL, the snapshot and the identity as they are now. */
  ownFiles(): readonly KnownBytes[];
  onMismatch(file: KnownBytes, error: DamageError): Promise<void>;
  /** Called after each step of a check that is not the last. */
  onProgress(): void;
  onCompleted(): void;
  onError(error: unknown): void;
}

interface Check {
  /** In reverse order. */
  readonly stretches: Stretch[];
  /** Yields the size of each read. */
  readonly ownFiles: AsyncGenerator<number, void>;
}

/** All records, beginning at the fraction `origin` of the logs and of that log's records. */
export function planCheck(logs: readonly Log[], origin: number): Stretch[] {
  const stretches = logs.map(({ id, start, end }): Stretch => [id, start, end.ordinal]);
  const at = Math.floor(origin * logs.length);
  if (stretches[at] === undefined) return [];
  const [id, from, to] = stretches[at];
  const middle = from + Math.floor((origin * logs.length - at) * Math.max(0, to - from));
  return [[id, middle, to], ...stretches.slice(at + 1), ...stretches.slice(0, at), [id, from, middle]];
}

export class Scrubber {
  readonly #records: RecordStore;
  readonly #files: FileSource;
  readonly #clock: Clock;
  readonly #listener: ScrubListener;
  #check: Check | null = null;
  #timer: Timer | null = null;
  #step: Promise<void> | null = null;
  #isClosed = false;

  /** `files` bypasses the page cache. */
  constructor(records: RecordStore, files: FileSource, clock: Clock, listener: ScrubListener) {
    this.#records = records;
    this.#files = files;
    this.#clock = clock;
    this.#listener = listener;
  }

  get isChecking(): boolean {
    return this.#check !== null;
  }

  /** The records that the check in progress has yet to read; null if there is none. */
  get unchecked(): Stretch[] | null {
    return this.#check?.stretches.toReversed() ?? null;
  }

  /** Replaces any check in progress. */
  begin(stretches: readonly Stretch[]): void {
    this.#check = { stretches: stretches.toReversed(), ownFiles: this.#readOwnFiles() };
    this.wake();
  }

  wake(pauseMs = SCRUB_PAUSE_MS): void {
    const hasWork = this.#check !== null || this.#records.damage.suspects.size > 0;
    if (!hasWork || this.#isClosed || this.#timer !== null || this.#step !== null) return;
    this.#timer = this.#clock.after(pauseMs, () => {
      const startedAt = this.#clock.now();
      this.#timer = null;
      this.#step = this.#runStep().then(() => {
        const nextPauseMs = PAUSE_FACTOR * (this.#clock.now() - startedAt);
        this.#step = null;
        this.wake(Math.min(PAUSE_MS_MAX, Math.max(SCRUB_PAUSE_MS, nextPauseMs)));
      });
    });
  }

  async #runStep(): Promise<void> {
    try {
      for (let bytes = 0; bytes < FILE_CHUNK_BYTES && !this.#isClosed;) {
        const readBytes = await this.#readNext();
        if (readBytes === null) return;
        bytes += Math.max(READ_COST_BYTES_MIN, readBytes);
      }
      if (this.#check !== null) this.#listener.onProgress();
    } catch (error) {
      // The error is not damage, but for example a lack of file descriptors. The next step retries.
      this.#listener.onError(error);
    }
  }

  /** Returns the size of the read, or null if nothing is left. */
  async #readNext(): Promise<number | null> {
    const { suspects } = this.#records.damage;
    for (const [log, from] of suspects) {
      const { next, bytes } = await this.#readRecords(log, from, Number.POSITIVE_INFINITY);
      if (next === null) suspects.delete(log);
      else suspects.set(log, next);
      return bytes;
    }
    const check = this.#check;
    if (check === null) return null;
    const stretch = check.stretches.at(-1);
    if (stretch !== undefined) {
      const [id, from, to] = stretch;
      const { next, bytes } = await this.#readRecords(this.#records.log(id), from, to);
      check.stretches.pop();
      if (next !== null) check.stretches.push([id, next, to]);
      return bytes;
    }
    const { done, value } = await check.ownFiles.next();
    if (done !== true) return value;
    if (this.#check !== check) return 0;
    this.#check = null;
    this.#listener.onCompleted();
    return null;
  }

  /** Reads the first records of [from, to). `next` is null if none are left. */
  async #readRecords(
    log: Log | null,
    from: number,
    to: number,
  ): Promise<{ next: number | null; bytes: number }> {
    const records = this.#records;
    if (log !== null && !log.isDeleted && from <= log.start) await records.restore(log, this.#files);
    if (log === null || log.isDeleted) return { next: null, bytes: 0 };
    const { segment, ...range } = locate(log, { from: Math.max(from, log.start), to });
    if (range.from >= range.to) return { next: null, bytes: 0 };
    const until = (next: number) => (next < Math.min(to, log.written.ordinal) ? next : null);
    try {
      const run = await records.reads.track(
        readRun(this.#files, segment, { ...range, bytesMax: READ_BYTES }),
      );
      const bytes = run.data.length + run.entries.length;
      discard(run.data);
      discard(run.entries);
      return { next: until(range.from + run.count), bytes };
    } catch (error) {
      if (!(error instanceof DamagedRecordsError)) throw error;
      records.damage.found(log, error);
      return { next: until(error.to), bytes: READ_BYTES / 4 };
    }
  }

  async *#readOwnFiles(): AsyncGenerator<number, void> {
    for (const file of this.#listener.ownFiles()) {
      // The WAL's last segment grows meanwhile.
      const { path, from = 0, size, checksum } = file;
      let found = 0;
      let error: DamageError | null = null;
      for (let at = from; at < size && error === null; at += READ_BYTES) {
        const { bytes, gap } = await readPart(this.#files, path, at, Math.min(READ_BYTES, size - at));
        found = crc32c(bytes, found);
        error = gap?.error ?? null;
        yield bytes.length;
        discard(bytes);
      }
      if (found !== checksum) error ??= new DamageError('it does not match its checksum', path, from);
      if (error !== null) await this.#listener.onMismatch(file, error);
    }
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#timer?.cancel();
    await this.#step;
  }
}
