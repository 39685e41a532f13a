/** Implements `bramble backup`. */

import { discard } from '../../core/base/bytes.ts';
import type { Reason } from '../../core/base/codes.ts';
import { crc32c } from '../../core/base/crc32c.ts';
import { RefusedError } from '../../core/base/errors.ts';
import type { TimedRecord } from '../../core/base/record-page.ts';
import { retry } from '../../core/client/request/retry.ts';
import type { Client } from '../../core/index.ts';
import type { LogInfo } from '../../core/state-machine/commands.ts';
import { decodeSnapshotPayload, SnapshotBytes, type SnapshotPayload } from '../../core/wire/peer-codec.ts';
import { withClient } from '../../host/connection/client.ts';
import type { Output } from '../../host/io/output.ts';
import type { Context } from '../../host/parsing/command.ts';
import { fromFolder } from '../../host/parsing/paths.ts';
import { CommandError, EXIT, wrongUsage } from '../../host/process/exit.ts';
import { limitHeapGrowth } from '../../host/process/heap-growth.ts';
import { openStoppedServer } from './backup-directory.ts';
import { writeBackup } from './backup-file.ts';
import { readOrigin } from './backup-origin.ts';

/** The limit on attempts. A leader change, or a deleted or trimmed log, can abort an attempt. */
const ATTEMPTS_MAX = 10;
/**
 * The refusals that restart a backup: a log was deleted or trimmed, or a new leader lacks the state that the backup
 * started from.
 */
const RESTART_REASONS: readonly Reason[] = ['no-such-log', 'trimmed-away', 'history-trimmed'];
/** The page size for reads by log name. A page of large records must fit in a small machine's memory. */
const READ_PAGE_RECORDS_MAX = 64;

export function readPayload(bytes: Uint8Array): SnapshotPayload {
  const payload = decodeSnapshotPayload(bytes);
  if (!payload.ok) throw new CommandError(`Cannot decode the state: ${payload.problem}`, EXIT.refused);
  return payload.value;
}

export async function backUp(context: Context): Promise<number> {
  const name = context.positionals[0] as string;
  // By convention `-` means stdout. Silently creating a file named `-` would leave the pipe empty.
  if (name === '-') {
    throw wrongUsage(
      'bramble backup: cannot write to stdout, because a backup may have to restart; pass a file name',
    );
  }
  const path = fromFolder(context.folder, name);
  // Only --data on the command line selects an offline backup. BRAMBLE_DATA is meant for servers, and is ignored here.
  if (context.settings.source('data') === 'flag') return backUpStopped(context, path);
  return withClient(context, async (client) => {
    const { output } = context;
    let summary = { index: 0, logs: 0, records: 0 };
    const aside = await writeBackup(path, async (write, restart) => {
      const copy = async (): Promise<void> => {
        const countBytes = progressCounter(output, 'Copied');
        const writeBlock: WriteBlock = (bytes, timeMs) => {
          countBytes(bytes);
          return write(bytes, timeMs);
        };
        const state = await client.state();
        const payload = readPayload(state);
        await writeBlock(state);
        const records = await copyLogs(client, payload, writeBlock);
        summary = { index: payload.index, logs: payload.logs.length, records };
      };
      await retryUntilComplete(copy, async (problem) => {
        output.message(`${problem}. Restarting the backup.`);
        await restart();
      });
    });
    await reportAside(output, path, aside);
    const { index, logs, records } = summary;
    if (context.settings.switch('json')) await output.json({ file: path, index, logs, records });
    else if (!context.settings.switch('quiet'))
      await output.line(`${path}: ${logs} logs with ${records} records, as of entry ${index}`);
    return EXIT.fine;
  });
}

async function backUpStopped({ folder, settings, output }: Context, path: string): Promise<number> {
  limitHeapGrowth();
  const server = await openStoppedServer(fromFolder(folder, settings.text('data') as string), path);
  const { index, term, logs } = server.payload;
  let records = 0;
  try {
    const aside = await writeBackup(path, async (writeBlock) => {
      const countBytes = progressCounter(output, 'Copied');
      await writeBlock(new SnapshotBytes(server.payload));
      for await (const { data, timeMs } of server.records()) {
        countBytes(data);
        await writeBlock(data, timeMs);
        records += 1;
      }
    });
    await reportAside(output, path, aside);
  } finally {
    await server.close();
  }
  if (settings.switch('json')) await output.json({ file: path, index, term, logs: logs.length, records });
  else if (!settings.switch('quiet')) {
    const summary = `${logs.length} logs with ${records} records`;
    await output.line(`${path}: ${summary}, as of entry ${index} of term ${term}`);
    await output.line(
      'This is the state of one server. If several servers survive, use the backup with the highest term and, among equal terms, the highest entry.',
    );
  }
  return EXIT.fine;
}

