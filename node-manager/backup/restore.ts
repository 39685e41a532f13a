/** Implements `bramble restore`: fills an empty data directory from a backup, as a new single-server cluster. */

import { existsSync } from 'node:fs';
import { readdir, stat } from 'node:fs/promises';
import { join } from 'node:path';
import type { StreamReader } from '../../core/base/byte-streams.ts';
import { hex } from '../../core/base/bytes.ts';
import { CLUSTER_VERSION_MIN } from '../../core/base/cluster-version.ts';
import { crc32c } from '../../core/base/crc32c.ts';
import { DamageError } from '../../core/base/errors.ts';
import { RECORD_TIME_MS_MAX, SPACE_CHECK_MS } from '../../core/base/limits.ts';
import { escapeControls } from '../../core/base/printable.ts';
import type { TimedRecord } from '../../core/base/record-page.ts';
import { atOnce, type Steps } from '../../core/base/steps.ts';
import { nodeClock } from '../../core/node/clock.ts';
import { nodeEntropy } from '../../core/node/crypto.ts';
import { createFile, removeFile } from '../../core/node/durable-files.ts';
import { readKeyFile } from '../../core/node/keys-file.ts';
import { createLogger } from '../../core/node/logger.ts';
import { decodeConfiguration, encodeConfiguration } from '../../core/raft/configuration.ts';
import type { LogInfo } from '../../core/state-machine/commands.ts';
import type { MachineImage } from '../../core/state-machine/image.ts';
import { RecordTimes } from '../../core/state-machine/record-times.ts';
import { highestIssued, restoredImage } from '../../core/state-machine/restore.ts';
import { isName } from '../../core/state-machine/validate.ts';
import { DirectoryInUseError } from '../../core/storage/directory/directory-lock.ts';
import { ForeignFilesError } from '../../core/storage/directory/ownership.ts';
import { openStorage } from '../../core/storage/disk-storage.ts';
import { realFileSystem } from '../../core/storage/fs/real-file-system.ts';
import type { NewSnapshot, Storage } from '../../core/storage/interface.ts';
import { readSnapshotHead, type SnapshotHead } from '../../core/wire/peer-codec.ts';
import { captureMachine, readMachine } from '../../core/wire/snapshot-codec.ts';
import { thisNode } from '../../host/installation/node-config.ts';
import { DATA_FOLDER } from '../../host/installation/paths.ts';
import type { FormerCluster } from '../../host/installation/schema.ts';
import type { Context } from '../../host/parsing/command.ts';
import { fromFolder, shellWord } from '../../host/parsing/paths.ts';
import { badConfiguration, CommandError, EXIT } from '../../host/process/exit.ts';
import { limitHeapGrowth } from '../../host/process/heap-growth.ts';
import { RESTORE_MARKER } from '../server/data-directory.ts';
import { readIdentity, SERVER_FLAGS } from '../server/server-config.ts';
import { progressCounter } from './backup.ts';
import { BackupReader } from './backup-file.ts';
import { chooseFloor, type FloorInput, isoTime } from './restore-floor.ts';

/** The memory for records that wait to be written, and what a record takes besides its bytes. */
const STAGED_BYTES_MAX = 8 * 1_048_576;
const RECORD_OVERHEAD_BYTES = 300;

const PACKAGED_UNIT = '/usr/lib/systemd/system/bramble.service';

/** The path that the start command suggests if the environment has no cluster key. */
const KEY_FILE = 'cluster.key';

const KEY_HINT = `Copy the cluster’s existing key to ${KEY_FILE} first, so that clients keep their keys. Only if it is lost, run \`bramble key new ${KEY_FILE}\` and derive new client keys.`;

const NO_TIMES_WARNING =
  'Warning: the program that wrote this backup did not copy the times of the records, so the restored records have none.';

interface RestoreTarget extends ReturnType<typeof readIdentity> {
  /** The backup file. */
  readonly path: string;
  readonly directory: string;
}

interface RestoreSummary {
  readonly data: string;
  readonly logs: number;
  readonly floor: number;
  /** The backup's cluster, without the member whose address the restored server takes. */
  readonly former: FormerCluster;
}

