/**
 * Decides when to revoke an expired lease, when to expire a session, and which waiters are unresponsive. It
 * only proposes entries: nothing changes until they are applied.
 *
 * The leader checks for expiry only after it has processed the requests already received, even if its event loop was
 * blocked. A renewal that waits in the socket buffer counts as on time.
 *
 * Each lock and session has a time before which it cannot expire, and is not looked at until then.
 */

import { critical } from '../../../base/assert.ts';
import { ChurnMap } from '../../../base/churn.ts';
import { Deadlines } from '../../../base/deadlines.ts';
import { COMMAND_LIST_MAX, SESSION_TIMEOUT_MS, WAITER_MISSED_INTERVALS } from '../../../base/limits.ts';
import type { Timer } from '../../../base/ports.ts';
import {
  CLIENT_RETRY_MS_MAX,
  CONTACT_RESOLUTION_MS,
  RECHECK_MS,
  SWEEP_EVERY_MS,
  TIMER_LATE_MS,
} from '../../../base/timeouts.ts';
import type {
  Command,
  Effects,
  Grant,
  Holder,
  SharingMode,
  UnresponsiveWaiter,
  Waiter,
} from '../../../state-machine/commands.ts';
import { isCompatibleWith } from '../../../state-machine/lock-records.ts';
import { isLease } from '../../../state-machine/sessions.ts';
import type { SessionAges } from '../../../wire/peer-messages.ts';
import type { PauseAwareClock } from '../../pause-aware-clock.ts';
import type { Proposer, ReplicatedState } from '../../replica/interface.ts';
import type { SessionMemory } from '../sessions/session-memory.ts';
import { grantOrWaiterOf, isFinishedLease } from './lease-sessions.ts';
import { LeaseTable } from './lease-table.ts';

/** How many locks or sessions one turn of the event loop checks, so that heartbeats are not delayed. */
const CHECKS_PER_TURN_MAX = 512;

export interface LeaseKeeperOptions {
  readonly replica: Pick<ReplicatedState, 'machine' | 'term'>;
  readonly memory: SessionMemory;
  readonly pauseAwareClock: PauseAwareClock;
  readonly proposer: Proposer;
}

export class LeaseKeeper {
  readonly leases: LeaseTable;
  readonly #options: LeaseKeeperOptions;
  /** The number of waiters by lock, for locks that have any. */
  readonly #waiterCounts = new ChurnMap<string, number>();
  /** Locks with expired leases that a non-blocking acquire has requested. They are treated as if they had a waiter. */
  readonly #triedLocks = new Set<string>();
  /**
   * By fencing token: the number of proposed releases that are not applied yet. Infinity if an unapplied entry ends the
   * grant outright: an expiry, a forced release or the end of the session.
   */
  readonly #pendingEndsByToken = new ChurnMap<number, number>();
  /** The index of the last entry that skipped unresponsive waiters. The next such entry waits until it is applied. */
  #skipEntryIndex = 0;
  /** When to check each wanted lock, each grant with ephemeral keys (by fencing token), and each session. */
  readonly #lockChecks = new Deadlines<string>();
  readonly #ephemeralChecks = new Deadlines<number>();
  readonly #sessionChecks = new Deadlines<number>();
  #serving = false;
  #expiryTimer: Timer | null = null;
  #expiryCheckAt = Number.POSITIVE_INFINITY;
  #sweepTimer: Timer | null = null;

  constructor(options: LeaseKeeperOptions) {
    this.#options = options;
    this.leases = new LeaseTable(() => options.replica.machine);
  }

  get serving(): boolean {
    return this.#serving;
  }

  /** Called once the first entry of this leader's term is applied. Every lease restarts with its full TTL. */
  startServing(): void {
    const machine = this.#options.replica.machine;
    const { pauseAwareClock, memory } = this.#options;
    const now = pauseAwareClock.now();
    this.leases.startAll(now);
    this.#pendingEndsByToken.clear();
    this.#waiterCounts.clear();
    this.#triedLocks.clear();
    this.#skipEntryIndex = 0;
    memory.restart(now);
    for (const [lock, length] of machine.queueLengths()) this.#waiterCounts.set(lock, length);
    this.#serving = true;
    this.#checkAllAt(now + RECHECK_MS);
    this.#scheduleSweep(SWEEP_EVERY_MS);
  }

