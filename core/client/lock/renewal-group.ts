/**
 * Renews all locks of one session with one request and one timer, however many there are.
 *
 * The leader keeps a group of the session's leases in memory. Each round adds the new locks to it, removes the ended
 * ones, and renews the whole group. The response identifies the group. If it is not the group that the members joined,
 * because the leader has changed or revoked a member, they are not confirmed, and join again at once.
 *
 * Whatever is unusual goes to the lock, which then renews itself (lock.ts): a rejected token, a failed round, or a passed
 * deadline. So does a session's only lock. A lock returns here after its next renewal.
 *
 * Invariants:
 *
 * - A lock is in one of `#waiting`, `#round.joining` and `#members`, or it renews itself.
 * - A token is removed from the leader's group only after its handle has ended, so a delayed request does no harm.
 */

import { ChurnSet } from '../../base/churn.ts';
import { CLOCK_DRIFT_MAX, RENEW_FRACTION, RENEWAL_TOKENS_MAX } from '../../base/limits.ts';
import type { Clock, Timer } from '../../base/ports.ts';
import { hasSleptSince, SUSPEND_POLL_MS } from '../../base/suspend-aware-timers.ts';
import type { Exchange, Outcome } from '../request/exchange.ts';
import type { Session } from '../session/session.ts';
import type { RenewalPhase } from './renewal-phase.ts';

/** When the client sent the last confirmed renewal of a group. All members share this object. */
export interface GroupConfirmation {
  confirmedAt: number;
}

export interface Renewable {
  readonly token: number;
  readonly ttlMs: number;
  readonly deadline: number;
  /** When the next renewal is due. */
  readonly renewAt: number;
  /** Extends the deadline without calling the listeners. */
  extend(sentAt: number): void;
  /** From now on, the deadline follows this group; null if the lock leaves its group. */
  follow(group: GroupConfirmation | null): void;
  notifyRenewed(): void;
  /** The lock takes over its renewal and its deadline. With `isUrgent`, it renews before the renewal is due. */
  renewAlone(isUrgent: boolean): void;
}

/** The requests of one renewal. They are sent in parallel, and each is small enough to be retransmitted quickly. */
interface Round {
  readonly startedAt: number;
  readonly joining: Set<Renewable>;
  readonly removed: readonly number[];
  readonly exchanges: readonly Exchange[];
  readonly deadlineTimer: Timer;
}

interface RoundResult {
  /** The send time of the earliest confirmed attempt. */
  readonly sentAt: number;
  /** Identifies the leader's group; null if the responses came from different groups. */
  readonly id: string | null;
  readonly rejected: ReadonlySet<number>;
}

export class RenewalGroup {
  readonly #session: Session;
  readonly #clock: Clock;
  readonly #phase: RenewalPhase;
  /** The locks that join in the next round, and a time before which none of them is due. */
  readonly #waiting = new ChurnSet<Renewable>();
  #waitingDueAt = Number.POSITIVE_INFINITY;
  readonly #members = new ChurnSet<Renewable>();
  readonly #memberCountByTtl = new Map<number, number>();
  #id: string | null = null;
  readonly #confirmation: GroupConfirmation = { confirmedAt: Number.NEGATIVE_INFINITY };
  /** How much earlier than a whole interval the members' next renewal is due. */
  #advanceMs = 0;
  /** The locks with renewal listeners. */
  readonly #observed = new ChurnSet<Renewable>();
  /** The tokens that the leader's group may contain: those of live handles, and those to remove. */
  readonly #sentTokens = new ChurnSet<number>();
  readonly #endedTokens = new ChurnSet<number>();
  #round: Round | null = null;
  #timer: Timer | null = null;
  #timerAt = Number.POSITIVE_INFINITY;
  /** The value of `clock.sleptMs` at the last check. After a machine suspend, all leases may have expired. */
  #sleptMs = 0;
  #hasSlept = false;

  constructor(session: Session, clock: Clock, phase: RenewalPhase) {
    this.#session = session;
    this.#clock = clock;
    this.#phase = phase;
  }

  /** Takes over a lock's renewal and deadline. */
  add(lock: Renewable): void {
    if (this.#isEmpty) {
      this.#sleptMs = this.#clock.sleptMs?.() ?? 0;
      this.#hasSlept = false;
    }
    this.#wait(lock);
    this.#scheduleAt(this.#waitingDueAt);
  }

