/**
 * `bramble backup --data DIR` backs up one stopped server, for a cluster that has permanently lost its quorum.
 *
 * The backup includes the server's whole Raft log, even entries not known to be committed, because a lost leader may
 * have acknowledged them. If it did not, their outcome is indefinite to the clients, so applying them is also correct.
 *
 * Invariant: the directory is not modified. The server can still start on it, and the disk may be read-only.
 */

import { assert } from '../../base/assert.ts';
import { discard } from '../../base/bytes.ts';
import { FILE_CHUNK_BYTES, LOGS_MAX } from '../../base/limits.ts';
import type { Logger } from '../../base/ports.ts';
import { encodeConfiguration } from '../../raft/configuration.ts';
import { snapshotMachine, storedConfiguration } from '../../server/replica/initial-state.ts';
import type { FileEffect } from '../../state-machine/commands.ts';
import type { Machine } from '../../state-machine/machine.ts';
import { type Contents, readContents } from '../../storage/directory/contents.ts';
import { DirectoryInUseError, lockDirectory } from '../../storage/directory/directory-lock.ts';
import { IDENTITY_NAME, readIdentity } from '../../storage/directory/identity.ts';
import { errorCode, rootedFileSystem } from '../../storage/fs/file-system.ts';
import { readOnlyFileSystem } from '../../storage/fs/read-only.ts';
import { realFileSystem } from '../../storage/fs/real-file-system.ts';
import { DamageError } from '../../storage/interface.ts';
import { readLog } from '../../storage/records/log.ts';
import { decodeCommand } from '../../wire/command-codec.ts';
import type { SnapshotPayload } from '../../wire/peer-codec.ts';
import { encodeMachine } from '../../wire/snapshot-codec.ts';
import { badConfiguration, CommandError, EXIT } from '../process/exit.ts';
import { SUPPORTED_VERSION_MAX } from '../server/data-directory.ts';

/** Discards crash-recovery messages, which are irrelevant to a backup. */
const NULL_LOGGER: Logger = { log: () => {} };

export interface StoppedServer {
  /** The state after the last entry of the server's log. */
  readonly payload: SnapshotPayload;
  /** The records of the payload's logs, in log order. */
  records(): AsyncGenerator<Uint8Array>;
  close(): Promise<void>;
}

/** Throws a CommandError if the directory is in use, contains no cluster data, or is corrupt. */
export async function openStoppedServer(directory: string): Promise<StoppedServer> {
  const release = await lockDataDirectory(directory);
  try {
    const contents = await readDataDirectory(directory);
    const close = async (): Promise<void> => {
      await contents.handles.close();
      await release();
    };
    try {
      return { ...replayLog(contents), close };
    } catch (error) {
      await contents.handles.close();
      throw error;
    }
  } catch (error) {
    await release();
    if (error instanceof CommandError) throw error;
    const { code, message } = error as NodeJS.ErrnoException;
    if (!(error instanceof DamageError) && code === undefined) throw error;
    throw new CommandError(`Cannot back up ${directory}: ${message}`, EXIT.refused);
  }
}

async function lockDataDirectory(directory: string): Promise<() => Promise<void>> {
  const fileSystem = rootedFileSystem(realFileSystem, directory, () => {});
  if ((await fileSystem.status(IDENTITY_NAME).catch(() => null)) === null)
    throw noClusterDataError(directory);
  try {
    const lock = await lockDirectory({ fileSystem, directory, logger: NULL_LOGGER });
    return () => lock.release();
  } catch (error) {
    if (error instanceof DirectoryInUseError) {
      const advice = 'stop it first, or omit --data to back up through the cluster';
      throw new CommandError(`Cannot back up ${directory}: a server is running on it; ${advice}`, EXIT.no);
    }
    // No server can run on a read-only file system, so no lock is needed.
    if (errorCode(error) === 'EROFS') return async () => {};
    throw new CommandError(`Cannot back up ${directory}: ${(error as Error).message}`, EXIT.no);
  }
}

