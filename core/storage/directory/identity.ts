/**
 * The storage id of a directory, in the file `identity`:
 *
 *   "bramble storage 1 <32 hexadecimal digits> <their CRC-32C, 8 hexadecimal digits>\n"
 *
 * This file is created last in a new directory: written under a temporary name, synced and renamed. A directory without
 * it is therefore either new, or its first start never finished. Such a directory holds at most an empty first segment
 * and temporary files, and is initialized again. If it holds more, the identity file was lost, which is corruption.
 */

import { hex, utf8, utf8Text } from '../../base/bytes.ts';
import { crc32c } from '../../base/crc32c.ts';
import type { Entropy } from '../../base/ports.ts';
import type { KnownBytes } from '../fs/damaged-files.ts';
import { type FileSystem, readWhole, TEMPORARY_SUFFIX, writeAtomically } from '../fs/file-system.ts';
import { DamageError } from '../interface.ts';
import { STORE_DIRECTORY } from '../records/format.ts';
import { SNAPSHOT_DIRECTORY } from '../snapshot-file.ts';
import { decodeSegmentHeader, segmentName, WAL_DIRECTORY } from '../wal/format.ts';
import { createSegment } from '../wal/segments.ts';

export const IDENTITY_NAME = 'identity';
export const IDENTITY_PREFIX = 'bramble storage ';

function encodeIdentity(storageId: string): Uint8Array {
  return utf8(`${IDENTITY_PREFIX}1 ${storageId} ${crc32c(utf8(storageId)).toString(16).padStart(8, '0')}\n`);
}

function decodeIdentity(bytes: Uint8Array): string {
  const match = /^bramble storage 1 ([0-9a-f]{32}) ([0-9a-f]{8})\n$/.exec(utf8Text(bytes) ?? '');
  const storageId = match?.[1] ?? '';
  if (match === null || crc32c(utf8(storageId)) !== Number.parseInt(match[2] ?? '', 16)) {
    throw new DamageError('it does not hold a storage id with its checksum', IDENTITY_NAME, 0);
  }
  return storageId;
}

/** Throws if a directory without an identity file holds more than an interrupted first start can leave. */
async function assertHoldsNoData(fileSystem: FileSystem): Promise<void> {
  const problem = 'it is missing, but the directory holds a log';
  for (const name of await fileSystem.list(WAL_DIRECTORY)) {
    if (name.endsWith(TEMPORARY_SUFFIX)) continue;
    const bytes = await readWhole(fileSystem, `${WAL_DIRECTORY}/${name}`);
    const head = decodeSegmentHeader(bytes);
    if (name !== segmentName(1) || !head.ok || head.size !== bytes.length) {
      throw new DamageError(problem, IDENTITY_NAME, 0);
    }
  }
  for (const directory of [SNAPSHOT_DIRECTORY, STORE_DIRECTORY]) {
    if ((await fileSystem.list(directory)).length > 0) throw new DamageError(problem, IDENTITY_NAME, 0);
  }
}

async function create(fileSystem: FileSystem, entropy: Entropy): Promise<string> {
  await assertHoldsNoData(fileSystem);
  for (const name of await fileSystem.list(WAL_DIRECTORY))
    await fileSystem.remove(`${WAL_DIRECTORY}/${name}`);
  const storageId = hex(entropy.bytes(16));
  await createSegment(fileSystem, entropy, {
    storageId,
    number: 1,
    lastIndex: 0,
    lastTerm: 0,
    previousSize: 0,
    hardState: { term: 0, votedFor: null, commitIndex: 0 },
  });
  await writeIdentity(fileSystem, storageId);
  return storageId;
}

export function writeIdentity(fileSystem: FileSystem, storageId: string): Promise<void> {
  const target = { directory: '.', name: IDENTITY_NAME };
  return writeAtomically(fileSystem, target, (file) => file.write(encodeIdentity(storageId), 0));
}

export function identityFile(storageId: string): KnownBytes {
  const bytes = encodeIdentity(storageId);
  return { path: IDENTITY_NAME, size: bytes.length, checksum: crc32c(bytes) };
}

/** Returns the directory's storage id, or null if it has none. Changes nothing. */
export async function readIdentity(fileSystem: FileSystem): Promise<string | null> {
  if ((await fileSystem.status(IDENTITY_NAME)) === null) return null;
  return decodeIdentity(await readWhole(fileSystem, IDENTITY_NAME));
}

/** Returns the directory's storage id. In a new directory, first creates the id and the log's first segment. */
export async function openIdentity(
  fileSystem: FileSystem,
  entropy: Entropy,
): Promise<{ readonly storageId: string; readonly fresh: boolean }> {
  const storageId = await readIdentity(fileSystem);
  if (storageId === null) return { storageId: await create(fileSystem, entropy), fresh: true };
  return { storageId, fresh: false };
}
