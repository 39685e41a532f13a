/**
 * Snapshots on the disk. All numbers are little-endian.
 *
 *   snapshots/<index, 16 digits>.snapshot:
 *     magic "brmblsnp" | manifest size u32 | machine size u64 | CRC-32C of manifest and machine u32 | CRC-32C of the
 *     bytes before it u32 | manifest | machine
 *     manifest: version u16 | storage id 16 | index u64 | term u64 | segment of the log u64 | configuration (bytes) |
 *               logs (list: id, generation of its files, name, optional guard, start, count, bytes, chain) |
 *               in version 2: logs with times (list: id, offset of the first record whose index entry has a time)
 *
 * A manifest has version 2 only if a record has a time, which needs cluster version 6.
 *
 * The record files that the manifest names are synced first. Then the snapshot is written under a temporary name,
 * synced and renamed, and the directory is synced. Older snapshots are removed last.
 *
 * Every state that a crash can leave:
 * - a temporary file: it is removed;
 * - two snapshots: the newer one is used, and the older one is removed;
 * - one snapshot.
 *
 * A snapshot under its final name that does not match its checksums is corrupt. Recovery never falls back to an older
 * snapshot, because the WAL between the two may have been removed.
 */

import { assert } from '../base/assert.ts';
import { decode, discard, equalBytes, hex, Reader, unhex, utf8, Writer } from '../base/bytes.ts';
import { crc32c } from '../base/crc32c.ts';
import { LOGS_MAX, SNAPSHOT_SYNC_BYTES } from '../base/limits.ts';
import type { LogInfo } from '../state-machine/commands.ts';
import type { KnownBytes } from './fs/damaged-files.ts';
import {
  type FileSystem,
  type OpenFile,
  readRange,
  removeIfPresent,
  TEMPORARY_SUFFIX,
  withFile,
  writeAtomically,
} from './fs/file-system.ts';
import { DamageError, type Snapshot, type StateSource } from './interface.ts';

export const SNAPSHOT_DIRECTORY = 'snapshots';
/**
 * This directory is created before a manifest of version 2. A program that supports only version 1 would call that
 * manifest corrupt, and quarantine the whole data directory. It mistakes this directory for the newest snapshot instead,
 * and refuses to start. The inner directory gives it a nonzero size on every file system, so that reading it fails.
 */
const DOWNGRADE_GUARD_NAME = '9999999999999998.snapshot';
const DOWNGRADE_GUARD = `${SNAPSHOT_DIRECTORY}/${DOWNGRADE_GUARD_NAME}/needs-cluster-version-6`;
/** Releases up to 0.15.0 created such a directory with a log's first additional segment. */
const SEGMENTS_GUARD_NAME = '9999999999999999.snapshot';
const MAGIC = utf8('brmblsnp');
const VERSIONS = { first: 1, withTimes: 2 } as const;
const PREFIX_BYTES = MAGIC.length + 4 + 8 + 4 + 4;
const NAME_BYTES_MAX = 64;
const CONFIGURATION_BYTES_MAX = 1_048_576;
/** A state is encoded and written in chunks of this size, so that none blocks the event loop for long. */
const CHUNK_BYTES = 262_144;

/** What a manifest says about this server's record files, by log id. */
export interface ManifestFiles {
  /** The generation of each log's files. */
  readonly generations: ReadonlyMap<number, number>;
  /** The offset from which on a log's index entries have a time. Only for the logs that have such an entry. */
  readonly timedFrom: ReadonlyMap<number, number>;
}

/** A snapshot with its on-disk metadata. */
export interface StoredSnapshot<Machine = Uint8Array> extends ManifestFiles {
  readonly snapshot: Omit<Snapshot, 'machine'> & { readonly machine: Machine };
  readonly segment: number;
}

function snapshotPath(index: number): string {
  return `${SNAPSHOT_DIRECTORY}/${String(index).padStart(16, '0')}.snapshot`;
}

function encodeManifest(stored: StoredSnapshot<StateSource>, storageId: string): Uint8Array {
  const { snapshot, timedFrom } = stored;
  const identity = unhex(storageId);
  assert(identity !== null && identity.length === 16, () => `invalid storage id "${storageId}"`);
  const writer = new Writer(1_024)
    .u16(timedFrom.size === 0 ? VERSIONS.first : VERSIONS.withTimes)
    .raw(identity)
    .u64(snapshot.index)
    .u64(snapshot.term)
    .u64(stored.segment)
    .bytes(snapshot.configuration);
  writer.list(snapshot.logs, (log) => {
    const generation = stored.generations.get(log.id);
    assert(generation !== undefined, () => `log ${log.id} has no files`);
    writer.varint(log.id).varint(generation).text(log.name);
    writer.optional(log.guard, (guard) => writer.text(guard));
    writer.varint(log.start).varint(log.count).varint(log.bytes).u32(log.chain);
  });
  if (timedFrom.size > 0) writer.list([...timedFrom], ([id, offset]) => writer.varint(id).varint(offset));
  return writer.finish();
}

