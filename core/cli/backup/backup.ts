/** Does the work of `bramble backup` and `bramble restore`. */

import { readdir, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { hex } from '../../base/bytes.ts';
import type { Reason } from '../../base/codes.ts';
import { crc32c } from '../../base/crc32c.ts';
import { DamageError, RefusedError } from '../../base/errors.ts';
import { KV_CHANGES_KEPT, SPACE_CHECK_MS, UNPERSISTED_BYTES_MAX } from '../../base/limits.ts';
import type { Client } from '../../index.ts';
import { nodeClock } from '../../node/clock.ts';
import { nodeEntropy } from '../../node/crypto.ts';
import { createLogger } from '../../node/logger.ts';
import { decodeConfiguration, encodeConfiguration } from '../../raft/configuration.ts';
import type { LogInfo } from '../../state-machine/commands.ts';
import type { MachineImage } from '../../state-machine/image.ts';
import { isName } from '../../state-machine/validate.ts';
import { DirectoryInUseError } from '../../storage/directory-lock.ts';
import { openStorage } from '../../storage/disk-storage.ts';
import type { Storage } from '../../storage/interface.ts';
import { OtherThingsError } from '../../storage/own-directory.ts';
import { realFileSystem } from '../../storage/real-file-system.ts';
import { decodeSnapshotPayload, encodeSnapshotPayload, type SnapshotPayload } from '../../wire/peer-codec.ts';
import { decodeMachine, encodeMachine } from '../../wire/snapshot-codec.ts';
import { withClient } from '../client.ts';
import type { Output } from '../io/output.ts';
import type { Context } from '../parsing/command.ts';
import { fromFolder } from '../parsing/paths.ts';
import { badConfiguration, CommandError, EXIT, wrongUsage } from '../process/exit.ts';
import { HALF_RESTORED } from '../server/data-directory.ts';
import { readIdentity } from '../server/server-config.ts';
import { openStopped } from './backup-directory.ts';
import { BackupReader, writeBackup } from './backup-file.ts';
import { startLine } from './start-line.ts';

/**
 * The restored cluster skips so many fencing tokens. Its new tokens are then higher than all that the old cluster
 * granted after the backup, up to 4 billion.
 */
const TOKENS_SKIPPED = 2 ** 32;

/** How often a copy is started. A new leader, a deleted log or a trimmed one can each end a copy early. */
const TRIES_MAX = 10;
/**
 * The refusals after which a copy starts again: a log was deleted or trimmed, or a new leader does not have the state
 * that the copy began with.
 */
const OUTRUN: readonly Reason[] = ['no-such-log', 'trimmed-away', 'history-trimmed'];
/** How many records are read by a log's name at a time. Large ones must fit into the memory of a small machine. */
const NAMED_RECORDS_MAX = 64;

function readPayload(bytes: Uint8Array): SnapshotPayload {
  const payload = decodeSnapshotPayload(bytes);
  if (!payload.ok) throw new CommandError(`The state cannot be read: ${payload.problem}`, EXIT.refused);
  return payload.value;
}

export async function backUp(context: Context): Promise<number> {
  const name = context.positionals[0] as string;
  // A user who writes `-` means stdout. A file of that name would look like a copy that went through the pipe.
  if (name === '-') {
    throw wrongUsage(
      'bramble backup: a copy may begin anew, so it cannot go to stdout; give the name of a file',
    );
  }
  const path = fromFolder(context.folder, name);
  // Only the flag counts here. BRAMBLE_DATA is meant for servers, and must not lead a client to a directory.
  if (context.settings.source('data') === 'flag') return backUpStopped(context, path);
  return withClient(context, async (client) => {
    const { output } = context;
    let copied = { index: 0, logs: 0, records: 0 };
    await writeBackup(path, async (write, restart) => {
      const copy = async (): Promise<void> => {
        const tell = counting(output, 'Copied');
        const block = (bytes: Uint8Array): Promise<void> => {
          tell(bytes);
          return write(bytes);
        };
        const state = await client.state();
        const payload = readPayload(state);
        await block(state);
        const records = await copyLogs(client, payload, block);
        copied = { index: payload.index, logs: payload.logs.length, records };
      };
      await untilWhole(copy, async (problem) => {
        output.message(`${problem}. The copy begins anew.`);
        await restart();
      });
    });
    const { index, logs, records } = copied;
    if (context.settings.switch('json')) await output.json({ file: path, index, logs, records });
    else await output.line(`${path}: ${logs} logs with ${records} records, as of entry ${index}`);
    return EXIT.fine;
  });
}

async function backUpStopped({ folder, settings, output }: Context, path: string): Promise<number> {
  const server = await openStopped(fromFolder(folder, settings.text('data') as string));
  const { index, term, logs } = server.payload;
  let records = 0;
  try {
    await writeBackup(path, async (block) => {
      const tell = counting(output, 'Copied');
      await block(encodeSnapshotPayload(server.payload));
      for await (const record of server.records()) {
        tell(record);
        await block(record);
        records += 1;
      }
    });
  } finally {
    await server.close();
  }
  if (settings.switch('json')) await output.json({ file: path, index, term, logs: logs.length, records });
  else {
    const copied = `${logs.length} logs with ${records} records`;
    await output.line(`${path}: ${copied}, as of entry ${index} of term ${term}`);
    await output.line(
      'This is what one server had. If several servers are left, take the copy with the highest term. If terms are equal, take the one with the highest entry.',
    );
  }
  return EXIT.fine;
}

/** Shows on a terminal how much was copied, at each MiB. */
function counting(output: Output, done: string): (bytes: Uint8Array) => void {
  let sizeBytes = 0;
  let told = 0;
  return ({ length }) => {
    sizeBytes += length;
    const megabytes = Math.floor(sizeBytes / 1_048_576);
    if (megabytes > told) output.progress(`${done} ${megabytes} MiB`);
    told = megabytes;
  };
}

/**
 * Runs `copy` until it succeeds. If a log was deleted or trimmed during the copy, it calls `outrun` and starts again,
 * until it has tried TRIES_MAX times.
 */
export async function untilWhole(
  copy: () => Promise<void>,
  outrun: (problem: string) => Promise<void>,
): Promise<void> {
  for (let tries = 1; ; tries++) {
    try {
      return await copy();
    } catch (error) {
      const isOutrun =
        error instanceof ReplacedError || (error instanceof RefusedError && OUTRUN.includes(error.reason));
      if (!isOutrun) throw error;
      if (tries === TRIES_MAX) {
        const advice = 'run the command again when less is trimmed and deleted';
        throw new CommandError(`${error.message}. So ended ${tries} copies; ${advice}`, EXIT.refused);
      }
      await outrun(error.message);
    }
  }
}

/**
 * Copies the records that `logs` had at entry `index`, and returns how many there are.
 *
 * The leader that reported `logs` keeps these records, even if they are deleted or trimmed. If another server leads by
 * now, the records are read by the log's name. But a client may have deleted the log and created another one of that
 * name. The chain of checksums shows this. A trimmed log has no chain from its beginning, so its id is compared
 * instead.
 */
export async function copyLogs(
  client: Pick<Client, 'read' | 'recordsOf' | 'logs'>,
  { index, logs }: Pick<SnapshotPayload, 'index' | 'logs'>,
  block: (bytes: Uint8Array) => Promise<void>,
): Promise<number> {
  let areKept = true;
  const read: ReadPage = async ({ id, name, count }, from) => {
    try {
      if (areKept) return await client.recordsOf(index, { id, from });
    } catch (error) {
      // A server of an older version does not know this request.
      if (!(error instanceof RefusedError) || !NOT_KEPT.includes(error.reason)) throw error;
      areKept = false;
    }
    const { records } = await client.read(name, { from, limit: Math.min(NAMED_RECORDS_MAX, count - from) });
    return records.map(({ data }) => data);
  };
  let records = 0;
  for (const log of logs) records += await copyLog(read, log, block);
  if (areKept) return records;
  const trimmed = logs.filter(({ start, count }) => start > 0 && start < count);
  if (trimmed.length === 0) return records;
  const ids = new Set((await client.logs.list()).map(({ id }) => id));
  for (const { id, name } of trimmed) if (!ids.has(id)) throw replaced(name);
  return records;
}

const NOT_KEPT: readonly Reason[] = ['history-trimmed', 'malformed'];
type ReadPage = (log: LogInfo, from: number) => Promise<readonly Uint8Array[]>;

async function copyLog(
  read: ReadPage,
  log: LogInfo,
  block: (bytes: Uint8Array) => Promise<void>,
): Promise<number> {
  const { name, start, count } = log;
  let chain = 0;
  for (let from = start; from < count; ) {
    const records = await read(log, from);
    if (records.length === 0) throw replaced(name);
    for (const data of records) {
      chain = crc32c(data, chain);
      await block(data);
    }
    from += records.length;
  }
  if (start === 0 && chain !== log.chain) throw replaced(name);
  return count - start;
}

class ReplacedError extends CommandError {}

function replaced(name: string): CommandError {
  return new ReplacedError(
    `Cannot copy log "${name}": it was deleted meanwhile, and perhaps created anew`,
    EXIT.refused,
  );
}

export async function restore(context: Context): Promise<number> {
  const { positionals, folder, settings, output } = context;
  const directory = fromFolder(folder, settings.text('data') as string);
  const { node, cluster, address } = readIdentity(settings);
  const file = await BackupReader.open(fromFolder(folder, positionals[0] as string));
  const logger = createLogger({ node });
  const ports = { fileSystem: realFileSystem, clock: nodeClock, entropy: nodeEntropy, logger };
  const before = await namesIn(directory);
  const storage = await openForRestore({ directory, ...ports });
  let isWhole = false;
  const work = async (): Promise<number> => {
    if (!storage.recovered.fresh) {
      throw badConfiguration(`${directory} is in use already; give --data an empty directory`);
    }
    // Without this file, a server that starts before the end would take the directory for an empty one.
    await writeFile(join(directory, HALF_RESTORED), '');
    await realFileSystem.syncDirectory(directory);
    const self = { node, storageId: storage.recovered.storageId, address, voter: true };
    const payload = readPayload(await file.block());
    checkNames(payload);
    const old = decodeConfiguration(payload.configuration);
    const configuration = encodeConfiguration({
      clusterId: hex(nodeEntropy.bytes(16)),
      clusterName: cluster,
      version: old.ok ? old.value.version : 1,
      members: [self],
    });
    const logs: LogInfo[] = [];
    const tell = counting(output, 'Restored');
    const next = async (): Promise<Uint8Array> => {
      const data = await file.block();
      tell(data);
      return data;
    };
    for (const log of payload.logs) logs.push(await restoreLog(storage, log, next));
    if ((await file.block()).length > 0)
      throw new CommandError('The backup goes on after its end', EXIT.refused);
    const machine = renewed(payload.machine, logs);
    await write(storage, { ...payload, configuration, machine, logs });
    await rm(join(directory, HALF_RESTORED));
    isWhole = true;
    if (settings.switch('json')) await output.json({ data: directory, logs: logs.length });
    else {
      const { before, command } = await startLine(context, directory);
      await output.line(`${directory} holds ${logs.length} logs. Start a server on it:`);
      if (before !== null) await output.line(`  ${before}     # or the key that the cluster had`);
      await output.line(`  ${command}`);
    }
    return EXIT.fine;
  };
  const full = whenFull(storage, directory);
  try {
    return await Promise.race([work(), full.failure]);
  } finally {
    full.forget();
    await storage.close();
    await file.close();
    // A server would start on half a copy as a new and empty cluster, so whatever was written is removed.
    if (!isWhole && storage.recovered.fresh) {
      for (const name of await namesIn(directory))
        if (!before.includes(name)) await rm(join(directory, name), { recursive: true, force: true });
    }
  }
}

/**
 * Fails once the disk is full. A server would wait until there is room, but a person who restores a backup would not
 * know why nothing happens.
 */
function whenFull(storage: Storage, directory: string) {
  let timer: NodeJS.Timeout | undefined;
  const failure = new Promise<never>((_, reject) => {
    timer = setInterval(() => {
      if (storage.space !== 'full') return;
      reject(new CommandError(`Cannot restore into ${directory}: the disk is full`, EXIT.refused));
    }, SPACE_CHECK_MS);
  });
  return { failure, forget: () => clearInterval(timer) };
}

function namesIn(directory: string): Promise<string[]> {
  return readdir(directory).catch(() => []);
}

async function openForRestore(options: Parameters<typeof openStorage>[0]): Promise<Storage> {
  try {
    return await openStorage(options);
  } catch (error) {
    const { directory } = options;
    if (error instanceof DirectoryInUseError) {
      throw badConfiguration(`A server runs on ${directory}; give --data an empty directory`);
    }
    const { code, message } = error as NodeJS.ErrnoException;
    if (error instanceof DamageError || error instanceof OtherThingsError || code !== undefined) {
      throw badConfiguration(`Cannot restore into ${directory}: ${message}; give --data an empty directory`);
    }
    throw error;
  }
}

/** A log's name becomes the name of a file. In a forged backup it could be the path of any file. */
function checkNames({ logs }: SnapshotPayload): void {
  const wrong = logs.find(({ name }) => !isName(name));
  if (wrong === undefined) return;
  const problem = `${JSON.stringify(wrong.name)} is no name of a log`;
  throw new CommandError(
    `Cannot restore from this file: ${problem}; no bramble has written it`,
    EXIT.refused,
  );
}

/**
 * Writes the records of one log into its file, and returns the log as it is now. Of records that were trimmed before
 * the backup, only the number is known.
 */
async function restoreLog(storage: Storage, log: LogInfo, next: () => Promise<Uint8Array>): Promise<LogInfo> {
  const { id, name, start, count } = log;
  // If the log was trimmed, its chain of checksums begins anew, since the records that it was computed from are gone.
  // Their length is unknown as well: each counts as one byte, the least that a record has.
  let chain = 0;
  let bytes = start;
  storage.stage([{ type: 'begin', id, name, start, bytes, chain }]);
  for (let ordinal = start; ordinal < count; ordinal++) {
    const data = await next();
    chain = crc32c(data, chain);
    bytes += data.length;
    storage.stage([{ type: 'record', id, data }]);
    if (storage.unpersistedBytes > UNPERSISTED_BYTES_MAX / 4) await storage.filesWritten();
  }
  if (start === 0 && (chain !== log.chain || bytes !== log.bytes)) {
    throw new CommandError(`The backup's records of log ${name} are not those that it names`, EXIT.refused);
  }
  return { ...log, bytes, chain };
}

function renewed(machine: Uint8Array, logs: readonly LogInfo[]): Uint8Array {
  const image = decodeMachine(machine);
  if (!image.ok) throw new CommandError(`The state cannot be read: ${image.problem}`, EXIT.refused);
  const nextToken = image.value.nextToken + TOKENS_SKIPPED;
  const ended = { sessions: [], locks: [], boundKeys: [] };
  return encodeMachine({ ...image.value, ...ended, ...withoutBound(image.value), nextToken, logs });
}

/** The locks end here, and with them the keys that are bound to them. A program that watches keys learns of it. */
function withoutBound(
  image: Pick<MachineImage, 'boundKeys' | 'entries' | 'changes' | 'revision'>,
): Pick<MachineImage, 'entries' | 'changes' | 'revision'> {
  const bound = new Set(image.boundKeys.map(({ key }) => key));
  const deletions = Array.from(bound, (key, at) => ({ key, value: null, revision: image.revision + at + 1 }));
  return {
    entries: image.entries.filter(({ key }) => !bound.has(key)),
    changes: [...image.changes, ...deletions].slice(-KV_CHANGES_KEPT),
    revision: image.revision + bound.size,
  };
}

async function write(storage: Storage, payload: SnapshotPayload): Promise<void> {
  const { term, index } = payload;
  const durable = new Promise<void>((resolve, reject) => {
    storage.onDurable(() => resolve());
    storage.onFatal(reject);
  });
  storage.write({ hardState: { term, votedFor: null, commitIndex: index } });
  await durable;
  if (!(await storage.saveSnapshot(payload)))
    throw new CommandError('There is no room for the data', EXIT.refused);
}
