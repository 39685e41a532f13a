/**
 * `bramble backup --data DIR` backs up one stopped server, for a cluster that has permanently lost its quorum.
 *
 * The backup includes the server's whole Raft log, even entries not known to be committed, because a lost leader may
 * have acknowledged them. If it did not, their outcome is indefinite to the clients, so applying them is also correct.
 *
 * Invariant: the directory is not modified. The server can still start on it, and the disk may be read-only.
 */

import { setImmediate as nextTurn } from 'node:timers/promises';
import { assert } from '../../core/base/assert.ts';
import type { ByteSource } from '../../core/base/byte-streams.ts';
import { FILE_CHUNK_BYTES, LOGS_MAX } from '../../core/base/limits.ts';
import { SILENT_LOGGER } from '../../core/base/ports.ts';
import { type TimedRecord, timedRecords } from '../../core/base/record-page.ts';
import { atOnce } from '../../core/base/steps.ts';
import { type Configuration, encodeConfiguration } from '../../core/raft/configuration.ts';
import type { LogEntry } from '../../core/raft/types.ts';
import { backlogMachine, storedConfiguration } from '../../core/server/replica/initial-state.ts';
import type { LogInfo } from '../../core/state-machine/commands.ts';
import { Machine } from '../../core/state-machine/machine.ts';
import { type Contents, readContents } from '../../core/storage/directory/contents.ts';
import { DirectoryInUseError, lockDirectory } from '../../core/storage/directory/directory-lock.ts';
import { IDENTITY_NAME, readIdentity } from '../../core/storage/directory/identity.ts';
import { errorCode, readOnlyFileSystem, rootedFileSystem } from '../../core/storage/fs/file-system.ts';
import { realFileSystem } from '../../core/storage/fs/real-file-system.ts';
import { DamageError } from '../../core/storage/interface.ts';
import { readLog } from '../../core/storage/records/log.ts';
import { decodeCommand } from '../../core/wire/command-codec.ts';
import type { SnapshotHead } from '../../core/wire/peer-codec.ts';
import { captureMachine } from '../../core/wire/snapshot-codec.ts';
import { badConfiguration, CommandError, EXIT } from '../../host/process/exit.ts';
import { SUPPORTED_VERSION_MAX } from '../server/data-directory.ts';
import { WalRecords } from './wal-records.ts';

/** A tiny record takes far more memory than its bytes. */
const PAGE_RECORDS_MAX = 16_384;

export interface StoppedServer {
  /** The state after the last entry of the server's log. */
  readonly payload: SnapshotHead & { readonly machine: ByteSource };
  /** The records of the payload's logs, in log order. */
  records(): AsyncGenerator<TimedRecord>;
  close(): Promise<void>;
}

/** Throws a CommandError if the directory is in use, contains no cluster data, or is corrupt. */
export async function openStoppedServer(directory: string, backupPath: string): Promise<StoppedServer> {
  const release = await lockDataDirectory(directory);
  const walRecords = new WalRecords(backupPath);
  let contents: Contents | undefined;
  const close = async (): Promise<void> => {
    await walRecords.close();
    await contents?.handles.close();
    await release();
  };
  try {
    contents = await readDataDirectory(directory);
    const { payload, records } = await capture(contents, walRecords);
    async function* verifiedRecords(): AsyncGenerator<TimedRecord> {
      try {
        yield* records();
      } catch (error) {
        throw explained(directory, error);
      }
    }
    return { payload, records: verifiedRecords, close };
  } catch (error) {
    await close();
    throw explained(directory, error);
  }
}

function explained(directory: string, error: unknown): unknown {
  const { code, message } = error as NodeJS.ErrnoException;
  if (error instanceof CommandError || (!(error instanceof DamageError) && code === undefined)) return error;
  return new CommandError(`Cannot back up ${directory}: ${message}`, EXIT.refused);
}

