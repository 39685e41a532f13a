/**
 * A temporary file in which a follower buffers the leader's snapshot if that does not fit in memory beside its own
 * state. It is never synced, and the next start removes it.
 */

import { type FileSystem, isNoSpace, type OpenFile, TEMPORARY_SUFFIX } from './fs/file-system.ts';
import type { Spool } from './interface.ts';
import { SNAPSHOT_DIRECTORY } from './snapshot-file.ts';

const PATH = `${SNAPSHOT_DIRECTORY}/incoming${TEMPORARY_SUFFIX}`;

export class SpoolFile implements Spool {
  readonly #fileSystem: FileSystem;
  #file: OpenFile | null = null;
  #length = 0;
  /** Serializes the operations. */
  #queueTail: Promise<unknown> = Promise.resolve();

  constructor(fileSystem: FileSystem) {
    this.#fileSystem = fileSystem;
  }

  get length(): number {
    return this.#length;
  }

  append(bytes: Uint8Array): Promise<boolean> {
    const position = this.#length;
    this.#length += bytes.length;
    return this.#serialize(async () => {
      try {
        this.#file ??= await this.#fileSystem.open(PATH, 'replace');
        await this.#file.write(bytes, position);
        return true;
      } catch (error) {
        if (isNoSpace(error)) return false;
        throw error;
      }
    });
  }

  subarray(start: number, end: number): Promise<Uint8Array> {
    const bytes = new Uint8Array(Math.max(0, Math.min(end, this.#length) - start));
    return this.#serialize(async () => bytes.subarray(0, (await this.#file?.read(bytes, start)) ?? 0));
  }

  clear(): Promise<void> {
    this.#length = 0;
    return this.#serialize(async () => {
      const file = this.#file;
      this.#file = null;
      await file?.close();
      if (file !== null) await this.#fileSystem.remove(PATH);
    });
  }

  #serialize<T>(work: () => Promise<T>): Promise<T> {
    const result = this.#queueTail.then(work);
    this.#queueTail = result.catch(() => {});
    return result;
  }
}
