/** Which response answers which request, and which of them come without delay. */

import type { Reason } from '../../base/codes.ts';
import type { RequestBody, ResponseBody } from '../../wire/client-messages.ts';

export const ANSWER_OF: Readonly<Record<RequestBody['type'], ResponseBody['type']>> = {
  ping: 'pong',
  status: 'status',
  'raft-notes': 'raft-notes',
  'open-session': 'opened',
  'keep-alive': 'kept-alive',
  introduce: 'kept-alive',
  operation: 'answer',
  renew: 'renewed',
  lease: 'leased',
  'read-log': 'records',
  'kv-get': 'kv-value',
  'kv-list': 'kv-entries',
  'kv-changes': 'kv-changes',
  'lock-list': 'locks',
  'lock-incidents': 'lock-incidents',
  'log-list': 'logs',
  'member-add': 'changed',
  'member-remove': 'changed',
  'transfer-leader': 'changed',
  'raise-version': 'changed',
  backup: 'backup-part',
  'backup-records': 'records',
  'fault-add': 'faults',
  'fault-clear': 'faults',
  'fault-list': 'faults',
};

/** True if only the leader can do what the request asks for. */
export function needsLeader(body: RequestBody): boolean {
  if (body.type === 'ping' || body.type === 'status' || body.type === 'lock-incidents') return false;
  if (body.type === 'raft-notes') return false;
  return !body.type.startsWith('fault-') && !('stale' in body && body.stale === true);
}

/** After one of these refusals the client sends the request to another server, or to the same one a little later. */
export const TRANSIENT: readonly Reason[] = ['not-leader', 'no-leader', 'no-cluster', 'shutting-down'];
/**
 * With one of these refusals a server says that it cannot begin the request yet. The client retries at the same server,
 * which slows the callers down to the server's pace.
 */
export const BUSY: readonly Reason[] = [
  'queue-full',
  'disk-stalled',
  'release-pending',
  'session-ending',
  'lease-expiring',
];

/** True if the answer comes at once, so that it measures the round trip. Some answers come only when there is news. */
export function answersAtOnce(body: RequestBody): boolean {
  if (body.type === 'operation') return body.operation.type !== 'acquire';
  if (ANSWER_OF[body.type] === 'changed') return false;
  return !('waitMs' in body) || body.waitMs === 0;
}