export async function restore(context: Context): Promise<number> {
  const { positionals, folder, settings } = context;
  const directory = fromFolder(folder, settings.text('data') as string);
  const path = fromFolder(folder, positionals[0] as string);
  const summary = await restoreInto(context, { path, directory, ...readIdentity(settings) });
  removeFile(join(directory, RESTORE_MARKER));
  await report(context, summary);
  return EXIT.fine;
}

/** Leaves RESTORE_MARKER in the directory, for the caller to remove after its own last step. */
export async function restoreInto(
  context: Context,
  { path, directory, node, cluster, address }: RestoreTarget,
): Promise<RestoreSummary> {
  const { output } = context;
  const requestedFloor = readFloorFlag(context);
  limitHeapGrowth();
  const file = await BackupReader.open(path);
  const { mtimeMs: modifiedMs } = await stat(path);
  const logger = createLogger({ node });
  const ports = { fileSystem: realFileSystem, clock: nodeClock, entropy: nodeEntropy, logger };
  const existingNames = await listDirectory(directory);
  const storage = await openForRestore({ directory, ...ports, streams: true });
  let isComplete = false;
  const restoreAll = async (): Promise<RestoreSummary> => {
    if (!storage.recovered.fresh) {
      throw badConfiguration(`${directory} already contains data; set --data to an empty directory`);
    }
    // Without this marker, a server that starts during the restore would treat the directory as empty.
    if (!existsSync(join(directory, RESTORE_MARKER))) createFile(join(directory, RESTORE_MARKER), '');
    const self = { node, storageId: storage.recovered.storageId, address, voter: true };
    const { payload, image, floor } = await restoredState(file, {
      requestedFloor,
      nowMs: Date.now(),
      modifiedMs,
    });
    const oldConfiguration = decodeConfiguration(payload.configuration);
    const version = Math.max(CLUSTER_VERSION_MIN, oldConfiguration.ok ? oldConfiguration.value.version : 0);
    const configuration = encodeConfiguration({
      clusterId: hex(nodeEntropy.bytes(16)),
      clusterName: cluster,
      version,
      members: [self],
    });
    const logs: LogInfo[] = [];
    const countBytes = progressCounter(output, 'Restored');
    let stagedBytes = 0;
    const readRecord = async (): Promise<TimedRecord> => {
      if (stagedBytes > STAGED_BYTES_MAX) {
        await storage.filesWritten();
        stagedBytes = 0;
      }
      const record = await file.record();
      stagedBytes += record.data.length + RECORD_OVERHEAD_BYTES;
      countBytes(record.data);
      return record;
    };
    const times = new RecordTimes();
    // Only a backup from before cluster version 7 may lack times, and an index of writers' times also covers trimmed ones.
    times.load(image.recordTimes.filter(({ writers }) => writers !== undefined));
    for (const log of image.logs) logs.push(await restoreLog({ storage, times }, log, readRecord));
    if ((await file.block()).length > 0)
      throw new CommandError('The backup file has more records than its manifest lists', EXIT.refused);
    const machine = atOnce(atOnce(captureMachine({ ...image, logs, recordTimes: times.image() })));
    await writeSnapshot(storage, { ...payload, configuration, machine, logs });
    isComplete = true;
    if (lacksTimes(image, times)) output.message(NO_TIMES_WARNING);
    const { clusterId = '', members = [] } = oldConfiguration.ok ? oldConfiguration.value : {};
    const others = members.flatMap((each) =>
      each.address === address ? [] : { id: each.node, address: each.address },
    );
    return { data: directory, logs: logs.length, floor, former: { clusterId, members: others } };
  };
  const diskFull = watchForFullDisk(storage, directory);
  try {
    return await Promise.race([restoreAll(), diskFull.failure]);
  } finally {
    diskFull.cancel();
    await storage.close();
    await file.close();
    // A server would treat a partial restore as a new, empty cluster, so remove whatever was written.
    if (!isComplete && storage.recovered.fresh) {
      for (const name of await listDirectory(directory))
        if (!existingNames.includes(name)) removeFile(join(directory, name), { recursive: true });
    }
  }
}

/**
 * Rejects once the disk is full. Storage would otherwise wait for free space, and the restore would hang without
 * explanation.
 */
