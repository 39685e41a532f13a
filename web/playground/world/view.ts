/** What the page draws: the state of each server and client over time, and what is on its way between them. */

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
  /** The node that this server takes for the leader of its term; '' if it knows none. */
  readonly leader: string;
  /** The node that has this server's vote in this term; '' if none has. */
  readonly votedFor: string;
  /** When the election timer was last set, and when it rings, in simulated time. A leader has none: both are 0. */
  readonly timerFrom: number;
  readonly timerUntil: number;
  readonly log: LogView;
  readonly lastIndex: number;
  readonly durableIndex: number;
  readonly commitIndex: number;
  readonly appliedIndex: number;
  readonly isDiskFull: boolean;
  readonly isDiskSlow: boolean;
  /** How many followers have told this leader that their disks are full. */
  readonly fullFollowers: number;
}

export interface HeldView {
  readonly lock: string;
  readonly token: number;
  /** Until when the client relies on the lock, in simulated time. */
  readonly until: number;
  readonly isHeld: boolean;
}

export interface ClientView {
  readonly isAsleep: boolean;
  /** The newest lock that the client got, also after it has lost or released it. */
  readonly held: HeldView | null;
  /** What the client has asked for and has no answer to, for example `append A1`. */
  readonly asks: readonly string[];
  /** The newest answer, which is the client's `number`th. `isGood` null: the outcome is unknown. */
  readonly told: { readonly number: number; readonly words: string; readonly isGood: boolean | null } | null;
}

export interface LockView {
  readonly lock: string;
  readonly holders: readonly { readonly client: string; readonly token: number }[];
  readonly queue: readonly string[];
}

/** The locks as the newest leader's state machine has them. */
export interface LocksView {
  readonly leader: string;
  readonly locks: readonly LockView[];
  /** The records of the log `file_0`, in its order, and the value of the key `x`. */
  readonly records: readonly string[];
  readonly value: string;
}

export type MomentKind = 'leader' | 'fault' | 'mended' | 'lock' | 'good' | 'bad';

/** Something that is worth a line in the list of what happened. */
export interface Moment {
  readonly at: number;
  readonly kind: MomentKind;
  readonly words: string;
}

export interface EntryView {
  readonly index: number;
  readonly term: number;
  readonly words: string;
  /** A word or two, for a small place. */
  readonly short: string;
  /** When the state machine refused it; null: it did not. */
  readonly refusedAt: number | null;
}

export type News = {
  readonly at: number;
  /** True for what happens all the time: heartbeats, hellos and timers. */
  readonly isQuiet?: true;
} & (
  | { readonly type: 'server'; readonly node: string; readonly view: ServerView }
  | { readonly type: 'client'; readonly name: string; readonly view: ClientView }
  | { readonly type: 'locks'; readonly view: LocksView }
  | { readonly type: 'cuts'; readonly view: readonly string[] }
  | { readonly type: 'flight'; readonly view: Flight }
  | { readonly type: 'moment'; readonly view: Moment }
  | { readonly type: 'entry'; readonly view: EntryView }
);
