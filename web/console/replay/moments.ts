// Tells in sentences what the servers' records hold, and finds the elections in them.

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
  /** When the first server asked for votes. */
  readonly askedMs: number;
  /** When the first server knew the winner. */
  readonly wonMs: number;
}

/** A server that is cut off asks for votes for as long as that lasts. Only the last of it belongs to an election. */
const ELECTION_MS_MAX = 1_500;

function changeOf(node: string, before: RecordedState, now: RecordedState): Omit<Moment, 'atMs'> | null {
  const { role, term, leader, votedFor } = now;
  const isNewTerm = term !== before.term;
  if (role !== before.role || isNewTerm) {
    if (role === 'leader')
      return { kind: 'leader', words: `${node} has a majority of the votes, and leads term ${term}.` };
    if (role === 'candidate')
      return { kind: 'vote', words: `${node} begins term ${term}, votes for itself, and asks for votes.` };
    if (role === 'pre-candidate')
      return {
        kind: 'vote',
        words: `${node} hears no leader, and asks whether the others would vote for it.`,
      };
  }
  if (votedFor !== '' && (isNewTerm || votedFor !== before.votedFor))
    return { kind: 'vote', words: `${node} votes for ${votedFor} in term ${term}.` };
  if (leader !== '' && (isNewTerm || leader !== before.leader))
    return { kind: 'calm', words: `${node} follows ${leader} in term ${term}.` };
  if (before.role === 'leader' && role !== 'leader')
    return { kind: 'vote', words: `${node} no longer leads.` };
  return isNewTerm ? { kind: 'vote', words: `${node} learns that term ${term} has begun.` } : null;
}

/** The cuts of one split stand in several records, and are told once. */
function faultMoments(tracks: readonly Track[]): Moment[] {
  const told = new Map<string, Moment>();
  const spans = tracks.flatMap(({ faults }) => faults).sort((one, other) => one.fromMs - other.fromMs);
  for (const { fault, fromMs, untilMs } of spans) {
    const id = fault.split?.id ?? fault.id;
    if (!told.has(id)) told.set(id, { atMs: fromMs, kind: 'fault', words: `${faultWords(fault)}.` });
    if (untilMs !== null)
      told.set(`${id} over`, { atMs: untilMs, kind: 'calm', words: `Over: ${faultWords(fault)}.` });
  }
  return [...told.values()];
}

/** The oldest first. */
export function momentsOf(tracks: readonly Track[]): Moment[] {
  const changes = tracks.flatMap(({ node, states }) =>
    states.slice(1).flatMap((state, at) => {
      const change = changeOf(node, states[at]!, state);
      return change === null ? [] : [{ atMs: state.atMs, ...change }];
    }),
  );
  return [...faultMoments(tracks), ...changes].sort((one, other) => one.atMs - other.atMs);
}

/** The elections that a server has won, the oldest first. The winner itself may have no record. */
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
    // With slow disks even the last request may be older.
    const first = since.find(({ at }) => at > wonMs - ELECTION_MS_MAX) ?? since.at(-1);
    if (first !== undefined) elections.push({ term, leader, askedMs: first.at, wonMs });
  }
  return elections;
}
