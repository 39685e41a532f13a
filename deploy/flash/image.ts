// A downloaded image of Raspberry Pi OS: verifies its checksum, decompresses it, and extracts its boot partition.

import { spawn, spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { createReadStream, existsSync } from 'node:fs';
import { type FileHandle, open } from 'node:fs/promises';
import { basename } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { readText } from '../../host/installation/files.ts';
import { formatSize } from '../../host/parsing/sizes.ts';

/** SD cards are fastest with large writes. */
export const CHUNK_BYTES = 4 << 20;

const SECTOR_BYTES = 512;

/** The MBR partition types for FAT. */
const FAT_TYPES = [0x0b, 0x0c, 0x0e];

/** Formats are recognized by their magic number, because users rename files. `package` is the Debian package. */
const FORMATS = [
  {
    magic: 'fd377a585a',
    program: 'xz',
    args: ['--decompress', '--stdout', '--threads=0'],
    package: 'xz-utils',
  },
  { magic: '1f8b', program: 'gzip', args: ['--decompress', '--stdout'], package: 'gzip' },
  { magic: '504b0304', program: 'unzip', args: ['-p'], package: 'unzip' },
];

/** The byte range [start, end) of the decompressed image. */
export interface Extent {
  readonly start: number;
  readonly end: number;
}

export interface Layout {
  readonly sizeBytes: number;
  readonly boot: Extent;
}

/** Compares the file's SHA-256 with `checksum`, or with the file IMAGE.sha256 if `checksum` is null. */
export async function verifyChecksum(path: string, checksum: string | null): Promise<void> {
  const sidecar = `${path}.sha256`;
  if (checksum === null && !existsSync(sidecar)) {
    throw new Error(
      `${basename(path)} has no checksum: download ${basename(sidecar)} to the same folder, or pass --sha256`,
    );
  }
  const expected = /\b[0-9a-f]{64}\b/.exec((checksum ?? readText(sidecar)).toLowerCase())?.[0];
  if (expected === undefined) {
    throw new Error(`${checksum === null ? sidecar : '--sha256'} must contain 64 hexadecimal digits`);
  }
  const hash = createHash('sha256');
  for await (const chunk of createReadStream(path, { highWaterMark: CHUNK_BYTES }))
    hash.update(chunk as Buffer);
  const actual = hash.digest('hex');
  if (actual !== expected) {
    throw new Error(
      `${path} is damaged or another file: its SHA-256 is ${actual}, but should be ${expected}`,
    );
  }
}

async function* decompress(path: string): AsyncGenerator<Buffer> {
  const head = (await buffer(createReadStream(path, { end: 7 }))).toString('hex');
  const format = FORMATS.find(({ magic }) => head.startsWith(magic));
  if (format === undefined) return yield* createReadStream(path, { highWaterMark: CHUNK_BYTES });
  const { program, args } = format;
  if (program === 'unzip') {
    // `unzip -p` would concatenate the files.
    const count =
      spawnSync(program, ['-Z1', path], { encoding: 'utf8' }).stdout?.match(/[^/\n]$/gm)?.length ?? 0;
    if (count > 1) throw new Error(`${basename(path)} contains ${count} files: extract the image first`);
  }
  const child = spawn(program, [...args, path], { stdio: ['ignore', 'pipe', 'inherit'] });
  const failure = new Promise<string | null>((resolve) => {
    child.on('error', () => resolve(`${program} does not start: install the package ${format.package}`));
    child.on('close', (code) =>
      resolve(code === 0 ? null : `${basename(path)} is damaged: ${program} failed`),
    );
  });
  try {
    yield* child.stdout;
    const message = await failure;
    if (message !== null) throw new Error(message);
  } finally {
    if (child.pid !== undefined) child.kill();
  }
}

/** Yields the decompressed image in chunks. Each chunk except the last has at least `CHUNK_BYTES`. */
export async function* readChunks(path: string): AsyncGenerator<{ offset: number; data: Buffer }> {
  let offset = 0;
  let parts: Buffer[] = [];
  let length = 0;
  for await (const part of decompress(path)) {
    parts.push(part);
    length += part.length;
    if (length < CHUNK_BYTES) continue;
    yield { offset, data: Buffer.concat(parts) };
    offset += length;
    parts = [];
    length = 0;
  }
  if (length > 0) yield { offset, data: Buffer.concat(parts) };
}

/** Returns the part of a chunk that is inside `extent`, as a view, and its position within the extent. */
export function intersect(offset: number, data: Buffer, extent: Extent): { position: number; view: Buffer } {
  const view = data.subarray(Math.max(0, extent.start - offset), Math.max(0, extent.end - offset));
  return { position: Math.max(0, offset - extent.start), view };
}

/** Decompresses the whole image to check it, and copies its boot partition to the sparse file `outfile`. */
export async function extractBootPartition(path: string, outfile: string): Promise<Layout> {
  let partitions: Extent[] = [];
  let sizeBytes = 0;
  await using file = await open(outfile, 'wx');
  for await (const { offset, data } of readChunks(path)) {
    if (offset === 0) partitions = parsePartitionTable(data);
    if (partitions[0] === undefined) break;
    const { position, view } = intersect(offset, data, partitions[0]);
    if (!view.equals(Buffer.alloc(view.length))) await writeAll(file, view, position);
    sizeBytes = offset + data.length;
  }
  const [boot] = partitions;
  if (boot === undefined) {
    throw new Error(`${path} does not start with a boot partition: is it an image of Raspberry Pi OS?`);
  }
  const end = Math.max(...partitions.map((partition) => partition.end));
  if (sizeBytes < end) {
    throw new Error(`${path} is truncated: it has ${formatSize(sizeBytes)} of ${formatSize(end)}`);
  }
  await file.truncate(boot.end - boot.start);
  return { sizeBytes, boot };
}

/** Returns the primary partitions of an MBR, or none unless the first one is FAT. */
function parsePartitionTable(head: Buffer): Extent[] {
  if (head.length < SECTOR_BYTES || head.readUInt16LE(510) !== 0xaa55) return [];
  const entries = [446, 462, 478, 494];
  if (!FAT_TYPES.includes(head.readUInt8(446 + 4))) return [];
  return entries
    .filter((entry) => head.readUInt8(entry + 4) !== 0)
    .map((entry) => {
      const start = head.readUInt32LE(entry + 8) * SECTOR_BYTES;
      return { start, end: start + head.readUInt32LE(entry + 12) * SECTOR_BYTES };
    });
}

export async function writeAll(file: FileHandle, data: Buffer, position: number): Promise<void> {
  for (let done = 0; done < data.length;) {
    done += (await file.write(data, done, data.length - done, position + done)).bytesWritten;
  }
}
