/**
 * Reads an iterable of records ahead of the bulk writer.
 *
 * Invariants:
 * - It stops reading while it has two batches, which blocks the producer.
 * - It owns its bytes, so a producer may reuse its buffer.
 * - An error of the input takes the place of the end, so the records before it are still appended.
 */

import { BATCH_RECORDS_MAX, BULK_BATCH_BYTES_MAX } from '../../base/limits.ts';
import { type Clock, monotonicNow } from '../../base/ports.ts';
import { encodeRecord, timeField } from '../options/arguments.ts';
import type { NewRecord, RecordSource } from './types.ts';

export const BUFFERED_RECORDS_MAX = 2 * BATCH_RECORDS_MAX;
const BUFFERED_BYTES_MAX = 2 * BULK_BATCH_BYTES_MAX;
/** Small records are copied into shared blocks, because a buffer for each costs more than sending it. */
const BLOCK_BYTES = 65_536;
/** A producer that never waits would otherwise delay its own records, and the renewals of locks. */
const READING_MS_MAX = 10;

/** Consecutive records. */
export interface Batch {
  readonly records: readonly Uint8Array[];
  /** The time that the producer gave each record, or null. */
  readonly times: readonly (number | null)[];
  /** When each record was taken from the producer, by `monotonicNow`. */
  readonly readAts: readonly number[];
}

export class RecordBuffer {
  readonly #clock: Clock;
  readonly #action: string;
  readonly #records: Uint8Array[] = [];
  readonly #times: (number | null)[] = [];
  readonly #readAts: number[] = [];
  #bytes = 0;
  #readCount = 0;
  #block = new Uint8Array(0);
  #blockUsedBytes = 0;
  #end: { readonly error?: unknown } | null = null;
  #isClosed = false;
  #wakeReader: (() => void) | null = null;
  #wakeWriter: (() => void) | null = null;
  #pauseAt: number;

  /** Begins to read at once, because an iterable such as `readline` drops what it emits before that. */
  constructor(source: RecordSource, clock: Clock, action: string) {
    this.#clock = clock;
    this.#action = action;
    this.#pauseAt = monotonicNow(clock) + READING_MS_MAX;
    this.#read(source).then(
      () => this.#finish({}),
      (error: unknown) => this.#finish({ error }),
    );
  }

  /** Waits for a record. Returns false at the end of the input or after `close`, and throws the input's error. */
  async hasMore(): Promise<boolean> {
    if (this.#records.length === 0 && this.#end === null && !this.#isClosed) {
      await new Promise<void>((resolve) => (this.#wakeWriter = resolve));
      // The records that arrive in the same turn of the event loop join the first one.
      await this.#nextTurn();
    }
    if (this.#isClosed) return false;
    if (this.#records.length === 0 && this.#end !== null && 'error' in this.#end) throw this.#end.error;
    return this.#records.length > 0;
  }

  /** The next batch, which stays in the buffer. A record that exceeds the size of a batch is alone. */
  peek(countMax: number): Batch {
    let [count, bytes] = [0, 0];
    for (const { length } of this.#records) {
      bytes += length;
      if (count === countMax || (count > 0 && bytes > BULK_BATCH_BYTES_MAX)) break;
      count += 1;
    }
    return {
      records: this.#records.slice(0, count),
      times: this.#times.slice(0, count),
      readAts: this.#readAts.slice(0, count),
    };
  }

  drop(count: number): void {
    for (const { length } of this.#records.splice(0, count)) this.#bytes -= length;
    for (const list of [this.#times, this.#readAts]) list.splice(0, count);
    this.#wakeReader?.();
  }

  /** Ends the iteration, as soon as the producer has control no longer. */
  close(): void {
    this.#isClosed = true;
    this.#wakeReader?.();
    this.#wakeWriter?.();
  }

  async #read(source: RecordSource): Promise<void> {
    if (Symbol.asyncIterator in source) {
      for await (const data of source) if (!this.#add(data) && !(await this.#pause())) return;
    } else for (const data of source) if (!this.#add(data) && !(await this.#pause())) return;
  }

  /** Returns whether the reader may continue without a pause. */
  #add(record: string | Uint8Array | NewRecord): boolean {
    const action = `${this.#action}: record ${++this.#readCount}`;
    const isPlain = typeof record !== 'object' || record === null || !('data' in record);
    const data = isPlain ? record : record.data;
    const bytes = encodeRecord(data, action);
    const now = monotonicNow(this.#clock);
    this.#times.push(isPlain ? null : (timeField(record.time ?? undefined, action).timeMs ?? null));
    this.#readAts.push(now);
    this.#records.push(bytes === data ? this.#copy(bytes) : bytes);
    this.#bytes += bytes.length;
    this.#wakeWriter?.();
    this.#wakeWriter = null;
    return !this.#isFull && !this.#isClosed && now < this.#pauseAt;
  }

  #copy(bytes: Uint8Array): Uint8Array {
    if (bytes.length > BLOCK_BYTES / 8) return new Uint8Array(bytes);
    if (this.#blockUsedBytes + bytes.length > this.#block.length)
      [this.#block, this.#blockUsedBytes] = [new Uint8Array(BLOCK_BYTES), 0];
    const start = this.#blockUsedBytes;
    this.#block.set(bytes, start);
    this.#blockUsedBytes += bytes.length;
    return this.#block.subarray(start, this.#blockUsedBytes);
  }

  get #isFull(): boolean {
    return this.#records.length >= BUFFERED_RECORDS_MAX || this.#bytes >= BUFFERED_BYTES_MAX;
  }

  /** Returns false if the buffer was closed. */
  async #pause(): Promise<boolean> {
    while (this.#isFull && !this.#isClosed)
      await new Promise<void>((resolve) => (this.#wakeReader = resolve));
    // The writer sends the next batch first, so that reading overlaps with its commit.
    await this.#nextTurn();
    this.#pauseAt = monotonicNow(this.#clock) + READING_MS_MAX;
    return !this.#isClosed;
  }

  #nextTurn(): Promise<void> {
    return new Promise((resolve) => this.#clock.soon(resolve));
  }

  #finish(end: { readonly error?: unknown }): void {
    this.#end = end;
    this.#wakeWriter?.();
  }
}
