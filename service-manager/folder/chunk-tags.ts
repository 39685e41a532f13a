/**
 * Recognizes the chunks of a large file that have not changed, so that a save neither holds nor hashes them.
 *
 * This happens while the service is paused, for which the blocks' SHA-256 is too slow. A chunk's *tag* is its Poly1305
 * (RFC 8439) under a random key. Neither the key nor a tag leaves this process, so no content can be chosen to collide,
 * and the nonce may repeat.
 *
 * Invariant: a tag is recorded only beside the hashes of the same bytes.
 */

import { createCipheriv, randomBytes } from 'node:crypto';
import { BLOCK_BYTES, CHUNK_BYTES, HASH_BYTES, hashBlocks, type Saved } from './format.ts';
import type { Item, LocalFolder } from './local-folder.ts';

const KEY = randomBytes(32);
const NONCE = Buffer.alloc(12);
const CHUNK_HASH_BYTES = (CHUNK_BYTES / BLOCK_BYTES) * HASH_BYTES;

/** Null stands for a chunk that is as the save has it. */
export type Chunks = AsyncIterable<Buffer | null> | Iterable<Buffer | null>;

/** A file of one chunk is read only if it has probably changed. */
export const needsTags = ({ entry }: Pick<Item, 'entry'>): boolean =>
  entry.type === 'file' && entry.size > CHUNK_BYTES;

export const hashesOfChunk = (hashes: Buffer, index: number): Buffer =>
  hashes.subarray(index * CHUNK_HASH_BYTES, (index + 1) * CHUNK_HASH_BYTES);

export function tagOf(chunk: Buffer): string {
  const cipher = createCipheriv('chacha20-poly1305', KEY, NONCE, { authTagLength: 16 });
  cipher.setAAD(chunk, { plaintextLength: 0 }).final();
  return cipher.getAuthTag().toString('latin1');
}

/** The tags that remain true when a replay gives a file this size. */
export function tagsAfterResize(old: Saved | undefined, size: number): Saved['tags'] {
  if (size <= CHUNK_BYTES) return undefined;
  const oldSize = old?.entry.type === 'file' ? old.entry.size : 0;
  if (size === oldSize) return old?.tags;
  const kept = Math.floor(Math.min(size, oldSize) / CHUNK_BYTES);
  return Array.from({ length: Math.ceil(size / CHUNK_BYTES) }, (_, index) =>
    index < kept ? old?.tags?.[index] : undefined,
  );
}

/** Tags a chunk that a replay writes whole, so that the next final save need not hash it within an outage. */
export function tagWrite({ tags }: Saved, size: number, at: number, data: Buffer): void {
  if (tags === undefined) return;
  const isWhole = at % CHUNK_BYTES === 0 && data.length === Math.min(CHUNK_BYTES, size - at);
  tags.fill(
    isWhole ? tagOf(data) : undefined,
    Math.floor(at / CHUNK_BYTES),
    Math.ceil((at + data.length) / CHUNK_BYTES),
  );
}

/** Yields the chunks for which `isNeeded` holds, and null for the others, whose memory it reuses. */
async function* sift(
  folder: LocalFolder,
  path: string,
  item: Item,
  isNeeded: (chunk: Buffer, index: number) => boolean,
): AsyncGenerator<Buffer | null> {
  const spare: Buffer[] = [];
  const chunks = folder.read(
    path,
    item,
    (bytes) => spare.pop()?.subarray(0, bytes) ?? Buffer.allocUnsafe(bytes),
  );
  try {
    for (let index = 0, next = chunks.next(); ; index++) {
      const { done, value: chunk } = await next;
      if (done) return;
      // Another thread reads the next chunk meanwhile. Its failure surfaces when it is awaited.
      next = chunks.next();
      void Promise.allSettled([next]);
      const result = isNeeded(chunk, index) ? chunk : null;
      if (result === null) spare.push(chunk);
      yield result;
    }
  } finally {
    await chunks.return(undefined);
  }
}

/** Reads the whole file, like `LocalFolder.read`. */
export function readChanged(folder: LocalFolder, path: string, item: Item, saved: Saved | undefined): Chunks {
  const tags = saved?.tags;
  if (tags === undefined) return folder.read(path, item);
  return sift(
    folder,
    path,
    item,
    (chunk, index) => tags[index] === undefined || tags[index] !== tagOf(chunk),
  );
}

/** Whether a file of the saved size also has the saved content. False if it cannot be read. */
export async function isUnchanged(
  folder: LocalFolder,
  path: string,
  item: Item,
  saved: Saved,
): Promise<boolean> {
  if (saved.tags === undefined) return folder.hasContent(path, item, saved.hashes);
  try {
    for await (const chunk of readChanged(folder, path, item, saved)) if (chunk !== null) return false;
    return true;
  } catch {
    return false;
  }
}

/** A restored file may lack tags. This adds those of the chunks that still match, and needs no pause. */
export async function withTags(folder: LocalFolder, path: string, item: Item, saved: Saved): Promise<Saved> {
  const tags: (string | undefined)[] = [];
  const learn = (chunk: Buffer, index: number): boolean => {
    tags.push(hashBlocks(chunk).equals(hashesOfChunk(saved.hashes, index)) ? tagOf(chunk) : undefined);
    return false;
  };
  try {
    for await (const _skipped of sift(folder, path, item, learn));
  } catch {
    // The save reads the file again, and reports an error that lasts.
  }
  return { ...saved, tags };
}