interface Manifest extends Omit<StoredSnapshot, 'snapshot'> {
  readonly storageId: string;
  readonly snapshot: Omit<Snapshot, 'machine'>;
}

function readManifest(reader: Reader): Manifest {
  const version = reader.u16();
  if (version !== VERSIONS.first && version !== VERSIONS.withTimes)
    reader.fail(`format version ${version} is not supported by this release`);
  const storageId = hex(reader.raw(16));
  const index = reader.u64();
  const term = reader.u64();
  const segment = reader.u64();
  const configuration = reader.bytes(CONFIGURATION_BYTES_MAX).slice();
  const generations = new Map<number, number>();
  const logs = reader.list(LOGS_MAX, (): LogInfo => {
    const id = reader.varint();
    generations.set(id, reader.varint());
    const name = reader.text(NAME_BYTES_MAX);
    const guard = reader.optional(() => reader.text(NAME_BYTES_MAX));
    const start = reader.varint();
    const count = reader.varint();
    const bytes = reader.varint();
    return { id, name, guard, start, count, bytes, chain: reader.u32() };
  });
  const readTimed = (): [number, number] => [reader.varint(), reader.varint()];
  const timedFrom = new Map(version === VERSIONS.withTimes ? reader.list(LOGS_MAX, readTimed) : []);
  return { storageId, segment, generations, timedFrom, snapshot: { index, term, configuration, logs } };
}

/** The file's two parts, for a later check. */
function knownBytes(path: string, prefix: Uint8Array, size: number, checksum: number): KnownBytes[] {
  return [
    { path, size: PREFIX_BYTES, checksum: crc32c(prefix) },
    { path, from: PREFIX_BYTES, size, checksum },
  ];
}

/**
 * Makes the snapshot durable. On a full disk it throws and leaves no file behind. `onStep` is called before each step,
 * and may throw to abort.
 */
export async function writeSnapshot(
  fileSystem: FileSystem,
  stored: StoredSnapshot<StateSource>,
  { storageId, onStep }: { readonly storageId: string; readonly onStep: () => void },
): Promise<readonly KnownBytes[]> {
  const { machine, index } = stored.snapshot;
  const manifest = encodeManifest(stored, storageId);
  const path = snapshotPath(index).slice(SNAPSHOT_DIRECTORY.length + 1);
  if (stored.timedFrom.size > 0 && (await fileSystem.status(DOWNGRADE_GUARD)) === null)
    await fileSystem.makeDirectory(DOWNGRADE_GUARD);
  let known: readonly KnownBytes[] = [];
  await writeAtomically(fileSystem, { directory: SNAPSHOT_DIRECTORY, name: path }, async (file) => {
    await file.write(manifest, PREFIX_BYTES);
    let checksum = crc32c(manifest);
    for (let at = 0; at < machine.length; at += CHUNK_BYTES) {
      onStep();
      // A single sync of a large state would delay shutdown and other writes until the SD card has written all of it.
      if (at > 0 && at % SNAPSHOT_SYNC_BYTES === 0) await file.sync();
      const chunk = await machine.subarray(at, at + CHUNK_BYTES);
      checksum = crc32c(chunk, checksum);
      await file.write(chunk, PREFIX_BYTES + manifest.length + at);
    }
    const prefix = new Writer(PREFIX_BYTES)
      .raw(MAGIC)
      .u32(manifest.length)
      .u64(machine.length)
      .u32(checksum)
      .finish();
    const sealed = new Writer(PREFIX_BYTES).raw(prefix).u32(crc32c(prefix)).finish();
    known = knownBytes(
      snapshotPath(index),
      sealed,
      PREFIX_BYTES + manifest.length + machine.length,
      checksum,
    );
    await file.write(sealed, 0);
  });
  return known;
}

export interface FoundSnapshot extends StoredSnapshot {
  readonly stateBytes: number;
  readonly file: readonly KnownBytes[];
  /** Reads the state from the file again. */
  readState(onData: (chunk: Uint8Array) => void): Promise<void>;
}

