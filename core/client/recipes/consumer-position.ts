/** A consumer's stored position, and whether it is still valid after its log was trimmed, recreated or restored. */

import { crc32c } from '../../base/crc32c.ts';
import type { KvEntry } from '../../wire/client-messages.ts';
import { cursorAt, type LogRecord } from '../data/log-record.ts';
import { parseValue } from './layout.ts';
import type { Primitives } from './steps.ts';

const CHECKSUMMED_TAIL_BYTES = 256;

export interface Position {
  /** The next record to consume. */
  readonly cursor: string;
  /** The checksum of the last consumed record. It verifies the position after a restore changes the log's identity. */
  readonly checksum: number | null;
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
  return position !== null && /^\d{1,15}@[\w.]*$/.test(position.cursor) ? position : null;
}

/** Includes the fencing token, so that after an unknown outcome the writer can tell whether its write was applied. */
export function formatPosition({ cursor, checksum }: Position, token: number): string {
  return JSON.stringify({ cursor, checksum, token });
}

export function positionAfter({ cursor, data }: LogRecord): Position {
  return { cursor, checksum: crc32c(data.subarray(-CHECKSUMMED_TAIL_BYTES)) };
}

/** The position of the oldest retained record, or of the next record to be appended. */
export async function positionAt(client: Primitives, log: string, where: 'start' | 'end'): Promise<Position> {
  const { cursor } = await client.read(log, where === 'start' ? { limit: 0 } : { last: 0 });
  return { cursor, checksum: null };
}

export interface LocatedPosition {
  readonly state: 'ok' | 'trimmed' | 'log-replaced';
  /** Where consumption can continue: the stored position if the state is `ok`, or else the start of the log. */
  readonly position: Position;
}

/** Finds a stored position in the current log. */
export async function locatePosition(
  client: Primitives,
  log: string,
  stored: Position,
): Promise<LocatedPosition> {
  const start = await positionAt(client, log, 'start');
  const storedCursor = parseCursor(stored.cursor);
  const startCursor = parseCursor(start.cursor);
  // Servers of older releases report no identity.
  const isSameLog =
    storedCursor.identity === startCursor.identity ||
    storedCursor.identity === '' ||
    startCursor.identity === '';
  if (!isSameLog && storedCursor.cluster === startCursor.cluster)
    return { state: 'log-replaced', position: start };
  if (storedCursor.offset < startCursor.offset) return { state: 'trimmed', position: start };
  if (isSameLog) return { state: 'ok', position: stored };
  // A backup has the position and the log as of one instant, so the offset is valid unless the log was also recreated.
  const from = cursorAt(Math.max(startCursor.offset, storedCursor.offset - 1), startCursor.identity);
  const { records, count } = await client.read(log, { from, limit: 1 });
  const previous = records.find(({ offset }) => offset === storedCursor.offset - 1);
  const isChecksumMismatch =
    previous && stored.checksum !== null && positionAfter(previous).checksum !== stored.checksum;
  if (storedCursor.offset > count || isChecksumMismatch) return { state: 'log-replaced', position: start };
  return {
    state: 'ok',
    position: { cursor: cursorAt(storedCursor.offset, startCursor.identity), checksum: stored.checksum },
  };
}