  /** Counts the time for which each session was idle under earlier leaders. */
  inherit(sessions: readonly SessionAges[]): void {
    const { pauseAwareClock, memory } = this.#options;
    const now = pauseAwareClock.now();
    for (const { session, renewedAgoMs, contactAgoMs } of sessions) {
      this.leases.inherit(session, now - renewedAgoMs);
      memory.inherit(session, now - contactAgoMs + CONTACT_RESOLUTION_MS);
    }
    this.#checkAllAt(now + RECHECK_MS);
    this.#scheduleSweep(RECHECK_MS);
  }

  #checkAllAt(at: number): void {
    const { machine } = this.#options.replica;
    for (const lock of this.#waiterCounts.keys()) this.#lockChecks.add(lock, at);
    for (const token of machine.kv.ephemeralKeyTokens()) this.#ephemeralChecks.add(token, at);
    for (const session of machine.sessions()) this.#sessionChecks.add(session, 0);
    this.#scheduleExpiryCheck();
  }

  stopServing(): void {
    this.#serving = false;
    for (const table of [this.leases, this.#lockChecks, this.#ephemeralChecks, this.#sessionChecks])
      table.clear();
    this.#expiryTimer?.cancel();
    this.#sweepTimer?.cancel();
    this.#expiryTimer = null;
    this.#sweepTimer = null;
    this.#expiryCheckAt = Number.POSITIVE_INFINITY;
  }

  /** Returns the command's index, or null if it was refused. */
  #propose(command: Command): number | null {
    const proposed = this.#options.proposer.propose(command);
    return 'refused' in proposed ? null : proposed.index;
  }

  #countWaiter(lock: string, change: 1 | -1): void {
    const count = (this.#waiterCounts.get(lock) ?? 0) + change;
    if (count === 0) this.#waiterCounts.delete(lock);
    else this.#waiterCounts.set(lock, count);
    if (count === 0 && !this.#triedLocks.has(lock)) this.#lockChecks.delete(lock);
  }

  /** Updates leases, waiter counts and sessions from the effects of an applied command. */
  applied(effects: Effects): void {
    if (!this.#serving) return;
    for (const waiter of effects.queued) this.#countWaiter(waiter.lock, 1);
    for (const waiter of effects.dequeued) this.#countWaiter(waiter.lock, -1);
    if (effects.opened !== null) this.#sessionChecks.add(effects.opened.session, 0);
    for (const { session } of effects.dequeued) this.#sessionChecks.add(session, 0);
    for (const { token, session, cause } of effects.ended) {
      this.#sessionChecks.add(session, 0);
      this.#ephemeralChecks.delete(token);
      if (cause !== 'released') this.leases.closeGroupOf(token);
      this.leases.end(token);
      this.#pendingEndsByToken.delete(token);
    }
    for (const session of effects.endedSessions) {
      this.#options.memory.end(session);
      this.leases.closeGroup(session);
      this.#sessionChecks.delete(session);
    }
    const { queued, dequeued, granted, bound } = effects;
    if (queued.length + dequeued.length + granted.length + bound.length === 0) return;
    const { pauseAwareClock, memory } = this.#options;
    const now = pauseAwareClock.now();
    for (const token of bound) this.#ephemeralChecks.add(token, this.leases.get(token)?.expiresAt ?? now);
    for (const grant of effects.granted) {
      this.leases.start(grant, now);
      // The entry that ends the session is in the log already, and will end this grant too.
      if (memory.isEnding(grant.session)) this.markEnding(grant.token, Number.POSITIVE_INFINITY);
    }
    // Check only the locks that changed: scanning all contended locks after each grant is too expensive.
    const changedLocks = new Set([...queued, ...dequeued, ...granted].map(({ lock }) => lock));
    for (const lock of changedLocks)
      if (this.#waiterCounts.has(lock)) this.#lockChecks.add(lock, this.#nextCheckAt(lock, now));
    this.#scheduleExpiryCheck();
  }

  /**
   * When a lock must next be checked: when its first lease expires, or earlier if a reader can join. Shared holders may
   * have very different TTLs.
   */
  #nextCheckAt(lock: string, now: number): number {
    let earliestAt = this.#joinableAt(lock, now);
    for (const { token } of this.#options.replica.machine.grants(lock))
      earliestAt = Math.min(earliestAt, this.leases.get(token)?.expiresAt ?? now);
    return Math.max(now, earliestAt);
  }

  /** Records a proposed release, forced release or session end. The leader must not confirm a later renewal. */
  markEnding(token: number, releaseCount: number): void {
    if (releaseCount === Number.POSITIVE_INFINITY) this.leases.closeGroupOf(token);
    this.#pendingEndsByToken.set(token, (this.#pendingEndsByToken.get(token) ?? 0) + releaseCount);
  }

  /** Records an applied release. A reentrant holder keeps its grant, with one pending release fewer. */
  markReleased(token: number): void {
    const remaining = (this.#pendingEndsByToken.get(token) ?? 0) - 1;
    if (remaining > 0) this.#pendingEndsByToken.set(token, remaining);
    else this.#pendingEndsByToken.delete(token);
  }

  /** The number of unapplied releases of this grant; Infinity if an unapplied entry ends it at any reentrancy depth. */
  pendingEnds(token: number): number {
    return this.#pendingEndsByToken.get(token) ?? 0;
  }

  /** Whether a grant's lease is unexpired and no unapplied entry ends the grant. */
  isLeaseIntact(token: number): boolean {
    const now = this.#options.pauseAwareClock.now();
    return (this.leases.get(token)?.expiresAt ?? now) > now && !this.#pendingEndsByToken.has(token);
  }

  isUnresponsive(waiter: Waiter, now: number): boolean {
    return now > this.#unresponsiveAfter(waiter);
  }

  #unresponsiveAfter(waiter: Waiter): number {
    const { memory, pauseAwareClock } = this.#options;
    const heardAt = memory.waiterLastContactAt(waiter.session, waiter.sequence);
    const availableSince = Math.max(memory.servingSince, pauseAwareClock.resumedAt);
    return Math.max(
      heardAt + WAITER_MISSED_INTERVALS * waiter.resendMs,
      availableSince + CLIENT_RETRY_MS_MAX,
    );
  }

  /**
   * When a reader that is queued only behind unresponsive waiters can join a shared lock. No grant ends in that case,
   * so no other entry would skip those waiters. Returns `now` or later, or Infinity if there is no such reader.
   */
  #joinableAt(lock: string, now: number): number {
    const { replica } = this.#options;
    const [grant] = replica.machine.grants(lock);
    if (grant?.mode !== 'shared') return Number.POSITIVE_INFINITY;
    for (const waiter of replica.machine.waiters(lock)) {
      if (this.isUnresponsive(waiter, now)) continue;
      return replica.machine.couldJoin(lock, waiter) ? now : this.#unresponsiveAfter(waiter) + 1;
    }
    return this.#triedLocks.has(lock) && this.#waiterCounts.has(lock) ? now : Number.POSITIVE_INFINITY;
  }

  /**
   * The unresponsive waiters that an entry must list when it frees these locks. Only waiters ahead of the first live
   * exclusive waiter matter, since no waiter behind it can get the lock.
   *
   * @param alreadyListed - waiters that the preceding entries already list, and locks whose waiters are all listed; this call
   * adds to it
   */
  unresponsiveWaiters(
    locks: Iterable<string>,
    alreadyListed = new Set<string | Waiter>(),
  ): UnresponsiveWaiter[] {
    const { pauseAwareClock } = this.#options;
    const unresponsive: UnresponsiveWaiter[] = [];
    for (const lock of locks) {
      if (alreadyListed.has(lock)) continue;
      for (const waiter of this.#options.replica.machine.waiters(lock)) {
        if (alreadyListed.has(waiter)) continue;
        // A command lists at most COMMAND_LIST_MAX waiters. The next entry that frees the lock lists the rest.
        if (unresponsive.length >= COMMAND_LIST_MAX) return unresponsive;
        if (this.isUnresponsive(waiter, pauseAwareClock.now())) {
          unresponsive.push({ lock, session: waiter.session, owner: waiter.owner });
          alreadyListed.add(waiter);
        } else if (waiter.mode === 'exclusive') break;
      }
      alreadyListed.add(lock);
    }
    return unresponsive;
  }

  /**
   * Whether a non-blocking acquire may succeed shortly: the lock has no live waiter, and every conflicting lease has
   * expired. If so, schedules an expiry check. The check is not immediate, because renewals may still be unread.
   */
  mayBecomeFree({ lock, ...requester }: Holder & SharingMode & { readonly lock: string }): boolean {
    const { replica, pauseAwareClock } = this.#options;
    const now = pauseAwareClock.now();
    const grants = [...replica.machine.grants(lock)];
    const isRequester = ({ session, owner }: Grant): boolean =>
      session === requester.session && owner === requester.owner;
    if (grants.some(isRequester) || this.#hasLiveWaiter(lock, now)) return false;
    const isExpired = ({ token }: Grant): boolean =>
      (this.leases.get(token)?.expiresAt ?? Number.POSITIVE_INFINITY) <= now &&
      !this.#pendingEndsByToken.has(token);
    // If the request is compatible with the current holders, only unresponsive waiters can block it.
    if (
      isCompatibleWith(grants, requester)
        ? !this.#waiterCounts.has(lock)
        : !isCompatibleWith(
            grants.filter((grant) => !isExpired(grant)),
            requester,
          )
    )
      return false;
    this.#triedLocks.add(lock);
    this.#lockChecks.add(lock, now);
    this.#scheduleExpiryCheck();
    return true;
  }

  #hasLiveWaiter(lock: string, now: number): boolean {
    for (const waiter of this.#options.replica.machine.waiters(lock))
      if (!this.isUnresponsive(waiter, now)) return true;
    return false;
  }

  /**
   * Calls `check` at the given time, after the requests received by then. If the event loop was blocked, the call is
   * delayed by 2 * TIMER_LATE_MS.
   */
  #at(at: number, check: () => void): Timer {
    const { pauseAwareClock } = this.#options;
    let timer = pauseAwareClock.after(Math.max(1, at - pauseAwareClock.now()), () => {
      const isLate = pauseAwareClock.now() - at > TIMER_LATE_MS;
      if (isLate) timer = pauseAwareClock.after(2 * TIMER_LATE_MS, () => pauseAwareClock.soon(check));
      else pauseAwareClock.soon(check);
    });
    return { cancel: () => timer.cancel() };
  }

  #scheduleExpiryCheck(): void {
    const at = Math.min(this.#lockChecks.nextAt, this.#ephemeralChecks.nextAt);
    if (!this.#serving || at >= this.#expiryCheckAt) return;
    this.#expiryTimer?.cancel();
    this.#expiryCheckAt = at;
    this.#expiryTimer = this.#at(at, () => this.#checkExpiry());
  }

  #checkExpiry(): void {
    this.#expiryCheckAt = Number.POSITIVE_INFINITY;
    if (!this.#serving) return;
    const { pauseAwareClock, replica } = this.#options;
    const now = pauseAwareClock.now();
    const expired = new Map<number, Grant>();
    const joinableLocks: string[] = [];
    for (const lock of this.#lockChecks.takeDue(now, CHECKS_PER_TURN_MAX)) {
      let nextCheckAt = this.#joinableAt(lock, now);
      if (nextCheckAt <= now) {
        joinableLocks.push(lock);
        nextCheckAt = now + RECHECK_MS;
      }
      const isWanted = this.#triedLocks.delete(lock) || this.#hasLiveWaiter(lock, now);
      for (const grant of replica.machine.grants(lock))
        nextCheckAt = Math.min(nextCheckAt, this.#checkGrant(grant, now, isWanted ? expired : null));
      if (this.#waiterCounts.has(lock)) this.#lockChecks.add(lock, nextCheckAt);
    }
    // A grant with ephemeral keys is revoked even if its lock has no waiter.
    for (const token of this.#ephemeralChecks.takeDue(now, CHECKS_PER_TURN_MAX)) {
      const grant = replica.machine.grant(token);
      if (grant !== null && replica.machine.kv.hasEphemeralKeys(token))
        this.#ephemeralChecks.add(token, this.#checkGrant(grant, now, expired));
    }
    if (expired.size > 0) {
      const grants = Array.from(expired.values(), ({ lock, token }) => ({ lock, token }));
      const unresponsive = this.unresponsiveWaiters(new Set(grants.map(({ lock }) => lock)));
      const index = this.#propose({ type: 'expire', term: replica.term, grants, unresponsive });
      if (index !== null) for (const { token } of grants) this.markEnding(token, Number.POSITIVE_INFINITY);
    }
    if (joinableLocks.length > 0 && replica.machine.index >= this.#skipEntryIndex)
      this.#skipEntryIndex =
        this.#propose({ type: 'skip-waiters', unresponsive: this.unresponsiveWaiters(joinableLocks) }) ?? 0;
    this.#scheduleExpiryCheck();
  }

  /** Adds the grant to `toRevoke` if its lease has expired. Returns when to check it again. */
  #checkGrant(grant: Grant, now: number, toRevoke: Map<number, Grant> | null): number {
    const { expiresAt = Number.POSITIVE_INFINITY } = this.leases.get(grant.token) ?? {};
    if (expiresAt > now) return expiresAt;
    if (toRevoke !== null && toRevoke.size < COMMAND_LIST_MAX && !this.#pendingEndsByToken.has(grant.token))
      toRevoke.set(grant.token, grant);
    return now + RECHECK_MS;
  }

  /**
   * Thousands of sessions that share a lock may expire at once. Listing all its waiters in each entry would take
   * gigabytes, so the turns of one sweep share `alreadyListed`.
   */
  #scheduleSweep(delayMs: number, alreadyListed = new Set<string | Waiter>()): void {
    this.#sweepTimer?.cancel();
    this.#sweepTimer = this.#at(this.#options.pauseAwareClock.now() + delayMs, () =>
      this.#sweepSessions(alreadyListed),
    );
  }

  #sweepSessions(alreadyListed: Set<string | Waiter>): void {
    if (!this.#serving) return;
    const now = this.#options.pauseAwareClock.now();
    for (const session of this.#sessionChecks.takeDue(now, CHECKS_PER_TURN_MAX)) {
      const livesUntil = this.#livesUntil(session, now);
      if (livesUntil < now) this.endSession(session, alreadyListed);
      this.#sessionChecks.add(session, Math.max(livesUntil, now + SWEEP_EVERY_MS / 2));
    }
    if (this.#sessionChecks.nextAt <= now) this.#scheduleSweep(0, alreadyListed);
    else this.#scheduleSweep(SWEEP_EVERY_MS);
  }

  /**
   * A time until which a session lasts at least; it has expired if that time has passed. The session of a named lease
   * expires with its lease or its wait. Other sessions last until SESSION_TIMEOUT_MS, since the client may reconnect.
   */
  #livesUntil(session: number, now: number): number {
    const { replica, memory } = this.#options;
    const timeoutAt = memory.lastContactAt(session) + SESSION_TIMEOUT_MS;
    if (timeoutAt >= now && !isLease(replica.machine.profileOf(session))) return timeoutAt;
    const leasedUntil = this.leases.unexpiredUntil(session, now);
    if (leasedUntil !== null) return leasedUntil;
    if (timeoutAt < now || isFinishedLease(replica.machine, session)) return Number.NEGATIVE_INFINITY;
    const claim = grantOrWaiterOf(replica.machine, session);
    if (claim === null) return now;
    if ('token' in claim) return this.#pendingEndsByToken.has(claim.token) ? now : Number.NEGATIVE_INFINITY;
    return Math.min(timeoutAt, this.#unresponsiveAfter(claim));
  }

  /** Proposes ending a session, unless already proposed. Its grants can then no longer be renewed. */
  endSession(session: number, alreadyListed = new Set<string | Waiter>()): void {
    const machine = this.#options.replica.machine;
    const { memory } = this.#options;
    if (memory.isEnding(session)) return;
    const grants = [...machine.grantsOf(session)];
    const unresponsive = this.unresponsiveWaiters(new Set(grants.map((grant) => grant.lock)), alreadyListed);
    if (this.#propose({ type: 'end-session', session, unresponsive }) === null) return;
    critical(() => {
      memory.markEnding(session);
      for (const grant of grants) this.markEnding(grant.token, Number.POSITIVE_INFINITY);
    });
  }
}
