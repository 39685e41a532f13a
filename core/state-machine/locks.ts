/**
 * Named locks: exclusive, shared, or semaphores (shared with a limited number of slots), granted in strict FIFO order.
 * Locks are reentrant, and every grant has a fencing token.
 *
 * A holder is a pair of session and owner. A lock exists only while it has a holder or a waiter.
 *
 * Invariants:
 * - A lock has either one exclusive grant or only shared ones, and no more than any of its holders allows.
 * - An owner either holds a lock or waits for it, never both.
 * - The first waiter of a queue always conflicts with the current grants.
 * - Tokens come from one counter and are never reused.
 * - A session has at most GRANTS_PER_SESSION_MAX grants and waiters in total.
 *
 * The queue is a linked list, so that any waiter can be removed in constant time.
 */

import { assert } from '../base/assert.ts';
import { ChurnMap, ChurnSet } from '../base/churn.ts';
import { CODES } from '../base/codes.ts';
import { COUNTER_MAX, GRANTS_PER_SESSION_MAX, WAITERS_PER_LOCK_MAX } from '../base/limits.ts';
import { each, type Listing, type Steps } from '../base/steps.ts';
import type {
  Grant,
  GrantEndCause,
  Holder,
  LockMode,
  Operation,
  OperationResult,
  SharingMode,
  Waiter,
} from './commands.ts';
import { done, type EffectsDraft, refused } from './effects.ts';
import { type LockImage, WEIGHTS } from './image.ts';
import {
  EMPTY_QUEUE,
  exclusiveToken,
  Grants,
  holderKey,
  isCompatible,
  type LockRecord,
  lowestHolderLimit,
  type Mutable,
  queue,
  toSharingMode,
  toWaiter,
  toWaiterImage,
  type UnresponsiveByLock,
  type WaiterRecord,
} from './lock-records.ts';
import { SortedNames } from './sorted-names.ts';

interface SessionRecord {
  readonly grants: ChurnSet<Mutable<Grant>>;
  readonly waiters: ChurnSet<WaiterRecord>;
}

export interface LockState {
  readonly lock: string;
  readonly grants: readonly Grant[];
  readonly waiters: readonly Waiter[];
}

type Acquire = Extract<Operation, { type: 'acquire' }>;

export class Locks {
  #nextToken = 1;
  readonly #locks = new ChurnMap<string, LockRecord>();
  readonly #names = new SortedNames();
  readonly #byToken = new ChurnMap<number, Mutable<Grant>>();
  readonly #bySession = new ChurnMap<number, SessionRecord>();
  /** The locks that have waiters. */
  readonly #contended = new ChurnSet<LockRecord>();
  #waiters = 0;

  get nextToken(): number {
    return this.#nextToken;
  }

