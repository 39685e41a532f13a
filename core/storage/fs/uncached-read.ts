/** Reads a file past the page cache (O_DIRECT, open(2)). Linux first writes the range's dirty pages to the disk. */

import fs from 'node:fs';
import { ALIGNED_BYTES, returnAlignedMemory, takeAlignedMemory } from './aligned-memory.ts';
import { BLOCK_BYTES } from './damaged-files.ts';
import { closeDescriptor, fromCallback, openDescriptor } from './descriptors.ts';
import { errorCode } from './file-system.ts';

/** Like `OpenFile.read`. Resolves to null if the platform or the file system does not support direct I/O. */
export async function readUncached(
  path: string,
  target: Uint8Array,
  position: number,
): Promise<number | null> {
  const memory = takeAlignedMemory();
  if (memory === null) return null;
  let descriptor: number | null = null;
  try {
    // A new access time would be a write. Only the file's owner may suppress it, and others get EPERM.
    const { O_RDONLY, O_DIRECT, O_NOATIME } = fs.constants;
    descriptor = await openDescriptor(path, O_RDONLY | O_DIRECT | O_NOATIME);
    return await readBlocks(descriptor, memory, target, position);
  } catch (error) {
    if (errorCode(error) === 'EINVAL' || errorCode(error) === 'EPERM') return null;
    throw error;
  } finally {
    returnAlignedMemory(memory);
    if (descriptor !== null) await closeDescriptor(descriptor);
  }
}

async function readBlocks(
  descriptor: number,
  memory: Uint8Array,
  target: Uint8Array,
  position: number,
): Promise<number> {
  let done = 0;
  while (done < target.length) {
    const skipped = (position + done) % BLOCK_BYTES;
    const start = position + done - skipped;
    const wanted = skipped + target.length - done;
    const size = Math.min(ALIGNED_BYTES, Math.ceil(wanted / BLOCK_BYTES) * BLOCK_BYTES);
    const found = await fromCallback<number>((end) => fs.read(descriptor, memory, 0, size, start, end));
    if (found <= skipped) break;
    const part = memory.subarray(skipped, Math.min(found, wanted));
    target.set(part, done);
    done += part.length;
  }
  return done;
}