async function lockDataDirectory(directory: string): Promise<() => Promise<void>> {
  const fileSystem = rootedFileSystem(realFileSystem, directory, () => {});
  if ((await fileSystem.status(IDENTITY_NAME).catch(() => null)) === null)
    throw noClusterDataError(directory);
  try {
    const lock = await lockDirectory({ fileSystem, directory, logger: SILENT_LOGGER });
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

export async function readDataDirectory(
  directory: string,
  limits: { logsMax?: number } = {},
): Promise<Contents> {
  const fileSystem = rootedFileSystem(readOnlyFileSystem(realFileSystem), directory, () => {});
  const storageId = await readIdentity(fileSystem);
  if (storageId === null) throw noClusterDataError(directory);
  // Crash-recovery messages are irrelevant to a backup.
  const contents = await readContents(fileSystem, {
    storageId,
    logger: SILENT_LOGGER,
    streams: true,
    ...limits,
  });
  if (contents.snapshot !== null || contents.log.entries.length > 0 || contents.log.skipped !== null)
    return contents;
  await contents.handles.close();
  throw noClusterDataError(directory);
}

export async function replayLog(
  contents: Contents,
  walRecords: WalRecords,
): Promise<{ machine: Machine; configuration: Configuration }> {
  const { snapshot, backlog, log } = contents;
  assert(backlog !== null, 'the directory was not opened for streaming');
  const configuration = storedConfiguration({ snapshot, backlog, entries: log.entries });
  if (configuration === null) throw new CommandError('The Raft log contains no membership', EXIT.refused);
  if (configuration.version > SUPPORTED_VERSION_MAX) {
    const problem = `cluster version ${configuration.version}, but this release supports up to ${SUPPORTED_VERSION_MAX}`;
    throw badConfiguration(`The directory has ${problem}; use the release that wrote it`);
  }
  const machine = snapshot === null ? new Machine() : await backlogMachine(backlog);
  const apply = async (entries: readonly LogEntry[]): Promise<void> => {
    for (const { index, term, type, data } of entries) {
      if (type !== 'command') continue;
      const decoded = decodeCommand(data);
      assert(decoded.ok, () => `the command in Raft log entry ${index} cannot be decoded`);
      for (const effect of machine.apply({ index, term, command: decoded.value }).files)
        walRecords.apply(effect);
    }
    await walRecords.spillIfDue();
    // Timers and the garbage collector need the event loop.
    await nextTurn();
  };
  await backlog.readEntries(apply);
  await apply(log.entries);
  return { machine, configuration };
}

async function capture(contents: Contents, walRecords: WalRecords): Promise<Omit<StoppedServer, 'close'>> {
  const { snapshot, log } = contents;
  const { machine, configuration } = await replayLog(contents, walRecords);
  const last = log.entries.at(-1) ?? log.skipped?.last ?? snapshot;
  assert(last !== null, 'the directory has a membership, but neither a snapshot nor a Raft log entry');
  const payload = {
    index: last.index,
    term: last.term,
    configuration: encodeConfiguration(configuration),
    machine: atOnce(atOnce(captureMachine(machine.view()))),
    logs: machine.logsAfter('', LOGS_MAX).logs,
  };
  return { payload, records: () => readAllRecords(payload.logs, contents, walRecords) };
}

/** The record files may also hold some records beyond the snapshot, but only the write-ahead log's are certain. */
export async function* readAllRecords(
  logs: readonly LogInfo[],
  contents: Contents,
  walRecords: WalRecords,
): AsyncGenerator<TimedRecord> {
  const storedLogs = new Map(contents.records.logs.map((log) => [log.id, log]));
  for (const { id, start, count } of logs) {
    const storedCount = count - walRecords.count(id);
    const log = storedLogs.get(id);
    for (let from = start; log !== undefined && from < storedCount;) {
      const range = { from, to: Math.min(storedCount, from + PAGE_RECORDS_MAX), bytesMax: FILE_CHUNK_BYTES };
      const records = timedRecords(await readLog(contents.handles, log, range));
      yield* records;
      from += records.length;
    }
    let ordinal = storedCount;
    for await (const record of walRecords.read(id)) if (ordinal++ >= start) yield record;
  }
}