  get counts(): { locks: number; grants: number; waiters: number } {
    return { locks: this.#locks.size, grants: this.#byToken.size, waiters: this.#waiters };
  }

  /** Returns null if the request was queued. */
  acquire(
    request: { session: number; sequence: number; index: number; operation: Acquire },
    draft: EffectsDraft,
  ): OperationResult | null {
    const { session, sequence, index, operation } = request;
    const { lock: name, owner, mode, ttlMs, resendMs } = operation;
    const sharing = toSharingMode(operation);
    const lock = this.#locks.get(name);
    const key = holderKey({ session, owner });
    const existingGrant = lock?.grants.get(key);
    if (existingGrant !== undefined) return reenter(existingGrant, mode, draft);
    if (lock?.waiters.has(key)) return refused(CODES.badRequest, 'already-waiting');
    const isGrantable = lock === undefined || (lock.head === null && isCompatible(lock, sharing));
    if (!isGrantable && !operation.wait) {
      return refused(CODES.notHolder, 'lock-is-held', exclusiveToken(lock));
    }
    const sessionRecord = this.#bySession.get(session);
    if (
      sessionRecord !== undefined &&
      sessionRecord.grants.size + sessionRecord.waiters.size >= GRANTS_PER_SESSION_MAX
    ) {
      return refused(CODES.badRequest, 'too-many-grants');
    }
    if (isGrantable) {
      const grant = this.#grant(lock ?? this.#createLock(name), { session, owner, ttlMs, ...sharing }, draft);
      return done(grant.token, grant.ttlMs);
    }
    if (lock.waiters.size >= WAITERS_PER_LOCK_MAX) return refused(CODES.badRequest, 'too-many-waiters');
    const waiter = { session, owner, lock: name, sequence, ttlMs, resendMs, ...sharing };
    this.#enqueue(lock, waiter, index);
    draft.queued.push(waiter);
    return null;
  }

  /** Decrements the holder's reentrancy depth. At depth 0, the lock is handed to the next waiters. */
  release(
    operation: Extract<Operation, { type: 'release' }>,
    session: number,
    unresponsive: UnresponsiveByLock,
    draft: EffectsDraft,
  ): OperationResult {
    const lock = this.#locks.get(operation.lock);
    const grant = this.#byToken.get(operation.token);
    if (lock === undefined || grant === undefined || grant.lock !== operation.lock) {
      return refused(CODES.notHolder, 'token-not-current', exclusiveToken(lock));
    }
    if (grant.session !== session || grant.owner !== operation.owner) {
      return refused(CODES.notHolder, 'not-this-owner', exclusiveToken(lock));
    }
    if (grant.depth > 1) return done(--grant.depth);
    this.#end(grant, 'released', draft);
    this.#handOver(lock, unresponsive, draft);
    return done(0);
  }

  /** Whether this holder is queued for the lock with this sequence number. */
  isWaiting(lock: string, holder: Holder, sequence: number): boolean {
    return this.#locks.get(lock)?.waiters.get(holderKey(holder))?.sequence === sequence;
  }

  /**
   * Removes an owner from the queue and completes its acquire. If the owner was already granted the lock, the grant
   * remains, and the result carries its token.
   */
  cancel(
    lock: string,
    holder: Holder,
    unresponsive: UnresponsiveByLock,
    draft: EffectsDraft,
  ): OperationResult {
    const record = this.#locks.get(lock);
    const key = holderKey(holder);
    const waiter = record?.waiters.get(key);
    if (record === undefined || waiter === undefined) {
      return refused(CODES.notFound, 'no-such-lock', record?.grants.get(key)?.token ?? 0);
    }
    this.#dequeue(record, waiter, draft);
    completeWaiter(waiter, refused(CODES.notHolder, 'wait-cancelled', exclusiveToken(record)), draft);
    this.#handOver(record, unresponsive, draft);
    return done();
  }

  /** Ends the grants of a lock up to a fencing token, regardless of their holders. */
  forceRelease(
    { lock, upToToken }: Extract<Operation, { type: 'force-release' }>,
    unresponsive: UnresponsiveByLock,
    draft: EffectsDraft,
  ): OperationResult {
    const record = this.#locks.get(lock);
    if (record === undefined) return refused(CODES.notFound, 'no-such-lock');
    const grants = [...record.grants.values()].filter(({ token }) => token <= (upToToken ?? token));
    if (upToToken !== undefined && grants.length === 0)
      return refused(CODES.notHolder, 'token-not-current', exclusiveToken(record));
    for (const grant of grants) this.#end(grant, 'forced', draft);
    this.#handOver(record, unresponsive, draft);
    return done();
  }

  /** Ends those of the listed grants that are still current. */
  expire(
    grants: readonly { readonly lock: string; readonly token: number }[],
    unresponsive: UnresponsiveByLock,
    draft: EffectsDraft,
  ): void {
    const affectedLocks = new Set<LockRecord>();
    for (const { lock, token } of grants) {
      const grant = this.#byToken.get(token);
      if (grant === undefined || grant.lock !== lock) continue;
      affectedLocks.add(this.#locks.get(lock) as LockRecord);
      this.#end(grant, 'expired', draft);
    }
    for (const lock of affectedLocks) this.#handOver(lock, unresponsive, draft);
  }

  /**
   * Removes unresponsive waiters from their queues. The next waiter may then get the lock immediately: for example, a
   * reader behind an unresponsive writer joins the readers that hold the lock.
   */
  skipUnresponsive(unresponsive: UnresponsiveByLock, draft: EffectsDraft): void {
    for (const name of unresponsive.keys()) {
      const lock = this.#locks.get(name);
      if (lock !== undefined) this.#handOver(lock, unresponsive, draft);
    }
  }

  /** Ends all grants and waits of a session, and hands its locks to the next waiters. */
  endSession(session: number, unresponsive: UnresponsiveByLock, draft: EffectsDraft): void {
    const sessionRecord = this.#bySession.get(session);
    if (sessionRecord === undefined) return;
    const affectedLocks = new Set<LockRecord>();
    for (const grant of [...sessionRecord.grants]) {
      affectedLocks.add(this.#locks.get(grant.lock) as LockRecord);
      this.#end(grant, 'session-ended', draft);
    }
    for (const waiter of [...sessionRecord.waiters]) {
      const lock = this.#locks.get(waiter.lock) as LockRecord;
      affectedLocks.add(lock);
      this.#dequeue(lock, waiter, draft);
      completeWaiter(waiter, refused(CODES.sessionEnded, 'session-unknown'), draft);
    }
    for (const lock of affectedLocks) this.#handOver(lock, unresponsive, draft);
  }

  /** Returns the current grant with this token, or null. */
  grant(token: number): Grant | null {
    const grant = this.#byToken.get(token);
    return grant === undefined ? null : { ...grant };
  }

  /** Whether a request in this mode is compatible with the lock's current holders. */
  couldJoin(lock: string, requested: SharingMode): boolean {
    const record = this.#locks.get(lock);
    return record === undefined || isCompatible(record, requested);
  }

  /** The token of the exclusive grant, or 0 if the lock is free or shared. */
  exclusiveToken(lock: string): number {
    return exclusiveToken(this.#locks.get(lock));
  }

  /** The current grants of a lock, in token order. The caller must not retain them. */
  grants(lock: string): Iterable<Grant> {
    return this.#locks.get(lock)?.grants.values() ?? [];
  }

  /** The waiters of a lock, in arrival order. The caller must not retain them. */
  waiters(lock: string): Iterable<Waiter> {
    const record = this.#locks.get(lock);
    return record === undefined ? [] : queue(record);
  }

  /** The current grants of a session. The caller must not retain them. */
  grantsOf(session: number): Iterable<Grant> {
    return this.#bySession.get(session)?.grants ?? [];
  }

  *queueLengths(): Generator<readonly [string, number]> {
    for (const { name, waiters } of this.#contended) yield [name, waiters.size];
  }

  get(name: string): LockState | null {
    const lock = this.#locks.get(name);
    if (lock === undefined) return null;
    const grants = Array.from(lock.grants.values(), (grant) => ({ ...grant }));
    return { lock: name, grants, waiters: Array.from(queue(lock), toWaiter) };
  }

  /** Returns the locks after `name`, in the order of their names. */
  *after(name: string, isReleased: (token: number) => boolean = () => false): Generator<LockState> {
    for (const next of this.#names.after(name)) {
      const state = this.get(next) as LockState;
      const grants = state.grants.filter(({ token }) => !isReleased(token));
      if (grants.length > 0) yield { ...state, grants };
    }
  }

  sessionState(session: number): { grants: Grant[]; waiters: Waiter[] } {
    const sessionRecord = this.#bySession.get(session);
    if (sessionRecord === undefined) return { grants: [], waiters: [] };
    return {
      grants: Array.from(sessionRecord.grants, (grant) => ({ ...grant })),
      waiters: Array.from(sessionRecord.waiters, toWaiter),
    };
  }

  /** Valid until the next change. */
  image(): Listing<LockImage> {
    return { length: this.#locks.size, [Symbol.iterator]: () => this.#images() };
  }

  *#images(): Generator<LockImage> {
    for (const name of this.#names.from('')) {
      const lock = this.#locks.get(name) as LockRecord;
      const grants: LockImage['grants'][number][] = [];
      for (const { session, owner, token, depth, ttlMs, mode, slots } of lock.grants.values()) {
        const grant = { session, owner, token, depth, ttlMs, mode };
        grants.push(slots === undefined ? grant : { ...grant, slots });
      }
      const waiters = lock.head === null ? [] : Array.from(queue(lock), toWaiterImage);
      yield { lock: name, grants, waiters };
    }
  }

  /**
   * Loads the locks from an image. Also restores the insertion order of each session's grants and waiters, so that a
   * restored machine behaves exactly like the original.
   */
  *load(nextToken: number, locks: Iterable<LockImage>): Steps {
    this.#nextToken = nextToken;
    const add = ({ lock: name, grants, waiters }: LockImage): void => {
      const lock = this.#createLock(name);
      for (const grant of grants) {
        const { session, owner, token, depth, ttlMs } = grant;
        this.#insert(lock, { session, owner, lock: name, token, depth, ttlMs, ...toSharingMode(grant) });
      }
      for (const waiter of waiters) this.#enqueue(lock, toWaiter({ lock: name, ...waiter }), waiter.place);
    };
    yield* each(locks, add, WEIGHTS.lock);
    const sort = ({ grants, waiters }: SessionRecord): void => {
      sortSet(grants, (a, b) => a.token - b.token);
      sortSet(waiters, (a, b) => a.place - b.place);
    };
    yield* each(this.#bySession.values(), sort, ({ grants, waiters }) => grants.size + waiters.size);
  }

  #createLock(name: string): LockRecord {
    const lock: LockRecord = {
      name,
      grants: new Grants(),
      waiters: EMPTY_QUEUE,
      head: null,
      tail: null,
      holdersMax: Number.POSITIVE_INFINITY,
    };
    this.#locks.set(name, lock);
    this.#names.add(name);
    return lock;
  }

  #grant(
    lock: LockRecord,
    requested: Holder & SharingMode & { readonly ttlMs: number },
    draft: EffectsDraft,
  ): Grant {
    assert(isCompatible(lock, requested), () => `a grant of lock ${lock.name} conflicts with a holder`);
    assert(this.#nextToken < COUNTER_MAX, 'token counter exhausted');
    const { session, owner, ttlMs } = requested;
    const token = this.#nextToken++;
    const grant = { session, owner, lock: lock.name, token, depth: 1, ttlMs, ...toSharingMode(requested) };
    this.#insert(lock, grant);
    draft.granted.push({ ...grant });
    return grant;
  }

  #insert(lock: LockRecord, grant: Mutable<Grant>): void {
    lock.grants.add(grant);
    lock.holdersMax = Math.min(lock.holdersMax, lowestHolderLimit([grant]));
    this.#byToken.set(grant.token, grant);
    this.#ensureSession(grant.session).grants.add(grant);
  }

  #end(grant: Grant, cause: GrantEndCause, draft: EffectsDraft): void {
    const lock = this.#locks.get(grant.lock);
    assert(lock?.grants.delete(holderKey(grant)) === true, () => `token ${grant.token} ended twice`);
    // The limit is finite only for exclusive locks and semaphores, which have few holders, so recomputing is cheap.
    if (lock.holdersMax !== Number.POSITIVE_INFINITY)
      lock.holdersMax = lowestHolderLimit(lock.grants.values());
    this.#byToken.delete(grant.token);
    this.#ensureSession(grant.session).grants.delete(grant);
    this.#removeSessionIfIdle(grant.session);
    const { session, owner, token } = grant;
    draft.ended.push({ session, owner, lock: grant.lock, token, cause });
  }

  #enqueue(lock: LockRecord, waiter: Waiter, place: number): void {
    const record: WaiterRecord = { place, previous: lock.tail, next: null, ...waiter };
    assert(
      lock.tail === null || lock.tail.place < place,
      () => `the queue of lock ${lock.name} is out of order`,
    );
    if (lock.tail === null) lock.head = record;
    else lock.tail.next = record;
    lock.tail = record;
    if (lock.waiters === EMPTY_QUEUE) lock.waiters = new ChurnMap();
    lock.waiters.set(holderKey(waiter), record);
    this.#ensureSession(waiter.session).waiters.add(record);
    this.#contended.add(lock);
    this.#waiters++;
  }

  #dequeue(lock: LockRecord, waiter: WaiterRecord, draft: EffectsDraft): void {
    assert(
      lock.waiters.delete(holderKey(waiter)),
      () => `a waiter was removed twice from the queue of lock ${lock.name}`,
    );
    if (waiter.previous === null) lock.head = waiter.next;
    else waiter.previous.next = waiter.next;
    if (waiter.next === null) lock.tail = waiter.previous;
    else waiter.next.previous = waiter.previous;
    // Clear the links. Otherwise a removed waiter in V8's old generation would keep all later waiters from being
    // collected.
    waiter.previous = null;
    waiter.next = null;
    this.#ensureSession(waiter.session).waiters.delete(waiter);
    this.#removeSessionIfIdle(waiter.session);
    if (lock.head === null) this.#contended.delete(lock);
    this.#waiters--;
    draft.dequeued.push(toWaiter(waiter));
  }

  /**
   * Called after a grant or a waiter was removed. Dequeues unresponsive waiters, then grants the lock to the head of
   * the queue for as long as it is compatible with the current grants.
   */
  #handOver(lock: LockRecord, unresponsive: UnresponsiveByLock, draft: EffectsDraft): void {
    for (const holder of unresponsive.get(lock.name) ?? []) {
      const waiter = lock.waiters.get(holderKey(holder));
      if (waiter === undefined) continue;
      this.#dequeue(lock, waiter, draft);
      completeWaiter(waiter, refused(CODES.notHolder, 'waiter-not-heard', exclusiveToken(lock)), draft);
    }
    while (lock.head !== null && isCompatible(lock, lock.head)) {
      const waiter = lock.head;
      this.#dequeue(lock, waiter, draft);
      const grant = this.#grant(lock, waiter, draft);
      completeWaiter(waiter, done(grant.token, grant.ttlMs), draft);
    }
    if (lock.grants.size > 0) return;
    assert(lock.head === null, () => `lock ${lock.name} is free and a client waits`);
    this.#locks.delete(lock.name);
    this.#names.remove(lock.name);
  }

