/**
 * In-process disk fault injection: a FileSystem wrapper that delays syncs or reports a full disk. Chaos experiments use
 * it, because the kernel cannot slow down or fill a disk for a single process.
 *
 * Invariants:
 * - Without a fault, every call passes through unchanged.
 * - Data written before a fault is preserved.
 * - During a full-disk fault, space freed by truncating or removing a file can be reused, as on a real disk.
 */

import type { DiskFaultKind } from '../../base/faults.ts';
import type { Clock } from '../../base/ports.ts';
import type { FileSystem, OpenFile, OpenMode } from './file-system.ts';

export interface DiskCondition {
  /** Each sync takes this much longer. */
  readonly delayMs: number;
  readonly full: boolean;
}

export class FaultyDisk {
  readonly fileSystem: FileSystem;
  readonly #real: FileSystem;
  readonly #clock: Clock;
  #condition: DiskCondition = { delayMs: 0, full: false };
  /** How many bytes can still be written during a full-disk fault. */
  #freeBytes = 0;
  readonly #hits: Record<DiskFaultKind, number> = { 'slow-disk': 0, 'full-disk': 0 };

  constructor(real: FileSystem, clock: Clock) {
    this.#real = real;
    this.#clock = clock;
    this.fileSystem = {
      open: (path, mode) => this.#open(path, mode),
      list: (path) => real.list(path),
      status: (path) => real.status(path),
      makeDirectory: (path) => real.makeDirectory(path),
      syncDirectory: async (path) => {
        await this.#delaySync();
        return real.syncDirectory(path);
      },
      link: (from, to) => real.link(from, to),
      symbolicLink: (target, path) => real.symbolicLink(target, path),
      readLink: (path) => real.readLink(path),
      rename: (from, to) => real.rename(from, to),
      remove: (path) => this.#remove(path),
      space: async (path) => {
        const space = await real.space(path);
        return this.#condition.full ? { ...space, freeBytes: this.#freeBytes } : space;
      },
      lock: (path) => real.lock(path),
      processId: real.processId,
      processStart: (processId) => real.processStart(processId),
    };
  }

  /** Sets the disk's condition from now on. */
  set(condition: DiskCondition): void {
    if (condition.full && !this.#condition.full) this.#freeBytes = 0;
    if (!condition.full) this.#hits['full-disk'] = 0;
    if (condition.delayMs === 0) this.#hits['slow-disk'] = 0;
    this.#condition = condition;
  }

  /** How many syncs were slowed, or writes refused, since the fault began. */
  hits(kind: DiskFaultKind): number {
    return this.#hits[kind];
  }

  async #delaySync(): Promise<void> {
    const { delayMs } = this.#condition;
    if (delayMs === 0) return;
    this.#hits['slow-disk']++;
    await new Promise<void>((resolve) => this.#clock.after(delayMs, resolve));
  }

  async #remove(path: string): Promise<void> {
    if (this.#condition.full) this.#freeBytes += (await this.#real.status(path))?.size ?? 0;
    return this.#real.remove(path);
  }

  async #open(path: string, mode: OpenMode): Promise<OpenFile> {
    const initialSize =
      mode === 'write' || mode === 'replace' ? ((await this.#real.status(path))?.size ?? 0) : 0;
    const file = await this.#real.open(path, mode);
    if (mode === 'replace' && this.#condition.full) this.#freeBytes += initialSize;
    let size = mode === 'write' ? initialSize : 0;
    const grow = async (end: number, write: () => Promise<void>): Promise<void> => {
      this.#allocate(Math.max(0, end - size));
      await write();
      size = Math.max(size, end);
    };
    return {
      read: (target, position) => file.read(target, position),
      write: (bytes, position) => grow(position + bytes.length, () => file.write(bytes, position)),
      writeDurably: (bytes, position, zerosUntil) =>
        grow(position + bytes.length, async () => {
          await this.#delaySync();
          return file.writeDurably(bytes, position, zerosUntil);
        }),
      sync: async () => {
        await this.#delaySync();
        return file.sync();
      },
      truncate: async (to) => {
        await file.truncate(to);
        if (this.#condition.full) this.#freeBytes += Math.max(0, size - to);
        size = to;
      },
      close: () => file.close(),
    };
  }

  /** Allocates `bytes`, or throws ENOSPC as the kernel would. */
  #allocate(bytes: number): void {
    if (!this.#condition.full || bytes === 0) return;
    if (bytes > this.#freeBytes) {
      this.#hits['full-disk']++;
      throw Object.assign(new Error('ENOSPC: no space left on device (injected)'), { code: 'ENOSPC' });
    }
    this.#freeBytes -= bytes;
  }
}
