// Describes the state changes in the servers' traces, and finds the elections.

import type { RecordedState } from '../../../agent/api.ts';
import { faultWords } from '../../../agent/faults/describe.ts';
import type { Flight } from '../../shared/raft-view.ts';
import type { Track } from './tracks.ts';

export interface Moment {
  readonly atMs: number;
  readonly kind: 'fault' | 'vote' | 'leader' | 'calm';
  readonly words: string;
}

export interface Election {
  readonly term: number;
  readonly leader: string;
  /** When the first vote request was sent. */
  readonly askedMs: number;
  /** When the first server learned the winner. */
  readonly wonMs: number;
}

/** A partitioned server campaigns for as long as the partition lasts. Only this final part counts as the election. */
const ELECTION_MS_MAX = 1_500;

function changeOf(node: string, before: RecordedState, now: RecordedState): Omit<Moment, 'atMs'> | null {
  const { role, term, leader, votedFor } = now;
  const isNewTerm = term !== before.term;
  if (role !== before.role || isNewTerm) {
    if (role === 'leader')
      return { kind: 'leader', words: `${node} wins a majority and becomes leader of term ${term}.` };
    if (role === 'candidate')
      return { kind: 'vote', words: `${node} starts term ${term}, votes for itself and requests votes.` };
    if (role === 'pre-candidate')
      return {
        kind: 'vote',
        words: `${node} times out waiting for a leader and starts a pre-vote.`,
      };
  }
  if (votedFor !== '' && (isNewTerm || votedFor !== before.votedFor))
    return { kind: 'vote', words: `${node} votes for ${votedFor} in term ${term}.` };
  if (leader !== '' && (isNewTerm || leader !== before.leader))
    return { kind: 'calm', words: `${node} follows ${leader} in term ${term}.` };
  if (before.role === 'leader' && role !== 'leader') return { kind: 'vote', words: `${node} steps down.` };
  return isNewTerm ? { kind: 'vote', words: `${node} advances to term ${term}.` } : null;
}

/** A two-sided partition appears in several traces, but is reported once. */
function faultMoments(tracks: readonly Track[]): Moment[] {
  const told = new Map<string, Moment>();
  const spans = tracks.flatMap(({ faults }) => faults).sort((one, other) => one.fromMs - other.fromMs);
  for (const { fault, fromMs, untilMs } of spans) {
    const id = fault.split?.id ?? fault.id;
    if (!told.has(id)) told.set(id, { atMs: fromMs, kind: 'fault', words: `${faultWords(fault)}.` });
    if (untilMs !== null)
      told.set(`${id} over`, { atMs: untilMs, kind: 'calm', words: `Ended: ${faultWords(fault)}.` });
  }
  return [...told.values()];
}

/** Oldest first. */
export function momentsOf(tracks: readonly Track[]): Moment[] {
  const changes = tracks.flatMap(({ node, states }) =>
    states.slice(1).flatMap((state, at) => {
      const change = changeOf(node, states[at]!, state);
      return change === null ? [] : [{ atMs: state.atMs, ...change }];
    }),
  );
  return [...faultMoments(tracks), ...changes].sort((one, other) => one.atMs - other.atMs);
}

/** The elections that produced a leader, oldest first. The winner itself may have no trace. */
export function electionsOf(tracks: readonly Track[], flights: readonly Flight[]): Election[] {
  const led = tracks
    .flatMap(({ states }) => states.filter(({ leader }) => leader !== ''))
    .sort((one, other) => one.atMs - other.atMs);
  const asks = flights.filter(({ kind, isReply }) => kind === 'vote' && !isReply);
  const elections: Election[] = [];
  let newestTerm = 0;
  for (const { term, leader, atMs: wonMs } of led) {
    if (term <= newestTerm) continue;
    newestTerm = term;
    const previousMs = elections.at(-1)?.wonMs ?? Number.NEGATIVE_INFINITY;
    const since = asks.filter(({ at }) => at > previousMs && at <= wonMs);
    // With slow disks, even the last request may be older than the limit.
    const first = since.find(({ at }) => at > wonMs - ELECTION_MS_MAX) ?? since.at(-1);
    if (first !== undefined) elections.push({ term, leader, askedMs: first.at, wonMs });
  }
  return elections;
}