  #ensureSession(session: number): SessionRecord {
    let record = this.#bySession.get(session);
    if (record === undefined) {
      record = { grants: new ChurnSet(), waiters: new ChurnSet() };
      this.#bySession.set(session, record);
    }
    return record;
  }

  #removeSessionIfIdle(session: number): void {
    const record = this.#ensureSession(session);
    if (record.grants.size === 0 && record.waiters.size === 0) this.#bySession.delete(session);
  }
}

/**
 * Reentrant acquire: the holder bypasses the queue and gets the same token with a greater depth. A shared holder cannot
 * upgrade to exclusive, because two such upgrades would deadlock.
 */
function reenter(grant: Mutable<Grant>, mode: LockMode, draft: EffectsDraft): OperationResult {
  if (grant.mode === 'shared' && mode === 'exclusive') {
    return refused(CODES.badRequest, 'shared-holder-asks-exclusive');
  }
  grant.depth++;
  draft.granted.push({ ...grant });
  return done(grant.token, grant.ttlMs);
}

function sortSet<T>(set: ChurnSet<T>, compare: (a: T, b: T) => number): void {
  const sorted = [...set].sort(compare);
  set.clear();
  for (const item of sorted) set.add(item);
}

function completeWaiter(waiter: Waiter, answer: OperationResult, draft: EffectsDraft): void {
  draft.answers.push({ session: waiter.session, sequence: waiter.sequence, answer });
}
