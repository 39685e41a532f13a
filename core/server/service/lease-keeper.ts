/**
 * Decides when an expired lease is taken away, when a session has ended, and which waiters are silent. It only proposes
 * entries: nothing changes until an entry is applied.
 *
 * The leader judges leases and sessions only after it has processed the requests that have arrived, even if its loop
 * was held up. A holder whose renewal lies in the socket's buffer has renewed in time.
 */

import { critical } from '../../base/assert.ts';
import { ChurnMap } from '../../base/churn.ts';
import { COMMAND_LIST_MAX, SESSION_TIMEOUT_MS, WAITER_SILENT_INTERVALS } from '../../base/limits.ts';
import type { Timer } from '../../base/ports.ts';
import type {
  Command,
  Effects,
  Grant,
  Holder,
  Sharing,
  SilentWaiter,
  Waiter,
} from '../../state-machine/commands.ts';
import { fitsWith } from '../../state-machine/lock-records.ts';
import { isLease } from '../../state-machine/sessions.ts';
import { BACK_WITHIN_MS, type Patience } from '../pause-aware-clock.ts';
import type { Replicated } from '../replica/offer.ts';
import { isSpentLease } from './lease-sessions.ts';
import { LeaseTable } from './leases.ts';
import type { SessionMemory } from './session-memory.ts';

/** How often the leader checks the sessions, and the contended locks that it could not pass on yet. */
const SESSION_SWEEP_MS = 1_000;
const RECHECK_MS = 100;
/**
 * If a timer fires this late, the loop was held up, and datagrams are still in the socket's buffer. The leader then
 * waits for LATE_GRACE_MS before it judges.
 */
const LATE_MS = 25;
const LATE_GRACE_MS = 50;

export interface LeaseKeeperOptions extends Pick<Replicated, 'machine' | 'version'> {
  readonly memory: SessionMemory;
  readonly patience: Patience;
  /** Appends a command of the leader's own. Returns its index, or null if it was refused. */
  readonly propose: (command: Command) => number | null;
  readonly term: () => number;
}

export class LeaseKeeper {
  readonly leases: LeaseTable;
  readonly #options: LeaseKeeperOptions;
  /** The number of waiters by lock, for locks that have any. */
  readonly #waiting = new ChurnMap<string, number>();
  /**
   * Locks whose leases seem to be over and that a client wants without waiting. They are judged as if they had a
   * waiter.
   */
  readonly #tried = new Set<string>();
  /**
   * Entries in the log that will end a grant when they are applied, by the grant's token. The value is the number of
   * releases. It is Infinity for an expiry, a forced release or the end of the session.
   */
  readonly #ending = new ChurnMap<number, number>();
  /**
   * The index of the last entry that passed over silent waiters. The next such entry waits until this one is applied.
   */
  #passedOverIndex = 0;
  #serving = false;
  #judgeTimer: Timer | null = null;
  #judgeAt = Number.POSITIVE_INFINITY;
  #sweepTimer: Timer | null = null;

  constructor(options: LeaseKeeperOptions) {
    this.#options = options;
    this.leases = new LeaseTable(options.machine);
  }

  get serving(): boolean {
    return this.#serving;
  }

  /** The first entry of the leader's own term is applied. From now on every lease runs its full ttl anew. */
  startServing(): void {
    const machine = this.#options.machine();
    const { patience, memory } = this.#options;
    const now = patience.now();
    this.leases.startAll(now);
    this.#ending.clear();
    this.#waiting.clear();
    this.#tried.clear();
    this.#passedOverIndex = 0;
    memory.restart(now);
    for (const [lock, length] of machine.queueLengths()) this.#waiting.set(lock, length);
    this.#serving = true;
    this.#judgeSoon(now + RECHECK_MS);
    this.#sweepSoon();
  }

  stopServing(): void {
    this.#serving = false;
    this.leases.clear();
    this.#judgeTimer?.cancel();
    this.#sweepTimer?.cancel();
    this.#judgeTimer = null;
    this.#sweepTimer = null;
    this.#judgeAt = Number.POSITIVE_INFINITY;
  }

  #countWaiter(lock: string, change: 1 | -1): void {
    const count = (this.#waiting.get(lock) ?? 0) + change;
    if (count === 0) this.#waiting.delete(lock);
    else this.#waiting.set(lock, count);
  }

