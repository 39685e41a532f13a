/**
 * The types and encoding of a server's Raft trace, which lets an operator replay an election. It is sent in the
 * response to `raft-notes`. server/replica/trace-buffer.ts decides what is recorded.
 *
 * Invariant: an event contains only server names and numbers, never client data.
 */

import { PAGE_RECORDS_MAX } from '../base/limits.ts';
import type { Role } from '../raft/interface.ts';
import type { RaftBody, RaftMessage } from '../raft/messages.ts';
import { BOOL, FLOAT, list, NAME, oneOf, struct, union, VARINT } from './codec.ts';

/** A summary of a Raft message, used to match the sender's trace event with the receiver's. */
export interface MessageSummary {
  readonly message: RaftBody['type'];
  readonly term: number;
  /**
   * The inclusive range of entries that the message carries or reports missing. A message with a single number has it
   * in both fields: a heartbeat's round, a log index, or 1 for a granted vote.
   */
  readonly first: number;
  readonly last: number;
}

export interface MessageTraceEvent extends MessageSummary {
  readonly type: 'sent' | 'received';
  readonly atMs: number;
  readonly peer: string;
}

export interface StateTraceEvent {
  readonly type: 'state';
  readonly atMs: number;
  readonly term: number;
  readonly role: Role;
  /** '' if the server knows no leader. */
  readonly leader: string;
  /** '' if the server has not voted in this term. */
  readonly votedFor: string;
}

export type RaftNote = MessageTraceEvent | StateTraceEvent;

/** A page of one server's trace, oldest first. All times are on that server's monotonic clock. */
export interface RaftNotes {
  /** Changes when the server restarts, which also resets the event numbers. */
  readonly startedAtMs: number;
  readonly nowMs: number;
  /** The `since` of the next request. */
  readonly next: number;
  /** True if the earliest requested events have been discarded. */
  readonly skipped: boolean;
  readonly more: boolean;
  readonly notes: readonly RaftNote[];
}

function summaryNumber(body: RaftBody): number {
  switch (body.type) {
    case 'pre-vote':
    case 'vote':
      return body.lastIndex;
    case 'pre-vote-reply':
    case 'vote-reply':
      return body.granted ? 1 : 0;
    case 'heartbeat':
    case 'heartbeat-reply':
      return body.round;
    case 'append-reply':
      return body.durableIndex;
    case 'append-conflict':
      return body.previousIndex;
    case 'transfer':
      return body.number;
    default:
      return 0;
  }
}

export function summarizeMessage({ body, term }: RaftMessage): MessageSummary {
  const message = body.type;
  if (body.type === 'append-gap') return { message, term, first: body.from, last: body.to };
  if (body.type === 'append')
    return { message, term, first: body.previousIndex + 1, last: body.previousIndex + body.entries.length };
  const number = summaryNumber(body);
  return { message, term, first: number, last: number };
}

/** A message type's index in this list is its tag. */
export const TRACED_MESSAGES: readonly RaftBody['type'][] = [
  'pre-vote',
  'pre-vote-reply',
  'vote',
  'vote-reply',
  'append',
  'append-reply',
  'append-gap',
  'append-conflict',
  'heartbeat',
  'heartbeat-reply',
  'transfer',
  'newer-term',
];

const EVENT = { atMs: FLOAT, term: VARINT };
const ROLE = oneOf<Role>('role', ['follower', 'pre-candidate', 'candidate', 'leader', 'learner']);
const MESSAGE = { message: oneOf('message', TRACED_MESSAGES), peer: NAME, first: VARINT, last: VARINT };

const TRACE_EVENT = union<RaftNote>('trace event', {
  state: [0, { ...EVENT, role: ROLE, leader: NAME, votedFor: NAME }],
  sent: [1, { ...EVENT, ...MESSAGE }],
  received: [2, { ...EVENT, ...MESSAGE }],
});

export const RAFT_TRACE = struct<RaftNotes>({
  startedAtMs: FLOAT,
  nowMs: FLOAT,
  next: VARINT,
  skipped: BOOL,
  more: BOOL,
  notes: list(PAGE_RECORDS_MAX, TRACE_EVENT),
});
