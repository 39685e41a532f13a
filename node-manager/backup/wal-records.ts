/**
 * The records that the write-ahead log holds beyond the snapshot, grouped by log for a backup. They may be as large as
 * the state, so all but the newest go to a temporary file.
 */

import { randomUUID } from 'node:crypto';
import { Reader, Writer } from '../../core/base/bytes.ts';
import { RECORD_BYTES_MAX } from '../../core/base/limits.ts';
import type { TimedRecord } from '../../core/base/record-page.ts';
import type { FileEffect } from '../../core/state-machine/commands.ts';
import type { OpenFile } from '../../core/storage/fs/file-system.ts';
import { realFileSystem } from '../../core/storage/fs/real-file-system.ts';

const BUFFERED_BYTES_MAX = 4 * 1_048_576;

interface Tail {
  count: number;
  /** The parts of the temporary file that hold the log's older records. */
  readonly extents: { readonly at: number; readonly size: number }[];
  buffer: Writer | null;
  /** The buffer's bytes, from the first read on. */
  finished?: Uint8Array;
}

export class WalRecords {
  readonly #path: string;
  readonly #tails = new Map<number, Tail>();
  #file: OpenFile | null = null;
  #fileBytes = 0;
  #bufferedBytes = 0;

  /** The temporary file is beside the backup, because the data directory may be read-only, and /tmp may be memory. */
  constructor(backupPath: string) {
    this.#path = `${backupPath}.${randomUUID()}`;
  }

  apply(effect: FileEffect): void {
    if (effect.type === 'delete') this.#tails.delete(effect.id);
    if (effect.type !== 'append') return;
    const tail = this.#tails.get(effect.id) ?? { count: 0, extents: [], buffer: null };
    this.#tails.set(effect.id, tail);
    tail.count += 1;
    tail.buffer ??= new Writer();
    const sizeBefore = tail.buffer.size;
    // 0 stands for a record without a time.
    tail.buffer.bytes(effect.data).varint((effect.timeMs ?? -1) + 1);
    this.#bufferedBytes += tail.buffer.size - sizeBefore;
  }

  async spillIfDue(): Promise<void> {
    if (this.#bufferedBytes < BUFFERED_BYTES_MAX) return;
    this.#bufferedBytes = 0;
    if (this.#file === null) {
      this.#file = await realFileSystem.open(this.#path, 'create');
      // A file without a name disappears however the process ends.
      await realFileSystem.remove(this.#path);
    }
    const file = this.#file;
    for (const tail of this.#tails.values()) {
      if (tail.buffer === null) continue;
      const extent = { at: this.#fileBytes, size: tail.buffer.size };
      await tail.buffer.lend((bytes) => file.write(bytes, extent.at));
      tail.extents.push(extent);
      tail.buffer = null;
      this.#fileBytes += extent.size;
    }
  }

  count(id: number): number {
    return this.#tails.get(id)?.count ?? 0;
  }

  async *read(id: number): AsyncGenerator<TimedRecord> {
    const tail = this.#tails.get(id);
    for (const { at, size } of tail?.extents ?? []) {
      const bytes = new Uint8Array(size);
      await this.#file?.read(bytes, at);
      yield* recordsIn(bytes);
    }
    if (!tail?.buffer) return;
    tail.finished ??= tail.buffer.finish();
    yield* recordsIn(tail.finished);
  }

  async close(): Promise<void> {
    await this.#file?.close();
  }
}

function* recordsIn(bytes: Uint8Array): Generator<TimedRecord> {
  for (const reader = new Reader(bytes); reader.remaining > 0;) {
    const [data, time] = [reader.bytes(RECORD_BYTES_MAX), reader.varint()];
    yield { data, timeMs: time === 0 ? undefined : time - 1 };
  }
}
