/**
 * Decides when to revoke an expired lease, when to expire a session, and which waiters are unresponsive ("silent"). It
 * only proposes entries: nothing changes until they are applied.
 *
 * The leader checks for expiry only after it has processed the requests already received, even if its event loop was
 * blocked. A renewal that waits in the socket buffer counts as on time.
 */

import { critical } from '../../../base/assert.ts';
import { ChurnMap } from '../../../base/churn.ts';
import { COMMAND_LIST_MAX, SESSION_TIMEOUT_MS, WAITER_SILENT_INTERVALS } from '../../../base/limits.ts';
import type { Timer } from '../../../base/ports.ts';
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
import { CLIENT_RETRY_MS_MAX, type PauseAwareClock } from '../../pause-aware-clock.ts';
import type { Proposer, ReplicatedState } from '../../replica/interface.ts';
import type { SessionMemory } from '../sessions/session-memory.ts';
import { isFinishedLease } from './lease-sessions.ts';
import { LeaseTable } from './lease-table.ts';

/** How often the leader checks for expired sessions. */
const SESSION_SWEEP_MS = 1_000;
/** How soon the leader checks an expired lease again if it could not revoke the lease yet. */
const RECHECK_MS = 100;
/**
 * A timer that fires this late indicates a blocked event loop, with datagrams still in the socket buffer. The leader
 * then delays the check by TIMER_LATE_GRACE_MS.
 */
const TIMER_LATE_MS = 25;
const TIMER_LATE_GRACE_MS = 50;

