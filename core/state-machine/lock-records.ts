/** The data structures of one lock, its grants and its wait queue, with helper functions. */

import { ChurnMap } from '../base/churn.ts';
import type { Grant, Holder, SharingMode, UnresponsiveWaiter, Waiter } from './commands.ts';
import type { LockImage } from './image.ts';

export type Mutable<T> = { -readonly [K in keyof T]: T[K] };

export type HolderKey = number | string;

export interface WaiterRecord extends Waiter {
  /** The index of the entry that queued the waiter. */
  readonly place: number;
  previous: WaiterRecord | null;
  next: WaiterRecord | null;
}

/**
 * The grants of one lock by holder, in the order of their tokens. Most locks have a single one, and a Map for it would
 * take more memory than the rest of the lock.
 */
export class Grants {
  #singleGrant: Mutable<Grant> | null = null;
  #grantsByHolder: ChurnMap<HolderKey, Mutable<Grant>> | null = null;

  get size(): number {
    return this.#grantsByHolder?.size ?? (this.#singleGrant === null ? 0 : 1);
  }

  get(key: HolderKey): Mutable<Grant> | undefined {
    return this.#singleGrant !== null && holderKey(this.#singleGrant) === key
      ? this.#singleGrant
      : this.#grantsByHolder?.get(key);
  }

  add(grant: Mutable<Grant>): void {
    if (this.#singleGrant !== null)
      this.#grantsByHolder = new ChurnMap<HolderKey, Mutable<Grant>>().set(
        holderKey(this.#singleGrant),
        this.#singleGrant,
      );
    this.#singleGrant = this.#grantsByHolder === null ? grant : null;
    this.#grantsByHolder?.set(holderKey(grant), grant);
  }

  delete(key: HolderKey): boolean {
    if (this.#grantsByHolder !== null) return this.#grantsByHolder.delete(key);
    if (this.get(key) === undefined) return false;
    this.#singleGrant = null;
    return true;
  }

  values(): Iterable<Mutable<Grant>> {
    return this.#grantsByHolder?.values() ?? (this.#singleGrant === null ? [] : [this.#singleGrant]);
  }
}

export interface LockRecord {
  readonly name: string;
  readonly grants: Grants;
  /** The waiters by holder key. It is EMPTY_QUEUE until the first waiter arrives. */
  waiters: ChurnMap<HolderKey, WaiterRecord>;
  head: WaiterRecord | null;
  tail: WaiterRecord | null;
  /** The maximum number of holders: the lowest limit that any current holder has requested. */
  holdersMax: number;
}

/** The empty queue that all locks without waiters share. Most locks are never contended. */
export const EMPTY_QUEUE: LockRecord['waiters'] = new ChurnMap();

/**
 * A map key for a holder. It is a number if session and owner fit into one, because building a string would take as
 * long as the rest of a grant.
 */
export function holderKey({ session, owner }: Holder): HolderKey {
  return session < 2 ** 21 && owner < 2 ** 32 ? session * 2 ** 32 + owner : `${session}/${owner}`;
}

export function exclusiveToken(lock: LockRecord | undefined): number {
  if (lock === undefined) return 0;
  for (const grant of lock.grants.values()) return grant.mode === 'exclusive' ? grant.token : 0;
  return 0;
}

/** The maximum number of holders that this holder allows, itself included. */
function holderLimit({ mode, slots = Number.POSITIVE_INFINITY }: SharingMode): number {
  return mode === 'exclusive' ? 1 : slots;
}

/** The lowest holder limit among these holders. */
export function lowestHolderLimit(holders: Iterable<SharingMode>): number {
  let lowest = Number.POSITIVE_INFINITY;
  for (const holder of holders) lowest = Math.min(lowest, holderLimit(holder));
  return lowest;
}

/**
 * Whether a request is compatible with the current holders. The lowest holder limit among them and the request applies.
 */
export function isCompatible(lock: LockRecord, requested: SharingMode): boolean {
  return lock.grants.size < Math.min(lock.holdersMax, holderLimit(requested));
}

/** Like `isCompatible`, but against an explicit list of grants. */
export function isCompatibleWith(grants: readonly SharingMode[], requested: SharingMode): boolean {
  return grants.length < Math.min(lowestHolderLimit(grants), holderLimit(requested));
}

/** Extracts the lock mode and the semaphore size. */
export function toSharingMode({ mode, slots }: SharingMode): SharingMode {
  return slots === undefined ? { mode } : { mode, slots };
}

export function* queue(lock: LockRecord): Generator<WaiterRecord> {
  for (let waiter = lock.head; waiter !== null; waiter = waiter.next) yield waiter;
}

export function toWaiter(record: Waiter): Waiter {
  const { session, owner, lock, sequence, ttlMs, resendMs } = record;
  return { session, owner, lock, sequence, ttlMs, resendMs, ...toSharingMode(record) };
}

/** Unresponsive waiters by lock. They are dequeued when the lock is next handed over. */
export type UnresponsiveByLock = ReadonlyMap<string, readonly Holder[]>;

const NO_UNRESPONSIVE_WAITERS: UnresponsiveByLock = new Map();

export function groupByLock(unresponsive: readonly UnresponsiveWaiter[]): UnresponsiveByLock {
  if (unresponsive.length === 0) return NO_UNRESPONSIVE_WAITERS;
  const byLock = new Map<string, Holder[]>();
  for (const waiter of unresponsive) {
    const waiters = byLock.get(waiter.lock);
    if (waiters === undefined) byLock.set(waiter.lock, [waiter]);
    else waiters.push(waiter);
  }
  return byLock;
}

export function toWaiterImage({
  session,
  owner,
  sequence,
  ttlMs,
  resendMs,
  place,
  mode,
  slots,
}: WaiterRecord): LockImage['waiters'][number] {
  const waiter = { session, owner, sequence, ttlMs, resendMs, place, mode };
  return slots === undefined ? waiter : { ...waiter, slots };
}
