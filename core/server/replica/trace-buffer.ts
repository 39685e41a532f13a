/**
 * Notes this server's part in Raft, in memory, for the agent that fetches it every second: each change of role, term,
 * leader or vote, each message of an election, and samples of the other messages.
 *
 * Heartbeats and entries may come thousands of times a second. So after the server has noted one, it leaves out those of
 * the same type, peer and direction for NOTE_GAP_MS. A change of its state ends all gaps.
 *
 * Invariants: the notebook holds at most NOTES_MAX notes, and always one of the server's state. Nothing that Raft does
 * depends on it.
 */

import type { RaftBody, RaftMessage } from '../../raft/messages.ts';
import type { Raft } from '../../raft/raft.ts';
import {
  briefOf,
  type MessageNote,
  type RaftNote,
  type RaftNotes,
  type StateNote,
} from '../../wire/raft-trace.ts';

/** Shorter than the time between two heartbeats of a quiet cluster, so that each of those is noted. */
export const NOTE_GAP_MS = 40;
/** A busy leader of nine servers takes 800 notes a second, so its agent may be some seconds late. */
export const NOTES_MAX = 4_096;
const PAGE_NOTES_MAX = 512;
/** Members come and go. If the gaps of more peers are known, all gaps end. */
const PEERS_MAX = 64;

/** The messages of which samples are noted, each with its place among a peer's gaps. */
const SAMPLED: Readonly<Partial<Record<RaftBody['type'], number>>> = {
  append: 0,
  'append-reply': 1,
  'append-gap': 2,
  'append-conflict': 3,
  heartbeat: 4,
  'heartbeat-reply': 5,
};
const SAMPLED_COUNT = Object.keys(SAMPLED).length;

type Watched = Pick<Raft, 'role' | 'term' | 'leader' | 'votedFor'>;

export class Notebook {
  readonly #raft: Watched;
  readonly #startedAtMs: number;
  /** A ring: note number n stands at n % NOTES_MAX. */
  readonly #notes: RaftNote[] = [];
  #next = 0;
  /** When each gap ends, by peer: those of sent messages, then those of received ones. */
  readonly #gaps = new Map<string, Float64Array>();
  #state: Watched;
  #stateNumber = 0;

  constructor(raft: Watched, now: number) {
    this.#raft = raft;
    this.#startedAtMs = now;
    this.#state = this.#noteState(now);
  }

  /** Call this when Raft may have changed its state. */
  look(now: number): void {
    const raft = this.#raft;
    const { role, term, leader, votedFor } = this.#state;
    if (raft.term === term && raft.leader === leader && raft.votedFor === votedFor && raft.role === role)
      return;
    this.#state = this.#noteState(now);
    this.#gaps.clear();
  }

  #noteState(atMs: number): Watched {
    const { role, term, leader, votedFor } = this.#raft;
    // A vote names the server's disk, too.
    const note: StateNote = {
      type: 'state',
      atMs,
      term,
      role,
      leader: leader ?? '',
      votedFor: votedFor?.split('/')[0] ?? '',
    };
    this.#stateNumber = this.#next;
    this.#add(note);
    return { role, term, leader, votedFor };
  }

  note(type: MessageNote['type'], message: RaftMessage, now: number): void {
    const peer = type === 'sent' ? message.to : message.from.node;
    const sampled = SAMPLED[message.body.type];
    if (sampled !== undefined) {
      const gaps = this.#gaps.get(peer) ?? this.#newGaps(peer);
      const place = type === 'sent' ? sampled : SAMPLED_COUNT + sampled;
      if (now < (gaps[place] as number)) return;
      gaps[place] = now + NOTE_GAP_MS;
    }
    if (this.#next - this.#stateNumber >= NOTES_MAX / 4) this.#state = this.#noteState(now);
    this.#add({ type, atMs: now, peer, ...briefOf(message) });
  }

  #newGaps(peer: string): Float64Array {
    if (this.#gaps.size >= PEERS_MAX) this.#gaps.clear();
    const gaps = new Float64Array(2 * SAMPLED_COUNT).fill(Number.NEGATIVE_INFINITY);
    this.#gaps.set(peer, gaps);
    return gaps;
  }

  #add(note: RaftNote): void {
    this.#notes[this.#next % NOTES_MAX] = note;
    this.#next += 1;
  }

  /** The notes from number `since` on, which counts from 0. */
  page(since: number, now: number): RaftNotes {
    const from = Math.min(this.#next, Math.max(since, this.#next - NOTES_MAX));
    const next = Math.min(this.#next, from + PAGE_NOTES_MAX);
    const notes = Array.from(
      { length: next - from },
      (_, at) => this.#notes[(from + at) % NOTES_MAX] as RaftNote,
    );
    return {
      startedAtMs: this.#startedAtMs,
      nowMs: now,
      next,
      skipped: from > since,
      more: next < this.#next,
      notes,
    };
  }
}
