/** A consumer's stored position, and whether it is still valid after its log was trimmed, recreated or restored. */

import { crc32c } from '../../base/crc32c.ts';
import type { LostRecords } from '../../base/errors.ts';
import type { KvEntry } from '../../wire/client-messages.ts';
import type { AppendLogs } from '../data/append-log.ts';
import { cursorAt, type LogRecord } from '../data/log-record.ts';
import type { ReadOptions } from '../options/types.ts';
import {
  extendHistory,
  type History,
  matchesHistory,
  parseHistory,
  readHistory,
} from './consumer-history.ts';
import { parseValue } from './layout.ts';
import type { Primitives } from './steps.ts';

const CHECKSUMMED_TAIL_BYTES = 256;

export interface Position {
  /** The next record to consume. */
  readonly cursor: string;
  /** The checksum of the last consumed record. It verifies a position that has no `history`. */
  readonly checksum: number | null;
  /** Verifies the position in another cluster, where the log has another identity. */
  readonly history: History;
}

export function parseCursor(cursor: string): {
  offset: number;
  identity: string;
  cluster: string;
  id: number;
} {
  const [offset = '', identity = ''] = cursor.split('@');
  const [cluster = '', id = ''] = identity.split('.');
  return { offset: Number(offset), identity, cluster, id: Number(id) };
}

export function parsePosition(entry: KvEntry): Position | null {
  const position = parseValue<Position>(entry, { cursor: 'string', checksum: 'number|null' });
  if (position === null || !/^\d{1,15}@[\w.]*$/.test(position.cursor)) return null;
  return { ...position, history: parseHistory(position.history, parseCursor(position.cursor).offset) };
}

/** Includes the fencing token, so that after an unknown outcome the writer can tell whether its write was applied. */
export function formatPosition({ cursor, checksum, history }: Position, token: number): string {
  return JSON.stringify({ cursor, checksum, token, history });
}

/** The stored position, and then ever shorter forms of it for a full table of values. They verify less after a restore. */
export const positionForms = (position: Position, token: number): string[] => [
  formatPosition(position, token),
  ...[position.checksum, null].map((checksum) =>
    JSON.stringify({ cursor: position.cursor, checksum, token }),
  ),
];

const checksumOf = ({ data }: LogRecord): number => crc32c(data.subarray(-CHECKSUMMED_TAIL_BYTES));

/** `records` are at least one, and begin at the given position. */
export function positionAfter(records: readonly LogRecord[], { history }: Position): Position {
  const last = records.at(-1) as LogRecord;
  return { cursor: last.cursor, checksum: checksumOf(last), history: extendHistory(history, records) };
}

export function positionAfterLost({ to }: LostRecords, { cursor }: Position): Position {
  return { cursor: cursorAt(to, parseCursor(cursor).identity), checksum: null, history: [] };
}

/** Gives a position that has no history one from the records before it. */
export async function withHistory(client: Primitives, log: string, position: Position): Promise<Position> {
  const { offset: high, identity } = parseCursor(position.cursor);
  if (position.history.length > 0 || high === 0) return position;
  const { offset: low } = parseCursor((await positionAt(client, log, 'start')).cursor);
  return { ...position, history: await readHistory(client, { log, identity, low, high }) };
}

/** The position of the oldest retained record, or of the next record to be appended. */
export async function positionAt(client: Primitives, log: string, where: 'start' | 'end'): Promise<Position> {
  const { cursor } = await client.read(log, where === 'start' ? { limit: 0 } : { last: 0 });
  return { cursor, checksum: null, history: [] };
}

/**
 * The position of the first record with at least this time, or the log's end if there is none.
 *
 * A leader whose clock was in the future must not send every later consumer back to its records. So records that are in
 * the future by this machine's clock are passed over if the next record that is not has a time before `since`.
 */
export async function positionAtTime(
  logs: AppendLogs,
  log: string,
  { since, onGap }: Pick<ReadOptions, 'onGap'> & { readonly since: Date },
): Promise<Position> {
  const until = new Date(Math.max(logs.wallClock(), since.getTime()) + 1);
  for (let from: string | undefined; ;) {
    const { cursor } = await logs.read(log, { from, since, limit: 0, onGap });
    const [next] = (await logs.read(log, { from: cursor, until, limit: 1, onGap })).records;
    if (next === undefined || (next.time as Date) >= since) return { cursor, checksum: null, history: [] };
    from = next.cursor;
  }
}

export interface LocatedPosition {
  readonly state: 'ok' | 'trimmed' | 'log-replaced';
  /** Where consumption can continue: the stored position if the state is `ok`, or else the start of the log. */
  readonly position: Position;
}

/** Finds a stored position in the current log. It reads about `budgetBytes` to verify one from another cluster. */
export async function locatePosition(
  client: Primitives,
  log: string,
  stored: Position,
  budgetBytes: number,
): Promise<LocatedPosition> {
  const start = await positionAt(client, log, 'start');
  const storedCursor = parseCursor(stored.cursor);
  const startCursor = parseCursor(start.cursor);
  // The identity is empty in data written with a server of 0.1.0.
  const isSameLog = storedCursor.identity === startCursor.identity || storedCursor.identity === '';
  if (!isSameLog && storedCursor.cluster === startCursor.cluster)
    return { state: 'log-replaced', position: start };
  if (storedCursor.offset < startCursor.offset) return { state: 'trimmed', position: start };
  if (isSameLog) return { state: 'ok', position: stored };
  // The position comes from a backup or an import. It is valid if this log has the records that the consumer has passed.
  const from = cursorAt(Math.max(startCursor.offset, storedCursor.offset - 1), startCursor.identity);
  const { records, count } = await client.read(log, { from, limit: 1 });
  const previous = records.find(({ offset }) => offset === storedCursor.offset - 1);
  const isChecksumMismatch = previous && stored.checksum !== null && checksumOf(previous) !== stored.checksum;
  const range = { log, identity: startCursor.identity, low: startCursor.offset, high: storedCursor.offset };
  if (
    range.high > count ||
    isChecksumMismatch ||
    !(await matchesHistory(client, range, stored.history, budgetBytes))
  )
    return { state: 'log-replaced', position: start };
  return {
    state: 'ok',
    position: { ...stored, cursor: cursorAt(storedCursor.offset, startCursor.identity) },
  };
}
