// Writes an image with its customized boot partition to the target, and verifies it by reading it back.

import { createHash } from 'node:crypto';
import { open } from 'node:fs/promises';
import { CHUNK_BYTES, intersect, type Layout, readChunks, writeAll } from './image.ts';
import type { Target } from './target.ts';

/** Receives the number of bytes processed so far. */
export type Progress = (bytes: number) => void;

export interface PreparedImage extends Layout {
  readonly path: string;
  /** The file that replaces the image's boot partition. */
  readonly bootFile: string;
}

/** Returns the SHA-256 of the written bytes after they are flushed. */
export async function writeImage(image: PreparedImage, target: Target, progress: Progress): Promise<string> {
  const { writer } = target;
  const hash = createHash('sha256');
  let firstChunk: Buffer = Buffer.alloc(0);
  await using bootFile = await open(image.bootFile, 'r');
  for await (const { offset, data } of readChunks(image.path)) {
    const { position, view } = intersect(offset, data, image.boot);
    await bootFile.read(view, 0, view.length, position);
    hash.update(data);
    // The partition table is erased first and written last, so that a partly written SD card does not boot.
    if (offset === 0) firstChunk = data;
    await writeAll(writer, offset === 0 ? Buffer.alloc(data.length) : data, offset);
    if (offset === 0) await writer.sync();
    progress(offset + data.length);
  }
  await writer.sync();
  await writeAll(writer, firstChunk, 0);
  await writer.sync();
  return hash.digest('hex');
}

/** Throws unless the target's first `sizeBytes` have the SHA-256 `expected`. */
export async function verifyTarget(
  target: Target,
  sizeBytes: number,
  expected: string,
  progress: Progress,
): Promise<void> {
  const chunk = alignedBuffer(CHUNK_BYTES);
  const hash = createHash('sha256');
  await using reader = await target.openReader();
  for (let offset = 0; offset < sizeBytes;) {
    const { bytesRead } = await reader.read(chunk, 0, chunk.length, offset);
    if (bytesRead === 0) break;
    hash.update(chunk.subarray(0, Math.min(bytesRead, sizeBytes - offset)));
    offset += bytesRead;
    progress(offset);
  }
  if (hash.digest('hex') !== expected) {
    throw new Error(
      `${target.label} returns different data than was written: the SD card or its reader is faulty, or the card is counterfeit`,
    );
  }
}

/** Node's type declarations omit WebAssembly. */
declare const WebAssembly: { Memory: new (limits: { initial: number }) => { buffer: ArrayBuffer } };

/** O_DIRECT needs aligned memory. Unlike a Buffer's, WebAssembly's memory starts at a page boundary. */
function alignedBuffer(sizeBytes: number): Buffer {
  const wasmPageBytes = 65_536;
  return Buffer.from(new WebAssembly.Memory({ initial: sizeBytes / wasmPageBytes }).buffer);
}