function decodePrefix(path: string, bytes: Uint8Array, fileBytes: number) {
  if (bytes.length < PREFIX_BYTES) throw new DamageError('the header is cut off', path, bytes.length);
  const reader = new Reader(bytes);
  if (!equalBytes(reader.raw(MAGIC.length), MAGIC)) throw new DamageError('not a snapshot', path, 0);
  const manifestBytes = reader.u32();
  const stateBytes = reader.u32() + reader.u32() * 0x1_0000_0000;
  const checksum = reader.u32();
  if (crc32c(bytes, 0, 0, PREFIX_BYTES - 4) !== reader.u32()) {
    throw new DamageError('the header does not match its checksum', path, 0);
  }
  const expectedBytes = PREFIX_BYTES + manifestBytes + stateBytes;
  if (fileBytes !== expectedBytes) {
    throw new DamageError(
      `it is ${fileBytes} bytes long instead of ${expectedBytes}`,
      path,
      Math.min(fileBytes, expectedBytes),
    );
  }
  return { manifestBytes, stateBytes, checksum };
}

async function readChunks(
  file: OpenFile,
  { start, end }: { readonly start: number; readonly end: number },
  onData: (chunk: Uint8Array) => void,
): Promise<void> {
  for (let at = start; at < end; at += CHUNK_BYTES)
    onData(await readRange(file, at, Math.min(CHUNK_BYTES, end - at)));
}

async function loadSnapshot(
  fileSystem: FileSystem,
  {
    path,
    storageId,
    streams,
  }: { readonly path: string; readonly storageId: string; readonly streams: boolean },
): Promise<FoundSnapshot> {
  const end = (await fileSystem.status(path))?.size ?? 0;
  return withFile(fileSystem, path, 'read', async (file) => {
    const prefix = await readRange(file, 0, PREFIX_BYTES);
    const { manifestBytes, stateBytes, checksum } = decodePrefix(path, prefix, end);
    const manifest = await readRange(file, PREFIX_BYTES, manifestBytes);
    const range = { start: end - stateBytes, end };
    const machine = streams ? new Uint8Array() : await readRange(file, range.start, stateBytes);
    let actualChecksum = crc32c(machine, crc32c(manifest));
    if (streams) {
      await readChunks(file, range, (chunk) => {
        actualChecksum = crc32c(chunk, actualChecksum);
        discard(chunk);
      });
    }
    if (actualChecksum !== checksum)
      throw new DamageError('the contents do not match their checksum', path, PREFIX_BYTES);
    const { snapshot, segment, generations, timedFrom } = decodeManifest(path, manifest, storageId);
    return {
      snapshot: { ...snapshot, machine },
      segment,
      generations,
      timedFrom,
      stateBytes,
      file: knownBytes(path, prefix, end, checksum),
      readState: (onData) =>
        withFile(fileSystem, path, 'read', (reopened) => readChunks(reopened, range, onData)),
    };
  });
}

function decodeManifest(path: string, bytes: Uint8Array, storageId: string): Manifest {
  const decoded = decode(bytes, readManifest);
  if (!decoded.ok) throw new DamageError(decoded.problem, path, PREFIX_BYTES);
  const { snapshot } = decoded.value;
  if (decoded.value.storageId !== storageId) {
    throw new DamageError(
      `it belongs to storage ${decoded.value.storageId}, but the directory's storage id is ${storageId}`,
      path,
      PREFIX_BYTES,
    );
  }
  if (snapshotPath(snapshot.index) !== path) {
    throw new DamageError(`its name does not match its snapshot index ${snapshot.index}`, path, 0);
  }
  return decoded.value;
}

/**
 * Reads the newest snapshot. `leftovers` are older and unfinished snapshots to remove. Changes nothing. With `streams`
 * the state is checked but not kept.
 */
export async function readSnapshot(
  fileSystem: FileSystem,
  storageId: string,
  streams = false,
): Promise<{ readonly stored: FoundSnapshot | null; readonly leftovers: readonly string[] }> {
  const names: string[] = [];
  const leftovers: string[] = [];
  for (const name of await fileSystem.list(SNAPSHOT_DIRECTORY)) {
    if (name === DOWNGRADE_GUARD_NAME || name === SEGMENTS_GUARD_NAME) continue;
    if (/^[0-9]{16}\.snapshot$/.test(name)) names.push(name);
    // A directory written by 0.2.0 caches the start of trimmed logs in `.trimmed` files.
    else if (name.endsWith(TEMPORARY_SUFFIX) || /^[0-9]{16}\.trimmed$/.test(name)) {
      leftovers.push(`${SNAPSHOT_DIRECTORY}/${name}`);
    }
  }
  const newest = names.pop();
  for (const name of names) leftovers.push(`${SNAPSHOT_DIRECTORY}/${name}`);
  if (newest === undefined) return { stored: null, leftovers };
  const path = `${SNAPSHOT_DIRECTORY}/${newest}`;
  return { stored: await loadSnapshot(fileSystem, { path, storageId, streams }), leftovers };
}

/** Removes the snapshot at `index` after a newer one has become durable. */
export async function removeSnapshot(fileSystem: FileSystem, index: number): Promise<void> {
  await removeIfPresent(fileSystem, snapshotPath(index));
}
