/**
 * Holds a version in memory. A restore reads it before it stops the service, so that a version which is missing or
 * damaged causes no outage, and so that no takeover can delete it meanwhile.
 */

import { CHUNK_BYTES, type Entry, ROOT, type Saved } from '../../service-manager/folder/format.ts';
import { parentOf } from '../../service-manager/folder/local-folder.ts';
import type { Entries, Sink } from '../../service-manager/folder/replay.ts';
import { type Source, untilUnchanged, type Version } from '../../service-manager/folder/sources.ts';

export interface Snapshot extends Version {
  /** Each file's content in chunks of CHUNK_BYTES. */
  readonly contents: ReadonlyMap<string, readonly Buffer[]>;
}

class Memory implements Sink {
  readonly contents = new Map<string, Buffer[]>();

  async resize(path: string, size: number): Promise<void> {
    const old = this.contents.get(path) ?? [];
    const chunks = Array.from({ length: Math.ceil(size / CHUNK_BYTES) }, (_, index) => {
      const [chunk, length] = [
        old[index] ?? Buffer.alloc(0),
        Math.min(CHUNK_BYTES, size - index * CHUNK_BYTES),
      ];
      return chunk.length === length ? chunk : Buffer.concat([chunk], length);
    });
    this.contents.set(path, chunks);
  }

  async write(path: string, at: number, data: Buffer): Promise<void> {
    const chunks = this.contents.get(path) ?? [];
    for (let done = 0; done < data.length;)
      done += data.copy(
        chunks[Math.floor((at + done) / CHUNK_BYTES)] as Buffer,
        (at + done) % CHUNK_BYTES,
        done,
      );
  }

  async remove(path: string): Promise<void> {
    this.contents.delete(path);
  }
}

export function takeSnapshot(source: Source): Promise<Snapshot> {
  return untilUnchanged(async () => {
    const memory = new Memory();
    return { ...(await source(memory)), contents: memory.contents };
  });
}

/**
 * Files belong to the user who copied or unpacked them, and a container's user could not change them. Those of
 * `users` therefore get the owner that their path has in `model`, or else their folder's. The folder itself also keeps
 * its mode, which PostgreSQL checks.
 */
export function withOwnersOf(
  model: ReadonlyMap<string, { readonly entry: Entry }>,
  entries: Entries,
  users: readonly number[],
): Entries {
  const result = new Map<string, Saved>();
  for (const [path, saved] of entries) {
    const { entry } = saved;
    const { uid, gid, user, group, mode } = (model.get(path) ?? result.get(parentOf(path)) ?? saved).entry;
    const adopted = { ...entry, uid, gid, user, group, mode: path === ROOT ? mode : entry.mode };
    result.set(path, path === ROOT || users.includes(entry.uid) ? { ...saved, entry: adopted } : saved);
  }
  return result;
}