function noClusterDataError(directory: string): CommandError {
  return badConfiguration(`${directory} contains no cluster data; set --data to a server’s data directory`);
}

async function readDataDirectory(directory: string): Promise<Contents & { readonly storageId: string }> {
  const fileSystem = rootedFileSystem(readOnlyFileSystem(realFileSystem), directory, () => {});
  const storageId = await readIdentity(fileSystem);
  if (storageId === null) throw noClusterDataError(directory);
  const contents = await readContents(fileSystem, { storageId, logger: NULL_LOGGER });
  if (contents.snapshot !== null || contents.log.entries.length > 0) return { ...contents, storageId };
  await contents.handles.close();
  throw noClusterDataError(directory);
}

function replayLog(contents: Contents & { readonly storageId: string }): Omit<StoppedServer, 'close'> {
  const { storageId, snapshot, log } = contents;
  const { hardState, entries, sealed, cutBytes } = log;
  const recovered = { storageId, fresh: false, hardState, snapshot, entries, sealed, cutBytes };
  const configuration = storedConfiguration(recovered);
  if (configuration === null) throw new CommandError('The Raft log contains no membership', EXIT.refused);
  if (configuration.version > SUPPORTED_VERSION_MAX) {
    const problem = `cluster version ${configuration.version}, but this release supports up to ${SUPPORTED_VERSION_MAX}`;
    throw badConfiguration(`The directory has ${problem}; use the release that wrote it`);
  }
  const machine = snapshotMachine(recovered);
  if (snapshot !== null) discard(snapshot.machine);
  const unsnapshotted = new UnsnapshottedRecords();
  for (const { index, term, type, data } of entries) {
    if (type !== 'command') continue;
    const decoded = decodeCommand(data);
    assert(decoded.ok, () => `the command in Raft log entry ${index} cannot be decoded`);
    for (const effect of machine.apply({ index, term, command: decoded.value }).files)
      unsnapshotted.apply(effect);
  }
  const last = entries.at(-1) ?? snapshot;
  assert(last !== null, 'the directory has a membership, but neither a snapshot nor a Raft log entry');
  const payload = {
    index: last.index,
    term: last.term,
    configuration: encodeConfiguration(configuration),
    machine: encodeMachine(machine.image()),
    logs: machine.logsAfter('', LOGS_MAX).logs,
  };
  return { payload, records: () => readAllRecords(machine, contents, unsnapshotted) };
}

/**
 * The records appended after the snapshot, taken from the Raft log. The record files may also contain some of them, but
 * those are not read.
 */
class UnsnapshottedRecords {
  readonly #logs = new Map<number, Uint8Array[]>();

  apply(effect: FileEffect): void {
    if (effect.type === 'append') {
      const records = this.#logs.get(effect.id);
      if (records === undefined) this.#logs.set(effect.id, [effect.data]);
      else records.push(effect.data);
    } else if (effect.type === 'delete') this.#logs.delete(effect.id);
  }

  forLog(id: number): readonly Uint8Array[] {
    return this.#logs.get(id) ?? [];
  }
}

async function* readAllRecords(
  machine: Machine,
  contents: Contents,
  unsnapshotted: UnsnapshottedRecords,
): AsyncGenerator<Uint8Array> {
  const storedLogs = new Map(contents.records.logs.map((log) => [log.id, log]));
  for (const { id, start, count } of machine.logsAfter('', LOGS_MAX).logs) {
    const tail = unsnapshotted.forLog(id);
    const storedCount = count - tail.length;
    const log = storedLogs.get(id);
    for (let from = start; log !== undefined && from < storedCount; ) {
      const range = { from, to: storedCount, bytesMax: FILE_CHUNK_BYTES };
      const records = await readLog(contents.handles, log, range);
      yield* records;
      from += records.length;
    }
    yield* tail.slice(Math.max(0, start - storedCount));
  }
}
