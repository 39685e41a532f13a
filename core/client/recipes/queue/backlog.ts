/** The records of a queue's log that no worker has claimed yet. */

import { CODES } from '../../../base/codes.ts';
import { RefusedError } from '../../../base/errors.ts';
import { isRefusal } from '../../request/outcome.ts';
import { BRIEF_BYTES } from '../consumer-history.ts';
import {
  type LocatedPosition,
  locatePosition,
  type Position,
  parseCursor,
  parsePosition,
} from '../consumer-position.ts';
import type { Queue } from './layout.ts';

export const GAP_REMEDY = 'start a worker that skips gaps to continue';

/** The range [low, high) of unclaimed offsets, including trimmed ones. */
export interface Backlog {
  readonly low: number;
  readonly high: number;
  readonly state: LocatedPosition['state'] | 'log-deleted';
}

export const noSuchQueue = ({ action }: Queue): RefusedError =>
  new RefusedError(`${action}: it does not exist`, CODES.notFound, 'no-such-key');

/** Whether the log has an unclaimed record. This reads one key, however many the queue has. */
export async function hasBacklog(queue: Queue): Promise<boolean> {
  const entry = await queue.client.kv.get(`${queue.prefix}position`);
  const position = entry && parsePosition(entry);
  if (position === null) return false;
  const { low, high } = await readBacklog(queue, { position });
  return low < high;
}

/** A queue that does not exist yet has all records of its log before it. */
export async function readBacklog(
  { client, log }: Queue,
  { position }: { readonly position: Position | null },
): Promise<Backlog> {
  const low = parseCursor(position?.cursor ?? '').offset;
  try {
    const head = await client.read(log, { limit: 0 });
    if (position === null) return { low: head.next, high: head.count, state: 'ok' };
    const isSameLog = parseCursor(head.cursor).identity === parseCursor(position.cursor).identity;
    if (isSameLog) return { low, high: head.count, state: low < head.next ? 'trimmed' : 'ok' };
    const { state } = await locatePosition(client, log, position, BRIEF_BYTES);
    return { low: state === 'log-replaced' ? head.next : low, high: head.count, state };
  } catch (error) {
    if (isRefusal(error, 'no-such-log')) return { low, high: low, state: 'log-deleted' };
    throw error;
  }
}
