/** What the parts of one bulk append share. */

import { COUNTER_MAX } from '../../base/limits.ts';
import type { Primitives } from '../recipes/steps.ts';
import type { Sessions } from '../session/sessions.ts';
import type { Outlast } from './outages.ts';

export interface BulkClient extends Pick<Primitives, 'clock' | 'kv' | 'lock' | 'read'> {
  newClientId(): Promise<string>;
}

export interface BulkContext {
  readonly client: BulkClient;
  readonly sessions: Sessions;
  readonly log: string;
  readonly action: string;
  readonly signal: AbortSignal;
  readonly outlast: Outlast;
}

export interface LogEnd {
  /** `CLUSTER.LOG`, as in a cursor. The second part differs for a recreated log, and both in a restored cluster. */
  readonly identity: string;
  /** The offset of the next record. */
  readonly count: number;
}

export async function readLogEnd({ client, log, outlast }: BulkContext): Promise<LogEnd> {
  const { cursor, count } = await outlast(() => client.read(log, { from: COUNTER_MAX - 1, limit: 1 }));
  return { identity: cursor.slice(cursor.indexOf('@') + 1), count };
}
