/**
 * An in-memory trace of this server's Raft activity, which the agent polls every second: every change of role, term,
 * leader or vote, every election message, and samples of the other messages.
 *
 * Heartbeats and appends can number thousands per second. After recording one, the buffer skips messages of the same
 * type, peer and direction for SAMPLE_GAP_MS. A state change resets the sampling.
 *
 * Invariants: the buffer holds at most TRACE_EVENTS_MAX events, always including a state event. Raft never depends on
 * it.
 */

import type { RaftBody, RaftMessage } from '../../raft/messages.ts';
import type { Raft } from '../../raft/raft.ts';
import {
  type MessageTraceEvent,
  type RaftNote,
  type RaftNotes,
  type StateTraceEvent,
  summarizeMessage,
} from '../../wire/raft-trace.ts';

/** Shorter than the heartbeat interval of an idle cluster, so that all of its heartbeats are recorded. */
export const SAMPLE_GAP_MS = 40;
/** A busy leader of nine servers records 800 events per second, so this lets the agent lag by a few seconds. */
export const TRACE_EVENTS_MAX = 4_096;
const PAGE_EVENTS_MAX = 512;
/** Bounds the sampling state across membership changes. Beyond this many peers, it is cleared. */
const PEERS_MAX = 64;

/** The sampled message types, each with its position in a peer's array in `#nextSampleAt`. */
const SAMPLED_TYPES: Readonly<Partial<Record<RaftBody['type'], number>>> = {
  append: 0,
  'append-reply': 1,
  'append-gap': 2,
  'append-conflict': 3,
  heartbeat: 4,
  'heartbeat-reply': 5,
};
const SAMPLED_COUNT = Object.keys(SAMPLED_TYPES).length;

type RaftState = Pick<Raft, 'role' | 'term' | 'leader' | 'votedFor'>;

export class TraceBuffer {
  readonly #raft: RaftState;
  readonly #startedAtMs: number;
  /** A ring buffer: event n is at n % TRACE_EVENTS_MAX. */
  readonly #events: RaftNote[] = [];
  #next = 0;
  /**
   * By peer: when each sampled message type may be recorded again, first for sent messages and then for received ones.
   */
  readonly #nextSampleAt = new Map<string, Float64Array>();
  #state: RaftState;
  #lastStateEventNumber = 0;

  constructor(raft: RaftState, now: number) {
    this.#raft = raft;
    this.#startedAtMs = now;
    this.#state = this.#recordState(now);
  }

  /** Call this when Raft may have changed its state. */
  observeState(now: number): void {
    const raft = this.#raft;
    const { role, term, leader, votedFor } = this.#state;
    if (raft.term === term && raft.leader === leader && raft.votedFor === votedFor && raft.role === role)
      return;
    this.#state = this.#recordState(now);
    this.#nextSampleAt.clear();
  }

  #recordState(atMs: number): RaftState {
    const { role, term, leader, votedFor } = this.#raft;
    // `votedFor` also contains the storage id, which the trace omits.
    const event: StateTraceEvent = {
      type: 'state',
      atMs,
      term,
      role,
      leader: leader ?? '',
      votedFor: votedFor?.split('/')[0] ?? '',
    };
    this.#lastStateEventNumber = this.#next;
    this.#add(event);
    return { role, term, leader, votedFor };
  }

  record(type: MessageTraceEvent['type'], message: RaftMessage, now: number): void {
    const peer = type === 'sent' ? message.to : message.from.node;
    const sampled = SAMPLED_TYPES[message.body.type];
    if (sampled !== undefined) {
      const nextSampleAt = this.#nextSampleAt.get(peer) ?? this.#addSamplingState(peer);
      const position = type === 'sent' ? sampled : SAMPLED_COUNT + sampled;
      if (now < (nextSampleAt[position] as number)) return;
      nextSampleAt[position] = now + SAMPLE_GAP_MS;
    }
    if (this.#next - this.#lastStateEventNumber >= TRACE_EVENTS_MAX / 4) this.#state = this.#recordState(now);
    this.#add({ type, atMs: now, peer, ...summarizeMessage(message) });
  }

  #addSamplingState(peer: string): Float64Array {
    if (this.#nextSampleAt.size >= PEERS_MAX) this.#nextSampleAt.clear();
    const nextSampleAt = new Float64Array(2 * SAMPLED_COUNT).fill(Number.NEGATIVE_INFINITY);
    this.#nextSampleAt.set(peer, nextSampleAt);
    return nextSampleAt;
  }

  #add(event: RaftNote): void {
    this.#events[this.#next % TRACE_EVENTS_MAX] = event;
    this.#next += 1;
  }

  /** Returns a page of events starting at the zero-based number `since`. */
  page(since: number, now: number): RaftNotes {
    const from = Math.min(this.#next, Math.max(since, this.#next - TRACE_EVENTS_MAX));
    const next = Math.min(this.#next, from + PAGE_EVENTS_MAX);
    const notes = Array.from(
      { length: next - from },
      (_, at) => this.#events[(from + at) % TRACE_EVENTS_MAX] as RaftNote,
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