  /** Calls the lock's `notifyRenewed` after each renewal of the group, while it is a member. */
  observe(lock: Renewable): void {
    this.#observed.add(lock);
  }

  /** Call this when a handle has ended. */
  remove(lock: Renewable): void {
    this.#observed.delete(lock);
    if (this.#sentTokens.delete(lock.token)) this.#endedTokens.add(lock.token);
    if (!this.#waiting.delete(lock) && this.#round?.joining.delete(lock) !== true) this.#leave(lock);
    if (this.#isEmpty) this.#endRound();
  }

  /** Call this when the session has ended or the client closes, after all handles have ended. */
  close(): void {
    this.#timer?.cancel();
  }

  get #isEmpty(): boolean {
    return this.#waiting.size + this.#members.size + (this.#round?.joining.size ?? 0) === 0;
  }

  #wait(lock: Renewable): void {
    if (this.#waiting.size === 0) this.#waitingDueAt = Number.POSITIVE_INFINITY;
    this.#waiting.add(lock);
    this.#waitingDueAt = Math.min(this.#waitingDueAt, lock.renewAt);
  }

  #takeWaiting(): Renewable[] {
    const locks = [...this.#waiting];
    this.#waiting.clear();
    this.#waitingDueAt = Number.POSITIVE_INFINITY;
    return locks;
  }

  #join(lock: Renewable): void {
    this.#members.add(lock);
    this.#memberCountByTtl.set(lock.ttlMs, (this.#memberCountByTtl.get(lock.ttlMs) ?? 0) + 1);
    lock.follow(this.#confirmation);
  }

  #leave(lock: Renewable): void {
    if (!this.#members.delete(lock)) return;
    const count = (this.#memberCountByTtl.get(lock.ttlMs) ?? 0) - 1;
    if (count === 0) this.#memberCountByTtl.delete(lock.ttlMs);
    else this.#memberCountByTtl.set(lock.ttlMs, count);
    lock.follow(null);
  }

  #takeMembers(): Renewable[] {
    const locks = [...this.#members];
    for (const lock of locks) this.#leave(lock);
    return locks;
  }

  /** When this fraction of the shortest TTL among the members has passed; Infinity without members. */
  #membersAt(fraction: number): number {
    let at = Number.POSITIVE_INFINITY;
    for (const ttlMs of this.#memberCountByTtl.keys())
      at = Math.min(at, this.#confirmation.confirmedAt + ttlMs * fraction);
    return at;
  }

  // --- scheduling ----------------------------------------------------------------------------------------------------

  get #dueAt(): number {
    if (this.#round !== null) return this.#waitingDueAt;
    if (this.#hasSlept) return Number.NEGATIVE_INFINITY;
    return Math.min(this.#waitingDueAt, this.#membersAt(RENEW_FRACTION) - this.#advanceMs);
  }

  /** A release leaves the timer running, so that a short-lived lock costs no timer. */
  #scheduleAt(dueAt: number): void {
    if (dueAt >= this.#timerAt) return;
    const now = this.#clock.now();
    const delayMs = Math.max(0, Math.min(dueAt - now, SUSPEND_POLL_MS));
    this.#timer?.cancel();
    this.#timerAt = now + delayMs;
    this.#timer = this.#clock.after(delayMs, () => this.#onTimer(dueAt - now <= delayMs ? dueAt : now));
  }

  /** `reachedAt` is known to have passed. A drifting clock may round to slightly less. */
  #onTimer(reachedAt: number): void {
    this.#timer = null;
    this.#timerAt = Number.POSITIVE_INFINITY;
    this.#hasSlept ||= hasSleptSince(this.#clock, this.#sleptMs);
    this.#sleptMs = this.#clock.sleptMs?.() ?? 0;
    this.#renewIfDue(Math.max(reachedAt, this.#clock.now()));
  }

  #renewIfDue(now: number): void {
    // The lock that was due first may have been released.
    if (this.#waitingDueAt <= now) for (const lock of this.#takeWaiting()) this.#wait(lock);
    if (!this.#isEmpty && this.#dueAt <= now) this.#renew();
    if (!this.#isEmpty) this.#scheduleAt(Math.min(this.#dueAt, now + SUSPEND_POLL_MS));
  }

  #renew(): void {
    const isOnlyLock = this.#members.size === 0 && this.#waiting.size === 1;
    if (this.#round === null && !isOnlyLock) return this.#startRound();
    for (const lock of this.#takeWaiting()) lock.renewAlone(isOnlyLock || this.#hasSlept);
  }

  // --- rounds --------------------------------------------------------------------------------------------------------

  #startRound(): void {
    const clock = this.#clock;
    let deadline = this.#membersAt(1 - CLOCK_DRIFT_MAX);
    for (const lock of this.#waiting) deadline = Math.min(deadline, lock.deadline);
    const startedAt = clock.now();
    const remainingMs = deadline - startedAt;
    if (remainingMs <= 0 || this.#session.ended) return this.#dissolve();
    const joining = this.#takeWaiting();
    const added = joining.map(({ token }) => token);
    for (const token of added) this.#sentTokens.add(token);
    const removed = [...this.#endedTokens];
    const exchanges: Exchange[] = [];
    for (let at = 0; at < Math.max(1, added.length, removed.length); at += RENEWAL_TOKENS_MAX) {
      const add = added.slice(at, at + RENEWAL_TOKENS_MAX);
      const remove = removed.slice(at, at + RENEWAL_TOKENS_MAX);
      exchanges.push(this.#session.send({ type: 'renew-group', add, remove }, remainingMs));
    }
    // If this process was paused, the responses may already be in the socket buffer. Process them first.
    const onDeadline = (): void => clock.soon(() => this.#round === round && this.#dissolve());
    const deadlineTimer = clock.after(remainingMs, onDeadline);
    const round: Round = { startedAt, joining: new Set(joining), removed, exchanges, deadlineTimer };
    this.#round = round;
    this.#hasSlept = false;
    void Promise.all(exchanges.map(({ outcome }) => outcome)).then((outcomes) => {
      if (this.#round === round) this.#onOutcomes(round, outcomes);
    });
  }

  #endRound(): void {
    const round = this.#round;
    if (round === null) return;
    this.#round = null;
    round.deadlineTimer.cancel();
    for (const exchange of round.exchanges) exchange.withdraw();
  }

  /** Hands every lock its own renewal and deadline. */
  #dissolve(): void {
    const locks = [...this.#takeMembers(), ...(this.#round?.joining ?? []), ...this.#takeWaiting()];
    const isUrgent = this.#round !== null || this.#hasSlept;
    this.#endRound();
    for (const lock of locks) lock.renewAlone(isUrgent);
  }

  #onOutcomes(round: Round, outcomes: readonly Outcome[]): void {
    const result = combine(round.exchanges, outcomes);
    if (result === null) return this.#dissolve();
    const { sentAt, id, rejected } = result;
    this.#endRound();
    for (const token of round.removed) this.#endedTokens.delete(token);
    if (id === null || id !== this.#id) for (const lock of this.#takeMembers()) this.#wait(lock);
    this.#id = id;
    this.#confirmation.confirmedAt = sentAt;
    const observed = [...this.#observed].filter((lock) => this.#members.has(lock));
    const joined = [...round.joining].filter(({ token }) => !rejected.has(token));
    for (const lock of joined) {
      lock.extend(sentAt);
      if (id === null) this.#wait(lock);
      else this.#join(lock);
    }
    if (this.#members.size > 0) {
      const ttlMs = [...this.#memberCountByTtl.keys()].reduce((a, b) => Math.min(a, b));
      this.#advanceMs = this.#phase.advanceAfter({ startedAt: round.startedAt, sentAt, ttlMs });
    }
    // These may run the caller's code, which may release locks. So they come last.
    for (const lock of round.joining) if (rejected.has(lock.token)) lock.renewAlone(true);
    for (const lock of [...observed, ...joined]) lock.notifyRenewed();
    this.#renewIfDue(this.#clock.now());
  }
}

/** Returns null unless every request of a round was confirmed. */
function combine(exchanges: readonly Exchange[], outcomes: readonly Outcome[]): RoundResult | null {
  const ids = new Set<string>();
  const rejected = new Set<number>();
  let sentAt = Number.POSITIVE_INFINITY;
  for (const [index, outcome] of outcomes.entries()) {
    if (outcome.type !== 'response' || outcome.body.type !== 'group-renewed') return null;
    const attemptSentAt = exchanges[index]?.sentAt(outcome.body.confirmedAttempt) ?? null;
    if (attemptSentAt === null) return null;
    sentAt = Math.min(sentAt, attemptSentAt);
    ids.add(`${outcome.body.term} ${outcome.body.group}`);
    for (const token of outcome.body.rejected) rejected.add(token);
  }
  const [id = null] = ids;
  return { sentAt, id: ids.size === 1 ? id : null, rejected };
}
