/**
 * Writes small records durably in whole sectors, bypassing the page cache (O_DIRECT, open(2)). Through the cache, Linux
 * would write whole pages: 4,096 bytes for a record of 200.
 *
 * Invariants:
 * - It writes only over preallocated zeros. A write therefore changes no metadata, and the padding of the last sector
 *   matches the file's contents.
 * - The bytes before a record in its first sector are rewritten unchanged.
 */

import fs from 'node:fs';
import { ALIGNED_BYTES, returnAlignedMemory, takeAlignedMemory } from '../fs/aligned-memory.ts';
import { closeDescriptor, fromCallback, openDescriptor } from '../fs/descriptors.ts';
import { errorCode } from '../fs/file-system.ts';

/** The unit of SD cards, and of most disks. A disk with larger sectors refuses such writes. */
const SECTOR_BYTES = 512;

export class SectorWriter {
  readonly #descriptor: number;
  readonly #memory: Uint8Array;
  /**
   * The file offset at which the last record ended, if the buffer still starts with that record's last sector;
   * otherwise null.
   */
  #end: number | null = null;
  #isUnsupported = false;

  private constructor(descriptor: number, memory: Uint8Array) {
    this.#descriptor = descriptor;
    this.#memory = memory;
  }

  /** Resolves to null if the platform or the file system does not support direct I/O. */
  static async open(path: string): Promise<SectorWriter | null> {
    const { O_RDWR, O_DSYNC, O_DIRECT } = fs.constants;
    const memory = takeAlignedMemory();
    if (memory === null) return null;
    try {
      return new SectorWriter(await openDescriptor(path, O_RDWR | O_DSYNC | O_DIRECT), memory);
    } catch {
      // Fall back to buffered writes. If the error is not specific to direct I/O, it will recur there.
      returnAlignedMemory(memory);
      return null;
    }
  }

  /**
   * The file must hold zeros from `position` to `zerosUntil`. `read` reads from the file. Resolves to false if nothing
   * was written, because the record does not fit or the disk does not support direct I/O.
   */
  async write(
    record: Uint8Array,
    { position, zerosUntil }: { readonly position: number; readonly zerosUntil: number },
    read: (target: Uint8Array, position: number) => Promise<number>,
  ): Promise<boolean> {
    const prefixBytes = position % SECTOR_BYTES;
    const start = position - prefixBytes;
    const size = Math.ceil((prefixBytes + record.length) / SECTOR_BYTES) * SECTOR_BYTES;
    if (this.#isUnsupported || size > ALIGNED_BYTES || start + size > zerosUntil) return false;
    const memory = this.#memory;
    const isPrefixCached = this.#end === position;
    this.#end = null;
    if (!isPrefixCached && (await read(memory.subarray(0, prefixBytes), start)) < prefixBytes) return false;
    memory.set(record, prefixBytes);
    memory.fill(0, prefixBytes + record.length, size);
    if (!(await this.#writeSectors(start, size))) return false;
    const end = position + record.length;
    const last = end - (end % SECTOR_BYTES) - start;
    memory.copyWithin(0, last, last + (end % SECTOR_BYTES));
    this.#end = end;
    return true;
  }

  async #writeSectors(start: number, size: number): Promise<boolean> {
    let done = 0;
    while (done < size) {
      const at = done;
      try {
        done += await fromCallback<number>((end) =>
          fs.write(this.#descriptor, this.#memory, at, size - at, start + at, end),
        );
      } catch (error) {
        // The disk has larger sectors, or a short write ended within a sector.
        if (errorCode(error) !== 'EINVAL') throw error;
        this.#isUnsupported = true;
        return false;
      }
    }
    return true;
  }

  async close(): Promise<void> {
    await closeDescriptor(this.#descriptor);
    returnAlignedMemory(this.#memory);
  }
}
