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
import { closeDescriptor, fromCallback, openDescriptor } from '../fs/descriptors.ts';
import { errorCode } from '../fs/file-system.ts';

/** The unit of SD cards, and of most disks. A disk with larger sectors refuses such writes. */
const SECTOR_BYTES = 512;
/** The size of the aligned buffer: one page of WebAssembly memory. */
const MEMORY_BYTES = 65_536;

/** Node's types do not declare WebAssembly. */
interface WebAssemblyApi {
  readonly Memory: new (pages: {
    readonly initial: number;
    readonly maximum: number;
  }) => { readonly buffer: ArrayBuffer };
}

/**
 * Buffers of closed writers, for reuse. Each reserves 10 GB of address space until it is garbage collected, and a
 * process on a Raspberry Pi may have only 512 GB.
 */
const freeBuffers: Uint8Array[] = [];

/**
 * O_DIRECT needs a sector-aligned buffer, and in Node only WebAssembly memory is always aligned. Returns null if
 * WebAssembly is unavailable or the address space is exhausted.
 */
function alignedMemory(): Uint8Array | null {
  const reused = freeBuffers.pop();
  if (reused !== undefined) return reused;
  const { WebAssembly } = globalThis as unknown as { WebAssembly?: WebAssemblyApi };
  if (WebAssembly === undefined) return null;
  try {
    return new Uint8Array(new WebAssembly.Memory({ initial: 1, maximum: 1 }).buffer);
  } catch (error) {
    if (error instanceof RangeError) return null;
    throw error;
  }
}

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
    const memory = process.platform === 'linux' ? alignedMemory() : null;
    if (memory === null) return null;
    try {
      return new SectorWriter(await openDescriptor(path, O_RDWR | O_DSYNC | O_DIRECT), memory);
    } catch {
      // Fall back to buffered writes. If the error is not specific to direct I/O, it will recur there.
      freeBuffers.push(memory);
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
    if (this.#isUnsupported || size > MEMORY_BYTES || start + size > zerosUntil) return false;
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
    freeBuffers.push(this.#memory);
  }
}
