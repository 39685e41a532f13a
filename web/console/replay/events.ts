// Describes the state changes in the servers' traces, and finds the elections.

import type { RecordedState } from '../../../agent/api.ts';
import { asRequested } from '../../../agent/faults/as-requested.ts';
import { describeFault } from '../../../agent/faults/describe.ts';
import type { Flight } from '../../shared/raft-view.ts';
import type { Track } from './tracks.ts';

export interface ReplayEvent {
  readonly atMs: number;
  readonly kind: 'fault' | 'vote' | 'leader' | 'calm';
  readonly text: string;
}

export interface Election {
  readonly term: number;
  readonly leader: string;
  /** When the first vote request was sent. */
  readonly startedMs: number;
  /** When the first server learned the winner. */
  readonly wonMs: number;
}

/** A partitioned server campaigns for as long as the partition lasts. Only this final part counts as the election. */
const ELECTION_MS_MAX = 1_500;

function describeChange(
  node: string,
  before: RecordedState,
  now: RecordedState,
): Omit<ReplayEvent, 'atMs'> | null {
  const { role, term, leader, votedFor } = now;
  const isNewTerm = term !== before.term;
  if (role !== before.role || isNewTerm) {
    if (role === 'leader')
      return { kind: 'leader', text: `${node} wins a majority and becomes leader of term ${term}.` };
    if (role === 'candidate')
      return { kind: 'vote', text: `${node} starts term ${term}, votes for itself and requests votes.` };
    if (role === 'pre-candidate')
      return {
        kind: 'vote',
        text: `${node} times out waiting for a leader and starts a pre-vote.`,
      };
  }
  if (votedFor !== '' && (isNewTerm || votedFor !== before.votedFor))
    return { kind: 'vote', text: `${node} votes for ${votedFor} in term ${term}.` };
  if (leader !== '' && (isNewTerm || leader !== before.leader))
    return { kind: 'calm', text: `${node} follows ${leader} in term ${term}.` };
  if (before.role === 'leader' && role !== 'leader') return { kind: 'vote', text: `${node} steps down.` };
  return isNewTerm ? { kind: 'vote', text: `${node} advances to term ${term}.` } : null;
}

/** A fault with several parts appears in several traces, but is reported once. */
function faultEvents(tracks: readonly Track[]): ReplayEvent[] {
  const eventsById = new Map<string, ReplayEvent>();
  const spans = tracks.flatMap(({ faults }) => faults).sort((a, b) => a.fromMs - b.fromMs);
  for (const { fault: part, fromMs, untilMs } of spans) {
    const fault = asRequested(part);
    const { id } = fault;
    if (!eventsById.has(id))
      eventsById.set(id, { atMs: fromMs, kind: 'fault', text: `${describeFault(fault)}.` });
    if (untilMs !== null)
      eventsById.set(`${id} over`, { atMs: untilMs, kind: 'calm', text: `Ended: ${describeFault(fault)}.` });
  }
  return [...eventsById.values()];
}

/** Oldest first. */
export function replayEvents(tracks: readonly Track[]): ReplayEvent[] {
  const changes = tracks.flatMap(({ node, states }) =>
    states.slice(1).flatMap((state, at) => {
      const change = describeChange(node, states[at]!, state);
      return change === null ? [] : [{ atMs: state.atMs, ...change }];
    }),
  );
  return [...faultEvents(tracks), ...changes].sort((a, b) => a.atMs - b.atMs);
}

/** The elections that produced a leader, oldest first. The winner itself may have no trace. */
export function findElections(tracks: readonly Track[], flights: readonly Flight[]): Election[] {
  const statesWithLeader = tracks
    .flatMap(({ states }) => states.filter(({ leader }) => leader !== ''))
    .sort((a, b) => a.atMs - b.atMs);
  const voteRequests = flights.filter(({ kind, isReply }) => kind === 'vote' && !isReply);
  const elections: Election[] = [];
  let newestTerm = 0;
  for (const { term, leader, atMs: wonMs } of statesWithLeader) {
    if (term <= newestTerm) continue;
    newestTerm = term;
    const previousMs = elections.at(-1)?.wonMs ?? Number.NEGATIVE_INFINITY;
    const recentRequests = voteRequests.filter(({ at }) => at > previousMs && at <= wonMs);
    // With slow disks, even the last request may be older than the limit.
    const first = recentRequests.find(({ at }) => at > wonMs - ELECTION_MS_MAX) ?? recentRequests.at(-1);
    if (first !== undefined) elections.push({ term, leader, startedMs: first.at, wonMs });
  }
  return elections;
}
