/** The data of one lock, its grants and its queue, and functions that need nothing else. */

import { ChurnMap } from '../base/churn.ts';
import type { Grant, Holder, Sharing, Waiter } from './commands.ts';

export type Mutable<T> = { -readonly [K in keyof T]: T[K] };

export type HolderKey = number | string;

export interface WaiterRecord extends Waiter {
  /** The index of the entry that queued the waiter. */
  readonly place: number;
  previous: WaiterRecord | null;
  next: WaiterRecord | null;
}

export interface LockRecord {
  readonly name: string;
  /** By holder, in the order of their tokens. */
  readonly grants: ChurnMap<HolderKey, Mutable<Grant>>;
  /** The shared empty queue, until the first waiter comes. */
  waiters: ChurnMap<HolderKey, WaiterRecord>;
  head: WaiterRecord | null;
  tail: WaiterRecord | null;
  /** How many holders the lock may have, as the strictest of the present ones allows. */
  holdersMax: number;
}

/**
 * The empty queue that all locks without waiters share. Most locks come and go without a second client that wants them.
 */
export const NOBODY: LockRecord['waiters'] = new ChurnMap();

/** Returns one number if both parts fit into it. Building a string would take as long as the rest of a grant. */
export function holderKey({ session, owner }: Holder): HolderKey {
  return session < 2 ** 21 && owner < 2 ** 32 ? session * 2 ** 32 + owner : `${session}/${owner}`;
}

export function exclusiveToken(lock: LockRecord | undefined): number {
  if (lock === undefined) return 0;
  for (const grant of lock.grants.values()) return grant.mode === 'exclusive' ? grant.token : 0;
  return 0;
}

/** How many holders this one allows, itself included. */
function allowedBy({ mode, slots = Number.POSITIVE_INFINITY }: Sharing): number {
  return mode === 'exclusive' ? 1 : slots;
}

/** How many holders all of these allow. */
export function allowedByAll(holders: Iterable<Sharing>): number {
  let least = Number.POSITIVE_INFINITY;
  for (const holder of holders) least = Math.min(least, allowedBy(holder));
  return least;
}

/**
 * Whether a holder can join the present ones. Each of them, and the new one, has said how many there may be; if they
 * differ, the smallest number counts.
 */
export function fits(lock: LockRecord, asked: Sharing): boolean {
  return lock.grants.size < Math.min(lock.holdersMax, allowedBy(asked));
}

/** The same for grants of which some may be left out. */
export function fitsWith(grants: readonly Sharing[], asked: Sharing): boolean {
  return grants.length < Math.min(allowedByAll(grants), allowedBy(asked));
}

/** The part of a record that says how it shares the lock. */
export function sharingOf({ mode, slots }: Sharing): Sharing {
  return slots === undefined ? { mode } : { mode, slots };
}

export function* queue(lock: LockRecord): Generator<WaiterRecord> {
  for (let waiter = lock.head; waiter !== null; waiter = waiter.next) yield waiter;
}

export function waiterOf(record: Waiter): Waiter {
  const { session, owner, lock, sequence, ttlMs, resendMs } = record;
  return { session, owner, lock, sequence, ttlMs, resendMs, ...sharingOf(record) };
}