async function reportAside(output: Output, path: string, aside: string | null): Promise<void> {
  if (aside === null) return;
  const [current, kept] = await Promise.all([readOrigin(path), readOrigin(aside)]);
  const source =
    current?.clusterId === kept?.clusterId ? 'a state that this backup may lack' : 'another cluster';
  output.message(`${path} was a backup of ${source}, so it is kept as ${aside}`);
}

/** Returns a function that counts bytes and updates the terminal's progress line at each MiB. */
export function progressCounter(output: Output, label: string): (bytes: Uint8Array) => void {
  let sizeBytes = 0;
  let reportedMegabytes = 0;
  return ({ length }) => {
    sizeBytes += length;
    const megabytes = Math.floor(sizeBytes / 1_048_576);
    if (megabytes > reportedMegabytes) output.progress(`${label} ${megabytes} MiB`);
    reportedMegabytes = megabytes;
  };
}

/**
 * Runs `copy` until it succeeds, at most ATTEMPTS_MAX times. If a log was deleted or trimmed during an attempt, calls
 * `onRestart` and retries.
 */
export async function retryUntilComplete(
  copy: () => Promise<void>,
  onRestart: (problem: string) => Promise<void>,
): Promise<void> {
  return retry(copy, (error, attempts) => {
    const shouldRestart =
      error instanceof LogReplacedError ||
      (error instanceof RefusedError && RESTART_REASONS.includes(error.reason));
    if (!shouldRestart) throw error;
    if (attempts === ATTEMPTS_MAX) {
      const advice = 'retry when fewer logs are being trimmed or deleted';
      throw new CommandError(
        `${error.message}. The backup failed ${attempts} times; ${advice}`,
        EXIT.refused,
      );
    }
    return onRestart(error.message);
  });
}

/**
 * Copies the records that `logs` contained at entry `index`, and returns their count.
 *
 * The leader that reported `logs` pins these records, even if they are deleted or trimmed. After a leader change they
 * are read by log name instead, and a client may have deleted and recreated that log. The checksum chain detects this.
 * A trimmed log's chain cannot be verified from its start, so its id is compared instead.
 */
export async function copyLogs(
  client: Pick<Client, 'read' | 'timedRecordsOf' | 'logs'>,
  { index, logs }: Pick<SnapshotPayload, 'index' | 'logs'>,
  writeBlock: WriteBlock,
): Promise<number> {
  let isPinned = true;
  const read: ReadPage = async ({ id, name, count }, from) => {
    try {
      if (isPinned) return await client.timedRecordsOf(index, { id, from, name });
    } catch (error) {
      // A new leader has not pinned the records.
      if (!(error instanceof RefusedError && error.reason === 'history-trimmed')) throw error;
      isPinned = false;
    }
    const { records } = await client.read(name, {
      from,
      limit: Math.min(READ_PAGE_RECORDS_MAX, count - from),
    });
    return records.map(({ data, time }) => ({ data, timeMs: time?.getTime() }));
  };
  let records = 0;
  for (const log of logs) records += await copyLog(read, log, writeBlock);
  if (isPinned) return records;
  const trimmedLogs = logs.filter(({ start, count }) => start > 0 && start < count);
  if (trimmedLogs.length === 0) return records;
  const ids = new Set((await client.logs.list()).map(({ id }) => id));
  for (const { id, name } of trimmedLogs) if (!ids.has(id)) throw logReplacedError(name);
  return records;
}

type ReadPage = (log: LogInfo, from: number) => Promise<readonly TimedRecord[]>;
/** The bytes are valid only until the promise settles. */
type WriteBlock = (bytes: Uint8Array, timeMs?: number) => Promise<void>;

async function copyLog(read: ReadPage, log: LogInfo, writeBlock: WriteBlock): Promise<number> {
  const { name, start, count } = log;
  let chainChecksum = 0;
  let nextPage = start < count ? read(log, start) : null;
  for (let from = start; nextPage !== null;) {
    const records = await nextPage;
    if (records.length === 0) throw logReplacedError(name);
    from += records.length;
    // The next page travels while this one is written. Its failure is handled when it is awaited.
    nextPage = from < count ? read(log, from) : null;
    nextPage?.catch(() => {});
    for (const { data, timeMs } of records) {
      chainChecksum = crc32c(data, chainChecksum);
      await writeBlock(data, timeMs);
    }
    // The records of a page share one buffer.
    for (const { data } of records) discard(data);
  }
  if (start === 0 && chainChecksum !== log.chain) throw logReplacedError(name);
  return count - start;
}

class LogReplacedError extends CommandError {}

function logReplacedError(name: string): CommandError {
  return new LogReplacedError(
    `Cannot back up log "${name}": it was deleted, and possibly recreated, during the backup`,
    EXIT.refused,
  );
}
