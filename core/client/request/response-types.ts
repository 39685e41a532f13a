/** Classifies requests: their response type, whether they need the leader, and whether the response is immediate. */

import type { Operation } from '../../state-machine/commands.ts';
import type { RequestBody, ResponseBody } from '../../wire/client-messages.ts';
import type { WindowedKind } from './request-window.ts';

export const RESPONSE_TYPES = {
  ping: 'pong',
  status: 'status',
  'raft-notes': 'raft-notes',
  'check-disk': 'status',
  'open-session': 'opened',
  'keep-alive': 'kept-alive',
  introduce: 'kept-alive',
  operation: 'answer',
  renew: 'renewed',
  'renew-group': 'group-renewed',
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
} as const satisfies Record<RequestBody['type'], ResponseBody['type']>;

export type ResponseTo<Body extends RequestBody> = Extract<
  ResponseBody,
  { type: (typeof RESPONSE_TYPES)[Body['type']] }
>;

/** True if only the leader can serve the request. */
export function needsLeader(body: RequestBody): boolean {
  if (body.type === 'ping' || body.type === 'status' || body.type === 'lock-incidents') return false;
  if (body.type === 'raft-notes' || body.type === 'check-disk') return false;
  return !body.type.startsWith('fault-') && !('stale' in body && body.stale === true);
}

/** True if the server responds without waiting for an event, so that the response is a valid round-trip sample. */
export function respondsImmediately(body: RequestBody): boolean {
  if (body.type === 'operation') return body.operation.type !== 'acquire';
  if (RESPONSE_TYPES[body.type] === 'changed') return false;
  return !('waitMs' in body) || body.waitMs === 0;
}

/** True if the request's timeout is the rest of a lease. */
export function isRenewal({ type }: RequestBody): boolean {
  return type === 'renew' || type === 'renew-group';
}

const ENDINGS: readonly Operation['type'][] = ['release', 'cancel', 'cancel-acquire', 'close-session'];
const READS: readonly RequestBody['type'][] = [
  'kv-get',
  'kv-list',
  'kv-changes',
  'read-log',
  'lock-list',
  'log-list',
];

/**
 * How a request counts in the client's window. It is null for long polls, for an operator's requests, and for those that
 * keep or end a lock or a session.
 */
export function windowedKind(body: RequestBody): WindowedKind | null {
  if (body.type === 'operation') return ENDINGS.includes(body.operation.type) ? null : 'write';
  return READS.includes(body.type) && respondsImmediately(body) ? 'read' : null;
}
