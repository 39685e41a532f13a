/**
 * When each session last renewed a lease and last sent a request, as the leader of one term recorded it. The leader
 * numbers the changes, so that another server can fetch only those that it lacks.
 *
 * Invariant: a time is never earlier than the event. Messages carry ages, so a delay only makes a time later.
 */

import { ChurnMap } from '../../../base/churn.ts';
import type { PeerMessage, SessionAges } from '../../../wire/peer-messages.ts';

export type ActivityMessage = Extract<PeerMessage, { type: 'activity' }>;
export type ActivityChanges = Omit<ActivityMessage, 'type' | 'from' | 'term'>;

/** The times are on this server's serving clock. */
export interface SessionTimes {
  readonly session: number;
  readonly renewedAt: number;
  readonly contactAt: number;
}

interface Change extends SessionTimes {
  readonly number: number;
}

/** Superseded changes are dropped when they outnumber the current ones by this much. */
const SUPERSEDED_MIN = 64;

export class ActivityTable {
  readonly term: number;
  /** The number of the last change. */
  upTo = 0;
  /** The table has every renewal that a heartbeat round up to this one can confirm; 0 while it has nothing. */
  round = 0;
  /** The table has every grant and request of the Raft log up to this index. */
  index = 0;
  /** The last heartbeat round of this term that this server has sent or received. */
  heardRound = 0;
  readonly #bySession = new ChurnMap<number, Change>();
  #changes: Change[] = [];

  constructor(term: number) {
    this.term = term;
  }

  get size(): number {
    return this.#bySession.size;
  }

  get(session: number): SessionTimes | undefined {
    return this.#bySession.get(session);
  }

  set({ session, renewedAt, contactAt }: SessionTimes, number = ++this.upTo): void {
    const change = { session, renewedAt, contactAt, number };
    this.#bySession.set(session, change);
    if (this.#changes.push(change) > 2 * this.size + SUPERSEDED_MIN)
      this.#changes = this.#changes.filter((each) => this.#isCurrent(each));
  }

  #isCurrent(change: Change): boolean {
    return this.#bySession.get(change.session) === change;
  }

  delete(session: number): void {
    this.#bySession.delete(session);
  }

  /** Empties a replica, which then has to be fetched again. */
  clear(): void {
    this.#bySession.clear();
    this.#changes = [];
    this.upTo = 0;
    this.round = 0;
  }

  changesAfter(after: number, now: number): ActivityChanges {
    const first = this.#changes.findLastIndex(({ number }) => number <= after) + 1;
    const sessions: SessionAges[] = [];
    for (const change of this.#changes.slice(first)) {
      if (!this.#isCurrent(change)) continue;
      const renewedAgoMs = Math.max(0, Math.floor(now - change.renewedAt));
      const contactAgoMs = Math.max(0, Math.floor(now - change.contactAt));
      sessions.push({ session: change.session, renewedAgoMs, contactAgoMs });
    }
    const { term: ofTerm, upTo, round, heardRound, index } = this;
    return { ofTerm, after, upTo, round, heardRound, index, sessions };
  }

  /** Adds another server's changes, unless they are outdated or would leave a gap. */
  merge({ after, upTo, round, index, sessions }: ActivityChanges, now: number): void {
    if (after > this.upTo || round <= this.round) return;
    for (const { session, renewedAgoMs, contactAgoMs } of upTo > this.upTo ? sessions : [])
      this.set({ session, renewedAt: now - renewedAgoMs, contactAt: now - contactAgoMs }, upTo);
    this.upTo = upTo;
    this.round = round;
    this.index = index;
  }
}