function watchForFullDisk(storage: Storage, directory: string) {
  let timer: NodeJS.Timeout | undefined;
  const failure = new Promise<never>((_, reject) => {
    timer = setInterval(() => {
      if (storage.space !== 'full') return;
      reject(new CommandError(`Cannot restore into ${directory}: the disk is full`, EXIT.refused));
    }, SPACE_CHECK_MS);
  });
  return { failure, cancel: () => clearInterval(timer) };
}

function listDirectory(directory: string): Promise<string[]> {
  return readdir(directory).catch(() => []);
}

async function openForRestore(options: Parameters<typeof openStorage>[0]): Promise<Storage> {
  try {
    return await openStorage(options);
  } catch (error) {
    const { directory } = options;
    if (error instanceof DirectoryInUseError) {
      throw badConfiguration(`A server is running on ${directory}; set --data to an empty directory`);
    }
    const { code, message } = error as NodeJS.ErrnoException;
    if (error instanceof DamageError || error instanceof ForeignFilesError || code !== undefined) {
      throw badConfiguration(
        `Cannot restore into ${directory}: ${message}; set --data to an empty directory`,
      );
    }
    throw error;
  }
}

/** Log names become file names, so a forged backup could otherwise write to any path. */
function checkLogNames({ logs }: SnapshotHead): void {
  const invalidLog = logs.find(({ name }) => !isName(name));
  if (invalidLog === undefined) return;
  const problem = `${JSON.stringify(invalidLog.name)} is not a valid log name`;
  throw new CommandError(
    `Cannot restore from this file: ${problem}; it was not written by bramble`,
    EXIT.refused,
  );
}

/** Whether a retained record had a time in the cluster, but has none in the backup. */
function lacksTimes({ logs, recordTimes }: MachineImage, restored: RecordTimes): boolean {
  const timedLogs = new Set(recordTimes.map(({ log }) => log));
  return logs.some(
    ({ name, start, count }) => start < count && timedLogs.has(name) && restored.lastMs(name) === undefined,
  );
}

/**
 * Writes the records of one log, indexes their times, and returns its updated metadata. For records trimmed before the
 * backup, only the count is known.
 */
async function restoreLog(
  { storage, times }: { readonly storage: Storage; readonly times: RecordTimes },
  log: LogInfo,
  readRecord: () => Promise<TimedRecord>,
): Promise<LogInfo> {
  const { id, name, start, count } = log;
  // A trimmed log's checksum chain restarts, because the trimmed records are unavailable. Their sizes are also unknown,
  // so each counts as one byte, the minimum record size.
  let chain = 0;
  let bytes = start;
  const isIndexed = times.firstOffset(name) !== undefined;
  storage.stage([{ type: 'begin', id, name, start, bytes, chain }]);
  for (let ordinal = start; ordinal < count; ordinal++) {
    const { data, timeMs } = await readRecord();
    if (timeMs === undefined ? ordinal >= (times.firstOffset(name) ?? count) : timeMs > RECORD_TIME_MS_MAX)
      throw new CommandError(`The backup's record ${ordinal} of log ${name} has no valid time`, EXIT.refused);
    if (timeMs !== undefined && !isIndexed) times.recordAppend(name, ordinal, timeMs);
    chain = crc32c(data, chain);
    bytes += data.length;
    storage.stage([{ type: 'record', id, data, timeMs }]);
  }
  if (start === 0 && (chain !== log.chain || bytes !== log.bytes)) {
    throw new CommandError(`The backup's records of log ${name} do not match its manifest`, EXIT.refused);
  }
  return { ...log, bytes, chain };
}

/** Returns the state of the new cluster, and the floor above which it issues fencing tokens, revisions and ids. */
async function restoredState(file: BackupReader, input: Omit<FloorInput, 'highest'>) {
  const { payload, image } = await file.decodeBlock(readState);
  checkLogNames(payload);
  const floor = chooseFloor({ ...input, highest: highestIssued(image) });
  // The manifest lists the records that follow in the file.
  return { payload, image: restoredImage({ ...image, logs: payload.logs }, floor), floor };
}