  /** Notes what an applied command did to grants, queues and sessions. */
  applied(effects: Effects): void {
    if (!this.#serving) return;
    for (const waiter of effects.queued) this.#countWaiter(waiter.lock, 1);
    for (const waiter of effects.unqueued) this.#countWaiter(waiter.lock, -1);
    for (const { token } of effects.ended) {
      this.leases.end(token);
      this.#ending.delete(token);
    }
    for (const session of effects.endedSessions) this.#options.memory.end(session);
    for (const token of effects.bound)
      this.#judgeSoon(this.leases.get(token)?.expiresAt ?? this.#options.patience.now());
    if (effects.queued.length === 0 && effects.granted.length === 0) return;
    const { patience, memory } = this.#options;
    const now = patience.now();
    for (const grant of effects.granted) {
      this.leases.start(grant, now);
      // The entry that ends the session is in the log already, and will end this grant too.
      if (memory.isEnding(grant.session)) this.noteEnding(grant.token, Number.POSITIVE_INFINITY);
    }
    // Only these locks have changed. To check all contended locks after each grant would leave time for little else.
    const changed = new Set([...effects.queued, ...effects.granted].map(({ lock }) => lock));
    for (const lock of changed) if (this.#waiting.has(lock)) this.#judgeSoon(this.#firstOver(lock, now));
  }

  /**
   * When a lock is to be judged: when its first lease ends, or earlier if a reader can join. The holders that share a
   * lock may have leases of very different lengths.
   */
  #firstOver(lock: string, now: number): number {
    let first = this.#joinableAt(lock, now);
    for (const { token } of this.#options.machine().grants(lock))
      first = Math.min(first, this.leases.get(token)?.expiresAt ?? now);
    return Math.max(now, first);
  }

  /**
   * A release, a forced release or the end of the session went into the log. The leader must not confirm a renewal that
   * comes after it.
   */
  noteEnding(token: number, ends: number): void {
    this.#ending.set(token, (this.#ending.get(token) ?? 0) + ends);
  }

  /**
   * A release was applied, but its holder had entered the lock more than once and keeps it. So this release no longer
   * threatens the grant.
   */
  noteReleased(token: number): void {
    const left = (this.#ending.get(token) ?? 0) - 1;
    if (left > 0) this.#ending.set(token, left);
    else this.#ending.delete(token);
  }

  /**
   * How many entries in the log will end this grant when they are applied; Infinity if one of them ends it at any
   * depth.
   */
  endsInLog(token: number): number {
    return this.#ending.get(token) ?? 0;
  }

  /** Whether a grant's lease still runs, and no entry in the log will end the grant. */
  isUnthreatened(token: number): boolean {
    const now = this.#options.patience.now();
    return (this.leases.get(token)?.expiresAt ?? now) > now && !this.#ending.has(token);
  }

  isSilent(waiter: Waiter, now: number): boolean {
    return now > this.#silentAfter(waiter);
  }

  #silentAfter(waiter: Waiter): number {
    const { memory, patience } = this.#options;
    const heardAt = memory.waiterHeardAt(waiter.session, waiter.sequence);
    const listensSince = Math.max(memory.servingSince, patience.wentOnAt);
    return Math.max(heardAt + WAITER_SILENT_INTERVALS * waiter.resendMs, listensSince + BACK_WITHIN_MS);
  }

  /**
   * When another reader can join the holders that share a lock, if only silent waiters stand between them. No grant has
   * to end for that, so no other entry would pass over those waiters. Returns `now` or later, or Infinity if no reader
   * is to join.
   */
  #joinableAt(lock: string, now: number): number {
    const { machine, version } = this.#options;
    const [grant] = machine().grants(lock);
    if (grant?.mode !== 'shared' || version() < 2) return Number.POSITIVE_INFINITY;
    for (const waiter of machine().waiters(lock)) {
      if (this.isSilent(waiter, now)) continue;
      return machine().couldJoin(lock, waiter) ? now : this.#silentAfter(waiter) + 1;
    }
    return this.#tried.has(lock) && this.#waiting.has(lock) ? now : Number.POSITIVE_INFINITY;
  }

  /**
   * The silent waiters that an entry must name when it passes on these locks. They are at the head of each queue,
   * before the first live waiter that wants the lock exclusively: no waiter behind that one can get the lock.
   *
   * @param named - waiters that the entries right before this one name, and locks whose waiters are all named; this
   * call adds its own
   */
  silentWaiters(locks: Iterable<string>, named = new Set<string | Waiter>()): SilentWaiter[] {
    const { patience } = this.#options;
    const silent: SilentWaiter[] = [];
    for (const lock of locks) {
      if (named.has(lock)) continue;
      for (const waiter of this.#options.machine().waiters(lock)) {
        if (named.has(waiter)) continue;
        // One command names at most COMMAND_LIST_MAX waiters. The entry that passes the lock on next names the others.
        if (silent.length >= COMMAND_LIST_MAX) return silent;
        if (this.isSilent(waiter, patience.now())) {
          silent.push({ lock, session: waiter.session, owner: waiter.owner });
          named.add(waiter);
        } else if (waiter.mode === 'exclusive') break;
      }
      named.add(lock);
    }
    return silent;
  }

  /**
   * Whether a client that does not wait may get this lock in a moment: no live waiter wants it, and each lease in the
   * way is over. If so, the leader judges the lock soon. It does not do so at once, since renewals may have arrived
   * that it has not read yet.
   */
  mayPassOn({ lock, ...asker }: Holder & Sharing & { readonly lock: string }): boolean {
    const { machine, patience, version } = this.#options;
    const now = patience.now();
    const grants = [...machine().grants(lock)];
    const isAsker = ({ session, owner }: Grant): boolean =>
      session === asker.session && owner === asker.owner;
    if (grants.some(isAsker) || this.#someoneWaits(lock, now)) return false;
    const isOver = ({ token }: Grant): boolean =>
      (this.leases.get(token)?.expiresAt ?? Number.POSITIVE_INFINITY) <= now && !this.#ending.has(token);
    // If the present holders leave room, only silent waiters can be in the way.
    if (
      fitsWith(grants, asker)
        ? version() < 2 || !this.#waiting.has(lock)
        : !fitsWith(
            grants.filter((grant) => !isOver(grant)),
            asker,
          )
    )
      return false;
    this.#tried.add(lock);
    this.#judgeSoon(now);
    return true;
  }

  #someoneWaits(lock: string, now: number): boolean {
    for (const waiter of this.#options.machine().waiters(lock)) if (!this.isSilent(waiter, now)) return true;
    return false;
  }

  /**
   * Calls `judge` at the given time, after the requests that have arrived by then. If the loop was held up, the call
   * comes LATE_GRACE_MS later.
   */
  #at(at: number, judge: () => void): Timer {
    const { patience } = this.#options;
    let timer = patience.after(Math.max(1, at - patience.now()), () => {
      const isLate = patience.now() - at > LATE_MS;
      if (isLate) timer = patience.after(LATE_GRACE_MS, () => patience.soon(judge));
      else patience.soon(judge);
    });
    return { cancel: () => timer.cancel() };
  }

  #judgeSoon(at: number): void {
    if (!this.#serving || at >= this.#judgeAt) return;
    this.#judgeTimer?.cancel();
    this.#judgeAt = at;
    this.#judgeTimer = this.#at(at, () => this.#judge());
  }

  #sweepSoon(): void {
    this.#sweepTimer = this.#at(this.#options.patience.now() + SESSION_SWEEP_MS, () => this.#sweepSessions());
  }

