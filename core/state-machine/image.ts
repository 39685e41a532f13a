/**
 * The whole state of the machine as plain data. A snapshot holds this. The bytes are in wire/snapshot-codec.ts.
 *
 * Everything has one fixed order: sessions, requests and waiters by number, grants by token, the rest by name. So
 * replicas that have applied the same entries have the same image, byte for byte.
 */

import { BYTES_PER_WEIGHT, type Listing } from '../base/steps.ts';
import type { Answer, Grant, Keep, KvChange, LogInfo, SessionProfile, Waiter } from './commands.ts';
import type { KeptRequest } from './requests.ts';
import type { Mark } from './retention.ts';

export interface SessionImage {
  readonly session: number;
  readonly nonce: string;
  readonly profile: SessionProfile;
  /** The beginning of the session's request window. 0: the session has a table of open requests. */
  readonly answeredBelow: number;
  /** In a table by slot, in a window by sequence. */
  readonly requests: readonly KeptRequest[];
}

export interface LockImage {
  readonly lock: string;
  /** In the order of their tokens. */
  readonly grants: readonly Omit<Grant, 'lock'>[];
  /** The queue, in the order of arrival. `place` is the index of the entry that queued the waiter. */
  readonly waiters: readonly (Omit<Waiter, 'lock'> & { readonly place: number })[];
}

export interface KvEntryImage {
  readonly key: string;
  readonly value: string;
  readonly revision: number;
}

/** A key that ends with the grant of this token. */
export interface BoundKeyImage {
  readonly key: string;
  readonly token: number;
}

/** What a log keeps. `newest` says when its last record was appended. */
export interface KeepImage {
  readonly log: string;
  readonly keep: Keep;
  readonly newest: Mark;
  readonly marks: readonly Mark[];
}

/** The first answer to an idempotency key, and the time of its entry. */
export interface FirstAnswerImage {
  readonly key: string;
  readonly digest: string;
  readonly answer: Answer;
  readonly timeMs: number;
}

/** A client id, the time of its last use, and the responses in its window by sequence number. */
export interface ClientIdImage {
  readonly clientId: number;
  readonly sender: number;
  readonly usedAtMs: number;
  readonly responses: readonly {
    readonly sequence: number;
    readonly digest: string;
    readonly answer: Answer;
  }[];
}

/** A key that expires at `atMs` of the cluster's time, unless it changes after `revision`. */
export interface KeyExpiryImage {
  readonly key: string;
  readonly revision: number;
  readonly atMs: number;
}

export interface MachineImage {
  /** The index of the last command that was applied; 0 if there was none. */
  readonly index: number;
  readonly nextSession: number;
  readonly nextToken: number;
  readonly nextLog: number;
  readonly revision: number;
  readonly sessions: readonly SessionImage[];
  readonly locks: readonly LockImage[];
  readonly logs: readonly LogInfo[];
  readonly entries: readonly KvEntryImage[];
  /** The last changes, without gaps, up to `revision`. */
  readonly changes: readonly KvChange[];
  /** In the order of the logs' names. */
  readonly keeps: readonly KeepImage[];
  /** In the order of their keys. */
  readonly boundKeys: readonly BoundKeyImage[];
  /** How long the cluster has had leaders, as far as an entry has told it. */
  readonly timeMs: number;
  /** In the order in which they were given. */
  readonly firstAnswers: readonly FirstAnswerImage[];
  /** The least recently used first. */
  readonly clientIds: readonly ClientIdImage[];
  /** By time, then by key. */
  readonly keyExpiries: readonly KeyExpiryImage[];
}

/** An image whose largest tables are read from the machine on demand. It is valid until the machine changes. */
export interface MachineView extends Omit<MachineImage, 'sessions' | 'locks' | 'keyExpiries'> {
  readonly sessions: Listing<SessionImage>;
  readonly locks: Listing<LockImage>;
  readonly keyExpiries: Listing<KeyExpiryImage>;
}

/** The weights of items that differ in size, for work in steps (base/steps.ts). */
export const WEIGHTS = {
  session: ({ requests }: SessionImage): number => 1 + requests.length,
  lock: ({ grants, waiters }: LockImage): number => 1 + grants.length + waiters.length,
  value: ({ value }: Pick<KvChange, 'value'>): number => 1 + (value?.length ?? 0) / BYTES_PER_WEIGHT,
} as const;