export function* readState(input: StreamReader): Steps<{ payload: SnapshotHead; image: MachineImage }> {
  const payload = yield* input.read(readSnapshotHead);
  const stateBytes = yield* input.read((reader) => reader.varint());
  if (stateBytes !== input.remaining) input.fail(`it has ${input.remaining} bytes instead of ${stateBytes}`);
  return { payload, image: yield* readMachine(input) };
}

/**
 * Returns --floor, or null. It must be on the command line: the next restore would reuse a value from the environment
 * or a configuration file.
 */
function readFloorFlag({ settings }: Context): number | null {
  const floor = settings.number('floor');
  if (floor === null || settings.source('floor') === 'flag') return floor;
  throw badConfiguration('Each restore needs its own floor: pass --floor on the command line only');
}

async function report(context: Context, { data, logs, floor, former }: RestoreSummary): Promise<void> {
  const { settings, output } = context;
  if (settings.switch('json')) return output.json({ data, logs, floor, former });
  const source = settings.number('floor') === null ? ` (from the clock, ${isoTime(floor / 1_000)})` : '';
  await output.line(`Fencing tokens, revisions and ids continue above ${floor}${source}.`);
  if (former.members.length > 0) {
    const names = former.members.map(({ id, address }) => escapeControls(`${id} (${address})`));
    await output.line(
      `The old cluster had the servers ${names.join(', ')}. Move their data aside before they start again, or clients will find two clusters.`,
    );
  }
  if (existsSync(PACKAGED_UNIT)) {
    const isNodeData = data === DATA_FOLDER;
    await output.line(adviseNode(context, isNodeData));
    if (isNodeData) return;
  }
  const key = await keyFlags(context);
  if (key === null) await output.line(KEY_HINT);
  await output.line(`${data} holds ${logs} logs. Start a server on it:`);
  await output.line(`  ${startCommand(context, data, key ?? ['--key-file', KEY_FILE])}`);
}

/** On a machine with the Debian package, a server that is started by hand would have no units, agent or backups. */
function adviseNode({ positionals }: Context, isNodeData: boolean): string {
  const command = `sudo bramble init --restore ${shellWord(positionals[0] as string)}`;
  if (!isNodeData) return `To start this machine’s services from the backup instead, run: ${command}`;
  if (thisNode.has('server.json'))
    return `Next, run: sudo chown -R bramble: ${DATA_FOLDER} && sudo systemctl start bramble bramble-gateway bramble-agent`;
  return `This node has no keys or settings yet. One command creates them, restores the backup and starts the services. It needs an empty ${DATA_FOLDER}, which now has only what the backup has:\n  sudo find ${DATA_FOLDER} -mindepth 1 -delete && ${command}`;
}

/** Builds the shell command that starts a server on the restored directory. */
function startCommand({ settings }: Context, directory: string, key: readonly string[]): string {
  const args = ['bramble', 'server'];
  for (const name of ['node', 'cluster', 'listen', 'advertise']) {
    const value = settings.text(name);
    const isDefault = SERVER_FLAGS.find((flag) => flag.name === name)?.default === value;
    if (value !== null && !(isDefault && name === 'cluster')) args.push(`--${name}`, shellWord(value));
  }
  return [...args, '--data', shellWord(directory), ...key].join(' ');
}

/** Returns the flags for the encryption key in the environment. Null if there is none, or it is not a cluster key. */
async function keyFlags({ environment, folder }: Context): Promise<readonly string[] | null> {
  const { BRAMBLE_KEY_FILE: keyFile = '', BRAMBLE_INSECURE: insecure = '' } = environment;
  if (keyFile === '') return /^(1|true)$/i.test(insecure) ? ['--insecure'] : null;
  const path = fromFolder(folder, keyFile);
  const isClusterKey = await readKeyFile(path, ['cluster']).then(
    () => true,
    () => false,
  );
  return isClusterKey ? ['--key-file', shellWord(path)] : null;
}

async function writeSnapshot(storage: Storage, payload: NewSnapshot): Promise<void> {
  const { term, index } = payload;
  const durable = new Promise<void>((resolve, reject) => {
    storage.onDurable(() => resolve());
    storage.onFatal(reject);
  });
  storage.write({ hardState: { term, votedFor: null, commitIndex: index } });
  await durable;
  if (!(await storage.saveSnapshot(payload)))
    throw new CommandError('There is not enough disk space for the data', EXIT.refused);
}