  #judge(): void {
    this.#judgeAt = Number.POSITIVE_INFINITY;
    if (!this.#serving) return;
    const machine = this.#options.machine();
    const { patience, propose, term } = this.#options;
    const now = patience.now();
    let next = Number.POSITIVE_INFINITY;
    const expired: { lock: string; token: number }[] = [];
    const joinable: string[] = [];
    const tried = [...this.#tried].filter((lock) => !this.#waiting.has(lock));
    for (const lock of [...this.#waiting.keys(), ...tried]) {
      // Computed once for each lock, since thousands may share it and thousands may wait.
      let wanted: boolean | null = null;
      const isWanted = (): boolean => {
        wanted ??= this.#tried.has(lock) || this.#someoneWaits(lock, now);
        return wanted;
      };
      const joinableAt = this.#joinableAt(lock, now);
      if (joinableAt > now) next = Math.min(next, joinableAt);
      else joinable.push(lock);
      for (const grant of machine.grants(lock)) {
        const expiresAt = this.leases.get(grant.token)?.expiresAt ?? Number.POSITIVE_INFINITY;
        if (expiresAt > now) next = Math.min(next, expiresAt);
        else if (this.#ending.has(grant.token)) next = Math.min(next, now + RECHECK_MS);
        else if (isWanted() && expired.length < COMMAND_LIST_MAX) {
          expired.push({ lock, token: grant.token });
        } else next = Math.min(next, now + RECHECK_MS);
      }
    }
    this.#tried.clear();
    next = Math.min(next, this.#judgeBound(now, expired));
    if (expired.length > 0) {
      const silent = this.silentWaiters(new Set(expired.map((one) => one.lock)));
      const index = propose({ type: 'expire', term: term(), grants: expired, silent });
      if (index === null) next = Math.min(next, now + RECHECK_MS);
      else for (const { token } of expired) this.noteEnding(token, Number.POSITIVE_INFINITY);
    }
    if (joinable.length > 0) {
      next = Math.min(next, now + RECHECK_MS);
      if (machine.index >= this.#passedOverIndex)
        this.#passedOverIndex = propose({ type: 'pass-over', silent: this.silentWaiters(joinable) }) ?? 0;
    }
    if (next !== Number.POSITIVE_INFINITY) this.#judgeSoon(next);
  }

  /**
   * Keys that are bound to a grant end with its lease, even if no client waits for the lock. Adds such grants to
   * `expired`. Returns when the next lease is to be judged.
   */
  #judgeBound(now: number, expired: { lock: string; token: number }[]): number {
    const machine = this.#options.machine();
    const known = new Set(expired.map(({ token }) => token));
    let next = Number.POSITIVE_INFINITY;
    for (const token of machine.kv.boundTokens()) {
      const { expiresAt = now } = this.leases.get(token) ?? {};
      const grant = machine.grant(token);
      if (grant === null || known.has(token)) continue;
      if (expiresAt > now) next = Math.min(next, expiresAt);
      else if (this.#ending.has(token) || expired.length >= COMMAND_LIST_MAX)
        next = Math.min(next, now + RECHECK_MS);
      else expired.push({ lock: grant.lock, token });
    }
    return next;
  }

  #sweepSessions(): void {
    if (!this.#serving) return;
    const machine = this.#options.machine();
    const { memory, patience } = this.#options;
    const now = patience.now();
    // Thousands of sessions that shared a lock may end at once. If each entry named all waiters of that lock, the
    // entries would be gigabytes. So each waiter is named only once.
    const named = new Set<string | Waiter>();
    for (const session of machine.sessions()) {
      if (memory.isEnding(session) || !this.#isOver(session, now)) continue;
      this.endSession(session, named);
    }
    this.#sweepSoon();
  }

  /**
   * Whether a session may end. One that stands for a lease by name ends with that lease, or with its wait. Any other
   * lives on for a while, since its client may come back.
   */
  #isOver(session: number, now: number): boolean {
    const { machine, memory } = this.#options;
    const isSilent = now - memory.heardAt(session) > SESSION_TIMEOUT_MS;
    if (!isSilent && !isLease(machine().profileOf(session))) return false;
    if (this.leases.runsFor(session, now)) return false;
    if (isSilent) return true;
    if (isSpentLease(machine(), session)) return true;
    const { grants = [], waiters = [] } = machine().session(session) ?? {};
    if (grants.length > 0) return !grants.some(({ token }) => this.#ending.has(token));
    return waiters.length > 0 && waiters.every((waiter) => this.isSilent(waiter, now));
  }

  /** Proposes the end of a session, unless that is in the log. From then on its grants cannot be renewed. */
  endSession(session: number, named = new Set<string | Waiter>()): void {
    const machine = this.#options.machine();
    const { memory, propose } = this.#options;
    if (memory.isEnding(session)) return;
    const grants = [...machine.grantsOf(session)];
    const silent = this.silentWaiters(new Set(grants.map((grant) => grant.lock)), named);
    if (propose({ type: 'end-session', session, silent }) === null) return;
    critical(() => {
      memory.markEnding(session);
      for (const grant of grants) this.noteEnding(grant.token, Number.POSITIVE_INFINITY);
    });
  }
}