export interface LeaseKeeperOptions {
  readonly replica: Pick<ReplicatedState, 'machine' | 'version' | 'term'>;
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
  /** The index of the last entry that skipped silent waiters. The next such entry waits until it is applied. */
  #skipEntryIndex = 0;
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
    this.#scheduleExpiryCheck(now + RECHECK_MS);
    this.#scheduleSweep();
  }

  stopServing(): void {
    this.#serving = false;
    this.leases.clear();
    this.#expiryTimer?.cancel();
    this.#sweepTimer?.cancel();
    this.#expiryTimer = null;
    this.#sweepTimer = null;
    this.#expiryCheckAt = Number.POSITIVE_INFINITY;
  }

  /** Returns the command's index, or null if it was refused. */
  #propose(command: Command): number | null {
    const proposed = this.#options.proposer.propose(command, false);
    return 'refused' in proposed ? null : proposed.index;
  }

  #countWaiter(lock: string, change: 1 | -1): void {
    const count = (this.#waiterCounts.get(lock) ?? 0) + change;
    if (count === 0) this.#waiterCounts.delete(lock);
    else this.#waiterCounts.set(lock, count);
  }

  /** Updates leases, waiter counts and sessions from the effects of an applied command. */
  applied(effects: Effects): void {
    if (!this.#serving) return;
    for (const waiter of effects.queued) this.#countWaiter(waiter.lock, 1);
    for (const waiter of effects.dequeued) this.#countWaiter(waiter.lock, -1);
    for (const { token, cause } of effects.ended) {
      if (cause !== 'released') this.leases.closeGroupOf(token);
      this.leases.end(token);
      this.#pendingEndsByToken.delete(token);
    }
    for (const session of effects.endedSessions) {
      this.#options.memory.end(session);
      this.leases.closeGroup(session);
    }
    for (const token of effects.bound)
      this.#scheduleExpiryCheck(this.leases.get(token)?.expiresAt ?? this.#options.pauseAwareClock.now());
    if (effects.queued.length === 0 && effects.granted.length === 0) return;
    const { pauseAwareClock, memory } = this.#options;
    const now = pauseAwareClock.now();
    for (const grant of effects.granted) {
      this.leases.start(grant, now);
      // The entry that ends the session is in the log already, and will end this grant too.
      if (memory.isEnding(grant.session)) this.markEnding(grant.token, Number.POSITIVE_INFINITY);
    }
    // Check only the locks that changed: scanning all contended locks after each grant is too expensive.
    const changedLocks = new Set([...effects.queued, ...effects.granted].map(({ lock }) => lock));
    for (const lock of changedLocks)
      if (this.#waiterCounts.has(lock)) this.#scheduleExpiryCheck(this.#nextCheckAt(lock, now));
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

  isSilent(waiter: Waiter, now: number): boolean {
    return now > this.#silentAfter(waiter);
  }

  #silentAfter(waiter: Waiter): number {
    const { memory, pauseAwareClock } = this.#options;
    const heardAt = memory.waiterLastContactAt(waiter.session, waiter.sequence);
    const availableSince = Math.max(memory.servingSince, pauseAwareClock.resumedAt);
    return Math.max(
      heardAt + WAITER_SILENT_INTERVALS * waiter.resendMs,
      availableSince + CLIENT_RETRY_MS_MAX,
    );
  }

  /**
   * When a reader that is queued only behind silent waiters can join a shared lock. No grant ends in that case, so no
   * other entry would skip those waiters. Returns `now` or later, or Infinity if there is no such reader.
   */
  #joinableAt(lock: string, now: number): number {
    const { replica } = this.#options;
    const [grant] = replica.machine.grants(lock);
    if (grant?.mode !== 'shared' || replica.version < 2) return Number.POSITIVE_INFINITY;
    for (const waiter of replica.machine.waiters(lock)) {
      if (this.isSilent(waiter, now)) continue;
      return replica.machine.couldJoin(lock, waiter) ? now : this.#silentAfter(waiter) + 1;
    }
    return this.#triedLocks.has(lock) && this.#waiterCounts.has(lock) ? now : Number.POSITIVE_INFINITY;
  }

  /**
   * The silent waiters that an entry must list when it frees these locks. Only waiters ahead of the first live
   * exclusive waiter matter, since no waiter behind it can get the lock.
   *
   * @param alreadyListed - waiters that the preceding entries already list, and locks whose waiters are all listed; this call
   * adds to it
   */
  silentWaiters(locks: Iterable<string>, alreadyListed = new Set<string | Waiter>()): UnresponsiveWaiter[] {
    const { pauseAwareClock } = this.#options;
    const silent: UnresponsiveWaiter[] = [];
    for (const lock of locks) {
      if (alreadyListed.has(lock)) continue;
      for (const waiter of this.#options.replica.machine.waiters(lock)) {
        if (alreadyListed.has(waiter)) continue;
        // A command lists at most COMMAND_LIST_MAX waiters. The next entry that frees the lock lists the rest.
        if (silent.length >= COMMAND_LIST_MAX) return silent;
        if (this.isSilent(waiter, pauseAwareClock.now())) {
          silent.push({ lock, session: waiter.session, owner: waiter.owner });
          alreadyListed.add(waiter);
        } else if (waiter.mode === 'exclusive') break;
      }
      alreadyListed.add(lock);
    }
    return silent;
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
    // If the request is compatible with the current holders, only silent waiters can block it.
    if (
      isCompatibleWith(grants, requester)
        ? replica.version < 2 || !this.#waiterCounts.has(lock)
        : !isCompatibleWith(
            grants.filter((grant) => !isExpired(grant)),
            requester,
          )
    )
      return false;
    this.#triedLocks.add(lock);
    this.#scheduleExpiryCheck(now);
    return true;
  }

  #hasLiveWaiter(lock: string, now: number): boolean {
    for (const waiter of this.#options.replica.machine.waiters(lock))
      if (!this.isSilent(waiter, now)) return true;
    return false;
  }

  /**
   * Calls `check` at the given time, after the requests received by then. If the event loop was blocked, the call is
   * delayed by TIMER_LATE_GRACE_MS.
   */
  #at(at: number, check: () => void): Timer {
    const { pauseAwareClock } = this.#options;
    let timer = pauseAwareClock.after(Math.max(1, at - pauseAwareClock.now()), () => {
      const isLate = pauseAwareClock.now() - at > TIMER_LATE_MS;
      if (isLate) timer = pauseAwareClock.after(TIMER_LATE_GRACE_MS, () => pauseAwareClock.soon(check));
      else pauseAwareClock.soon(check);
    });
    return { cancel: () => timer.cancel() };
  }

  #scheduleExpiryCheck(at: number): void {
    if (!this.#serving || at >= this.#expiryCheckAt) return;
    this.#expiryTimer?.cancel();
    this.#expiryCheckAt = at;
    this.#expiryTimer = this.#at(at, () => this.#checkExpiry());
  }

  #scheduleSweep(): void {
    this.#sweepTimer = this.#at(this.#options.pauseAwareClock.now() + SESSION_SWEEP_MS, () =>
      this.#sweepSessions(),
    );
  }

  #checkExpiry(): void {
    this.#expiryCheckAt = Number.POSITIVE_INFINITY;
    if (!this.#serving) return;
    const machine = this.#options.replica.machine;
    const { pauseAwareClock, replica } = this.#options;
    const now = pauseAwareClock.now();
    let nextCheckAt = Number.POSITIVE_INFINITY;
    const expired: { lock: string; token: number }[] = [];
    const joinableLocks: string[] = [];
    const triedLocks = [...this.#triedLocks].filter((lock) => !this.#waiterCounts.has(lock));
    for (const lock of [...this.#waiterCounts.keys(), ...triedLocks]) {
      // Computed once for each lock, since thousands may share it and thousands may wait.
      let isWantedCached: boolean | null = null;
      const isWanted = (): boolean => {
        isWantedCached ??= this.#triedLocks.has(lock) || this.#hasLiveWaiter(lock, now);
        return isWantedCached;
      };
      const joinableAt = this.#joinableAt(lock, now);
      if (joinableAt > now) nextCheckAt = Math.min(nextCheckAt, joinableAt);
      else joinableLocks.push(lock);
      for (const grant of machine.grants(lock)) {
        const expiresAt = this.leases.get(grant.token)?.expiresAt ?? Number.POSITIVE_INFINITY;
        if (expiresAt > now) nextCheckAt = Math.min(nextCheckAt, expiresAt);
        else if (this.#pendingEndsByToken.has(grant.token))
          nextCheckAt = Math.min(nextCheckAt, now + RECHECK_MS);
        else if (isWanted() && expired.length < COMMAND_LIST_MAX) {
          expired.push({ lock, token: grant.token });
        } else nextCheckAt = Math.min(nextCheckAt, now + RECHECK_MS);
      }
    }
    this.#triedLocks.clear();
    nextCheckAt = Math.min(nextCheckAt, this.#collectEphemeralExpiries(now, expired));
    if (expired.length > 0) {
      const silent = this.silentWaiters(new Set(expired.map((grant) => grant.lock)));
      const index = this.#propose({ type: 'expire', term: replica.term, grants: expired, silent });
      if (index === null) nextCheckAt = Math.min(nextCheckAt, now + RECHECK_MS);
      else for (const { token } of expired) this.markEnding(token, Number.POSITIVE_INFINITY);
    }
    if (joinableLocks.length > 0) {
      nextCheckAt = Math.min(nextCheckAt, now + RECHECK_MS);
      if (machine.index >= this.#skipEntryIndex)
        this.#skipEntryIndex =
          this.#propose({ type: 'pass-over', silent: this.silentWaiters(joinableLocks) }) ?? 0;
    }
    if (nextCheckAt !== Number.POSITIVE_INFINITY) this.#scheduleExpiryCheck(nextCheckAt);
  }

  /**
   * Adds expired grants with ephemeral keys to `expired`: they are revoked even if the lock has no waiter. Returns the
   * time of the next check.
   */
  #collectEphemeralExpiries(now: number, expired: { lock: string; token: number }[]): number {
    const machine = this.#options.replica.machine;
    const expiredTokens = new Set(expired.map(({ token }) => token));
    let nextCheckAt = Number.POSITIVE_INFINITY;
    for (const token of machine.kv.ephemeralKeyTokens()) {
      const { expiresAt = now } = this.leases.get(token) ?? {};
      const grant = machine.grant(token);
      if (grant === null || expiredTokens.has(token)) continue;
      if (expiresAt > now) nextCheckAt = Math.min(nextCheckAt, expiresAt);
      else if (this.#pendingEndsByToken.has(token) || expired.length >= COMMAND_LIST_MAX)
        nextCheckAt = Math.min(nextCheckAt, now + RECHECK_MS);
      else expired.push({ lock: grant.lock, token });
    }
    return nextCheckAt;
  }

  #sweepSessions(): void {
    if (!this.#serving) return;
    const machine = this.#options.replica.machine;
    const { memory, pauseAwareClock } = this.#options;
    const now = pauseAwareClock.now();
    // Thousands of sessions that share a lock may expire at once. Listing all its waiters in each entry would take
    // gigabytes, so each waiter is listed only once.
    const alreadyListed = new Set<string | Waiter>();
    for (const session of machine.sessions()) {
      if (memory.isEnding(session) || !this.#isExpired(session, now)) continue;
      this.endSession(session, alreadyListed);
    }
    this.#scheduleSweep();
  }

  /**
   * Whether a session has expired. The session of a named lease expires with its lease or its wait. Other sessions last
   * until SESSION_TIMEOUT_MS, since the client may reconnect.
   */
  #isExpired(session: number, now: number): boolean {
    const { replica, memory } = this.#options;
    const isSilent = now - memory.lastContactAt(session) > SESSION_TIMEOUT_MS;
    if (!isSilent && !isLease(replica.machine.profileOf(session))) return false;
    if (this.leases.hasUnexpiredLease(session, now)) return false;
    if (isSilent) return true;
    if (isFinishedLease(replica.machine, session)) return true;
    const { grants = [], waiters = [] } = replica.machine.session(session) ?? {};
    if (grants.length > 0) return !grants.some(({ token }) => this.#pendingEndsByToken.has(token));
    return waiters.length > 0 && waiters.every((waiter) => this.isSilent(waiter, now));
  }

  /** Proposes ending a session, unless already proposed. Its grants can then no longer be renewed. */
  endSession(session: number, alreadyListed = new Set<string | Waiter>()): void {
    const machine = this.#options.replica.machine;
    const { memory } = this.#options;
    if (memory.isEnding(session)) return;
    const grants = [...machine.grantsOf(session)];
    const silent = this.silentWaiters(new Set(grants.map((grant) => grant.lock)), alreadyListed);
    if (this.#propose({ type: 'end-session', session, silent }) === null) return;
    critical(() => {
      memory.markEnding(session);
      for (const grant of grants) this.markEnding(grant.token, Number.POSITIVE_INFINITY);
    });
  }
}
