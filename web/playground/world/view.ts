/** The data that the page draws: server and client state over time, and the messages in flight. */

import type { Flight } from '../../shared/raft-view.ts';

export type { Flight, MessageKind } from '../../shared/raft-view.ts';

export interface LogView {
  /** The index of the first entry in `terms`. The entries before it are in a snapshot, or too old to be shown. */
  readonly from: number;
  readonly terms: readonly number[];
}

export interface ServerView {
  readonly state: 'down' | 'starting' | 'up' | 'paused';
  readonly role: 'follower' | 'pre-candidate' | 'candidate' | 'leader' | 'learner';
  readonly term: number;
  /** The current term's leader as known to this server, or ''. */
  readonly leader: string;
  /** The node that this server voted for in this term, or ''. */
  readonly votedFor: string;
  /** When the election timer was last reset, and when it fires, in simulated time. Both are 0 for a leader. */
  readonly timerFrom: number;
  readonly timerUntil: number;
  /** Until when it rejects votes and pre-votes, because it has heard from its leader. 0 without a leader. */
  readonly loyalUntil: number;
  readonly log: LogView;
  readonly lastIndex: number;
  readonly durableIndex: number;
  readonly commitIndex: number;
  readonly appliedIndex: number;
  readonly isDiskFull: boolean;
  readonly isDiskSlow: boolean;
  /** The number of followers that have reported a full disk to this leader. */
  readonly fullFollowers: number;
}

export interface HeldView {
  readonly lock: string;
  readonly token: number;
  /** The lease deadline as the client sees it, in simulated time. */
  readonly until: number;
  readonly isHeld: boolean;
}

export interface ClientView {
  readonly isAsleep: boolean;
  /** The client's most recent lock, even after it was lost or released. */
  readonly held: HeldView | null;
  /** The client's pending requests, for example `append A1`. */
  readonly pending: readonly string[];
  /** The latest result and its sequence number. `isOk` is null if the outcome is indefinite. */
  readonly lastResult: {
    readonly number: number;
    readonly text: string;
    readonly isOk: boolean | null;
  } | null;
}

export interface LockView {
  readonly lock: string;
  readonly holders: readonly { readonly client: string; readonly token: number }[];
  readonly queue: readonly string[];
}

/** The state machine's contents on the leader with the highest term. */
export interface LocksView {
  readonly leader: string;
  readonly locks: readonly LockView[];
  /** The records of the log `file_0`, in its order, and the value of the key `x`. */
  readonly records: readonly string[];
  readonly value: string;
}

export type HighlightKind = 'leader' | 'fault' | 'recovered' | 'lock' | 'good' | 'bad';

/** An entry in the event list. */
export interface Highlight {
  readonly at: number;
  readonly kind: HighlightKind;
  readonly text: string;
}

export interface EntryView {
  readonly index: number;
  readonly term: number;
  readonly text: string;
  /** A label of one or two words. */
  readonly short: string;
  /** When the state machine rejected the entry, or null. */
  readonly refusedAt: number | null;
}

export type Update = {
  readonly at: number;
  /** True for routine updates: heartbeats, handshakes and timer resets. */
  readonly isRoutine?: true;
} & (
  | { readonly type: 'server'; readonly node: string; readonly view: ServerView }
  | { readonly type: 'client'; readonly name: string; readonly view: ClientView }
  | { readonly type: 'locks'; readonly view: LocksView }
  | { readonly type: 'cuts'; readonly view: readonly string[] }
  | { readonly type: 'flight'; readonly view: Flight }
  | { readonly type: 'highlight'; readonly view: Highlight }
  | { readonly type: 'entry'; readonly view: EntryView }
);
