/**
 * An LRU cache of at most OPEN_FILES_MAX open files.
 *
 * Invariants:
 * - A file in use is never closed.
 * - If more files than the limit are in use at once, they all stay open. The excess is closed as they are released.
 */

import { OPEN_FILES_MAX } from '../../base/limits.ts';
import type { FileSystem, OpenFile, OpenMode } from './file-system.ts';

interface Handle {
  readonly file: Promise<OpenFile>;
  users: number;
  /** True once the cache has dropped the handle. Its last user then closes it. */
  isForgotten?: true;
}

export class HandleCache {
  readonly #fileSystem: FileSystem;
  readonly #countMax: number;
  /** In the order of last use, the oldest first. */
  readonly #handles = new Map<string, Handle>();
  #closing = new Set<Promise<void>>();
  #onError: (error: unknown) => void;

  constructor(
    fileSystem: FileSystem,
    options: { readonly onError: (error: unknown) => void; readonly countMax?: number },
  ) {
    this.#fileSystem = fileSystem;
    this.#countMax = options.countMax ?? OPEN_FILES_MAX;
    this.#onError = options.onError;
  }

  /** Empties or creates the file and runs `work` with it. */
  create<T>(path: string, work: (file: OpenFile) => Promise<T>): Promise<T> {
    this.forget(path);
    return this.use(path, work, 'replace');
  }

  /** Runs `work` with the open file. The file stays open until `work` is done. */
  async use<T>(path: string, work: (file: OpenFile) => Promise<T>, mode: OpenMode = 'write'): Promise<T> {
    const handle = this.#handles.get(path) ?? { file: this.#fileSystem.open(path, mode), users: 0 };
    this.#handles.delete(path);
    this.#handles.set(path, handle);
    handle.users += 1;
    try {
      let file: OpenFile;
      try {
        file = await handle.file;
      } catch (error) {
        if (this.#handles.get(path) === handle) this.#handles.delete(path);
        throw error;
      }
      this.#evict();
      return await work(file);
    } finally {
      handle.users -= 1;
      if (handle.users === 0 && handle.isForgotten) this.#close(handle);
      this.#evict();
    }
  }

  #evict(): void {
    let excess = this.#handles.size - this.#countMax;
    for (const [path, handle] of this.#handles) {
      if (excess <= 0) return;
      if (handle.users > 0) continue;
      this.#drop(path, handle);
      excess -= 1;
    }
  }

  #drop(path: string, handle: Handle): void {
    this.#handles.delete(path);
    if (handle.users > 0) handle.isForgotten = true;
    else this.#close(handle);
  }

  #close(handle: Handle): void {
    const closing = handle.file
      // A failure to open has been reported to the file's users.
      .then(
        (file) => file.close(),
        () => {},
      )
      .catch((error) => this.#onError(error))
      .finally(() => this.#closing.delete(closing));
    this.#closing.add(closing);
  }

  /** Closes a file that is about to be removed or replaced, once it is not in use. */
  forget(path: string): void {
    const handle = this.#handles.get(path);
    if (handle !== undefined) this.#drop(path, handle);
  }

  /** Closes every file. None may be in use. */
  async close(): Promise<void> {
    for (const [path, handle] of this.#handles) this.#drop(path, handle);
    while (this.#closing.size > 0) await Promise.all(this.#closing);
  }
}
