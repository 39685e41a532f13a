/**
 * Writes small records durably, sector by sector and past the kernel's cache (O_DIRECT, open(2)). Through the cache
 * Linux would write whole pages: 4,096 bytes for a record of 200.
 *
 * Invariants:
 * - It writes only where the file already has zeros. So a write changes no metadata, and what fills up the last sector
 *   is there already.
 * - The bytes in front of a record in its first sector are written again as they are.
 */

import fs from 'node:fs';
import { closeDescriptor, later, openDescriptor } from '../fs/descriptors.ts';
import { errorCode } from '../fs/file-system.ts';

/** The unit of SD cards, and of most disks. A disk with larger sectors refuses such writes. */
const SECTOR_BYTES = 512;
/** A page of WebAssembly's memory. */
const MEMORY_BYTES = 65_536;

/** Node's types do not declare WebAssembly. */
interface Assembly {
  readonly Memory: new (pages: {
    readonly initial: number;
    readonly maximum: number;
  }) => { readonly buffer: ArrayBuffer };
}

/**
 * Memory that a closed writer has given back. Each takes 10 GB of address space until the garbage collector finds it,
 * and a process on a Raspberry Pi may have 512 GB.
 */
const spare: Uint8Array[] = [];

/**
 * The kernel takes only memory that begins at a multiple of the sector's size. Of all that a program can get from Node,
 * only WebAssembly's memory always does. Null if this Node has none, or no room for its address space.
 */
function alignedMemory(): Uint8Array | null {
  const given = spare.pop();
  if (given !== undefined) return given;
  const { WebAssembly } = globalThis as unknown as { WebAssembly?: Assembly };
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
  /** The end of the last record. Its sector's bytes are still at the front of the memory; null: they are not. */
  #end: number | null = null;
  #isRefused = false;

  private constructor(descriptor: number, memory: Uint8Array) {
    this.#descriptor = descriptor;
    this.#memory = memory;
  }

  /** Resolves to null if this system or this file system has no such writes. */
  static async open(path: string): Promise<SectorWriter | null> {
    const { O_RDWR, O_DSYNC, O_DIRECT } = fs.constants;
    const memory = process.platform === 'linux' ? alignedMemory() : null;
    if (memory === null) return null;
    try {
      return new SectorWriter(await openDescriptor(path, O_RDWR | O_DSYNC | O_DIRECT), memory);
    } catch {
      // Whatever stands in the way, the file can still be written through the cache, or the error shows there, too.
      spare.push(memory);
      return null;
    }
  }

  /**
   * `zerosUntil`: the file has zeros from `position` to there. `read` reads from the file. Resolves to false if nothing
   * was written, since the record does not suit or the disk does not support it.
   */
  async write(
    record: Uint8Array,
    { position, zerosUntil }: { readonly position: number; readonly zerosUntil: number },
    read: (target: Uint8Array, position: number) => Promise<number>,
  ): Promise<boolean> {
    const inFront = position % SECTOR_BYTES;
    const start = position - inFront;
    const size = Math.ceil((inFront + record.length) / SECTOR_BYTES) * SECTOR_BYTES;
    if (this.#isRefused || size > MEMORY_BYTES || start + size > zerosUntil) return false;
    const memory = this.#memory;
    const isAtFront = this.#end === position;
    this.#end = null;
    if (!isAtFront && (await read(memory.subarray(0, inFront), start)) < inFront) return false;
    memory.set(record, inFront);
    memory.fill(0, inFront + record.length, size);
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
        done += await later<number>((end) =>
          fs.write(this.#descriptor, this.#memory, at, size - at, start + at, end),
        );
      } catch (error) {
        // The disk has larger sectors, or the kernel has stopped within one.
        if (errorCode(error) !== 'EINVAL') throw error;
        this.#isRefused = true;
        return false;
      }
    }
    return true;
  }

  async close(): Promise<void> {
    await closeDescriptor(this.#descriptor);
    spare.push(this.#memory);
  }
}
