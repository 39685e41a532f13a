/**
 * A held lock: its deadline, its renewals and its end.
 *
 * The client may send a request several times; each transmission is an attempt with its own number. A grant or renewal
 * names the attempt that the leader confirms. The lease began after the client had sent that attempt, so the client
 * counts its deadline from the time of sending.
 *
 * Invariants:
 *
 * - `held` is true only before the deadline.
 * - The deadline is never later than the end of the lease at the leader, as long as the clocks' drift stays within
 *   CLOCK_DRIFT_MAX. So no other client can have the lock before the deadline.
 * - A handle that is lost or released never holds again.
 * - The signal is aborted at most once, and at the deadline at the latest, if the process runs then.
 *
 * A process that was stopped learns of its loss when it runs again. If the whole machine slept, the process learns of
 * it about a second after waking, provided that it reaches the leader. Until then only the fencing token protects the
 * data.
 */

import { assert } from '../../base/assert.ts';
import { CODES } from '../../base/codes.ts';
import {
  LockLostError,
  UnknownOutcomeError,
  UnreachableError,
  UsageError,
  watchSuppressedErrors,
} from '../../base/errors.ts';
import { CLOCK_DRIFT_MAX, NO_LEADER_PAUSE_MS, RENEW_FRACTION } from '../../base/limits.ts';
import type { Timer } from '../../base/ports.ts';
import type { Answer, LockMode } from '../../state-machine/commands.ts';
import { checkFunction, checkMode } from '../arguments.ts';
import { callBack, telling } from '../callbacks.ts';
import { CHECK_OPTIONS } from '../option-names.ts';
import type { Channel } from '../request/channel.ts';
import type { Exchange } from '../request/exchange.ts';
import { afterDoubt } from '../request/indefinite-errors.ts';
import { type About, refusal } from '../request/outcome.ts';
import type { Session } from '../session/session.ts';
import { type PerformOptions, RELEASED_EARLY, type Sessions } from '../session/sessions.ts';
import type { LockHandle, ReenterOptions, ReleaseOptions } from './lock-handle.ts';
import { afterOrAwake, hasSleptSince } from './suspend-aware-timers.ts';

export type { LockHandle };

export interface HeldLockOptions {
  readonly name: string;
  readonly owner: number;
  readonly token: number;
  readonly mode: LockMode;
  readonly ttlMs: number;
  readonly autoRenew: boolean;
  readonly session: Session;
  readonly sessions: Sessions;
  readonly channel: Channel;
  /** Called when the handle no longer holds the lock. */
  readonly onEnd: (handle: HeldLock) => void;
}

type State = 'confirming' | 'held' | 'releasing' | 'released' | 'lost';

export class HeldLock implements LockHandle {
  readonly name: string;
  readonly token: number;
  readonly mode: LockMode;
  readonly ttlMs: number;
  readonly session: Session;
  readonly #options: HeldLockOptions;
  /** Created when the caller first reads `signal`. */
  #controller: AbortController | null = null;
  /** Created with the first listener. */
  #listeners: Set<(deadline: number) => void> | null = null;
  /**
   * Appends under this lock, and releases that are not the last, that still wait for their answers. Created with the
   * first.
   */
  #appends: Set<Promise<unknown>> | null = null;
  #state: State = 'confirming';
  #depth = 1;
  /** When the client sent the last confirmed attempt; null if none is confirmed yet. */
  #confirmedAt: number | null = null;
  #renewing: Exchange | null = null;
  #renewTimer: Timer | null = null;
  #deathTimer: Timer | null = null;
  #loss: LockLostError | null = null;
  /** A failed call has told the caller of the loss, so disposal need not throw it again. */
  #lossTold = false;
  #leaving: Promise<void> | null = null;
  /** True if the last release was sent, but is not known to be on the servers' disks. */
  #mayBeUnwritten = false;
  #isLeft = false;
  #isReentered = false;
  /** What the clock said of its machine's sleep when the lock was granted. */
  readonly #sleptMs: number;

  constructor(options: HeldLockOptions) {
    this.name = options.name;
    this.token = options.token;
    this.mode = options.mode;
    this.ttlMs = options.ttlMs;
    this.session = options.session;
    this.#options = options;
    this.#sleptMs = options.channel.clock.sleptMs?.() ?? 0;
  }

  get signal(): AbortSignal {
    this.#controller ??= telling(() => this.lose('thrown', { isThrown: true }));
    if (this.#loss !== null) this.#controller.abort(this.#loss);
    return this.#controller.signal;
  }

  get deadline(): number {
    return this.#confirmedAt === null ? 0 : this.#confirmedAt + this.ttlMs * (1 - CLOCK_DRIFT_MAX);
  }

  get remainingMs(): number {
    return this.held ? this.deadline - this.#options.channel.clock.now() : 0;
  }

  /** True if the caller has the handle, and it is neither lost nor released. */
  get #active(): boolean {
    return this.#state === 'held' || this.#state === 'releasing';
  }

  /** Reads the state anew. It may have changed since the last comparison, which the compiler does not expect. */
  #is(state: State): boolean {
    return this.#state === state;
  }

  get held(): boolean {
    const mayHold = this.#state === 'held' || this.#state === 'confirming';
    return mayHold && this.#options.channel.clock.now() < this.deadline;
  }

  get depth(): number {
    return this.held ? this.#depth : 0;
  }

  onRenewed(listener: (deadline: number) => void): () => void {
    checkFunction(listener, 'the listener', `Cannot tell of renewals of lock "${this.name}"`);
    this.#listeners ??= new Set();
    this.#listeners.add(listener);
    return () => this.#listeners?.delete(listener);
  }

  /**
   * The leader has confirmed the attempt sent at `sentAt`. The lease began after that time, so the deadline moves on.
   */
  confirm(sentAt: number | null): void {
    if (sentAt === null || sentAt <= (this.#confirmedAt ?? Number.NEGATIVE_INFINITY)) return;
    this.#confirmedAt = sentAt;
    if (!this.#active) return;
    if (this.#deathTimer !== null) this.#watchDeadline();
    for (const listener of [...(this.#listeners ?? [])]) void callBack(() => listener(this.deadline));
  }

  /** True if enough of the lease is left for a renewal, so that the caller can get the handle. */
  get fresh(): boolean {
    return this.held && this.remainingMs > this.ttlMs * RENEW_FRACTION;
  }

  /** The caller gets the handle. From now on the client renews the lock, and the handle is lost at its deadline. */
  activate(): void {
    assert(this.#state === 'confirming' && this.held, 'a lock is given out without a deadline');
    this.#state = 'held';
    // The first renewal is due long before the deadline, and starts the timer for the deadline. Most locks are released
    // earlier and never need that timer.
    if (this.#options.autoRenew) this.#planRenewal();
    else this.#watchDeadline();
  }

  /**
   * Throws LockLostError if the lock was lost or its deadline has passed, and UsageError if its release has begun.
   *
   * `isBegun`: the caller began its operation before the release. The release waits for it, so only a loss stops it.
   */
  assertHeld(action: string, isBegun = false): void {
    if (this.#active && this.#options.channel.clock.now() >= this.deadline) this.#die();
    if (this.#state === 'held' || (isBegun && !this.#is('lost'))) return;
    if (this.#state === 'lost') {
      this.#lossTold = true;
      throw new LockLostError(`${action}: ${this.#loss?.message}`);
    }
    throw new UsageError(
      `${action}: lock "${this.name}" (token ${this.token}) ${this.#state === 'releasing' ? 'is being' : 'was'} released`,
    );
  }

  /** Remembers an append, or a release that is not the last, until it is answered. The last release waits for it. */
  track<T>(append: Promise<T>): Promise<T> {
    const settled = append.catch(() => {});
    this.#appends ??= new Set();
    this.#appends.add(settled);
    void settled.then(() => this.#appends?.delete(settled));
    return append;
  }

  // --- renewing ------------------------------------------------------------------------------------------------------

  /** Renews the lease once. The client sends the request as often as necessary within `timeoutMs`. */
  async renew(timeoutMs: number): Promise<'confirmed' | 'refused' | 'unanswered'> {
    const { owner } = this.#options;
    if (this.session.ended) return 'refused';
    const body = { type: 'renew', lock: this.name, owner, token: this.token } as const;
    const exchange = this.session.ask(body, timeoutMs);
    this.#renewing = exchange;
    const outcome = await exchange.outcome;
    if (this.#renewing === exchange) this.#renewing = null;
    if (outcome.type === 'refused') return outcome.code === CODES.unavailable ? 'unanswered' : 'refused';
    if (outcome.type !== 'response' || outcome.body.type !== 'renewed') return 'unanswered';
    const sentAt = exchange.sentAt(outcome.body.confirmedAttempt);
    this.confirm(sentAt);
    // A leader that names no attempt has answered, but confirms no deadline. The client must ask again.
    return sentAt === null ? 'unanswered' : 'confirmed';
  }

  #planRenewal(pauseMs = 0): void {
    const { clock } = this.#options.channel;
    const dueAt = (this.#confirmedAt ?? 0) + this.ttlMs * RENEW_FRACTION;
    this.#renewTimer?.cancel();
    // If this machine slept, the lease may be over, so the client asks the leader at once.
    const waitMs = Math.max(pauseMs, dueAt - clock.now());
    this.#renewTimer = afterOrAwake(clock, waitMs, () => void this.#renewDue());
  }

  async #renewDue(): Promise<void> {
    if (!this.#active) return;
    if (this.#deathTimer === null) this.#watchDeadline();
    const leftMs = this.deadline - this.#options.channel.clock.now();
    if (leftMs <= 0) return;
    const result = await this.renew(leftMs);
    if (!this.#active) return;
    if (result === 'refused') {
      this.lose(
        `lock "${this.name}" (token ${this.token}) is lost: a renewal was refused, since its lease had ended or the lock was released by force`,
      );
    } else this.#planRenewal(result === 'confirmed' ? 0 : NO_LEADER_PAUSE_MS);
  }

  // --- losing --------------------------------------------------------------------------------------------------------

  #watchDeadline(): void {
    const { clock } = this.#options.channel;
    this.#deathTimer?.cancel();
    // If this process stood still, the answer to a renewal may have arrived and wait to be read. So let it be read
    // first.
    const isOver = (): void => clock.soon(() => clock.now() >= this.deadline && this.#die());
    this.#deathTimer = clock.after(Math.max(0, this.deadline - clock.now()), isOver);
  }

  /**
   * After its deadline a handle never holds again, even if no other client wants the lock. The client gives the lock
   * back at once, so that a waiting client need not wait for the end of the lease.
   */
  #die(): void {
    if (!this.#active) return;
    const message = `lock "${this.name}" (token ${this.token}) is lost: no renewal was confirmed within its ${this.ttlMs} ms`;
    this.lose(message, { stillOurs: true });
  }

  /**
   * Records that the lock is lost. A renewal, an append, the session or the deadline calls this when it finds out.
   *
   * `stillOurs`: the servers may still take this client for the holder, so it releases the lock. `isThrown`: a call
   * that fails tells the caller of the loss.
   */
  lose(message: string, how: { readonly stillOurs?: boolean; readonly isThrown?: boolean } = {}): void {
    if (how.isThrown === true) this.#lossTold = true;
    if (this.#state === 'released' || this.#state === 'lost') return;
    this.#loss = new LockLostError(message);
    const wasGivenOut = this.#active;
    this.#end('lost');
    if (how.stillOurs === true) void this.#giveBack();
    else this.#letGo();
    if (!wasGivenOut) return;
    this.#options.channel.logger.log('warn', message, { lock: this.name, token: this.token });
    this.#controller?.abort(this.#loss);
  }

  /**
   * The client closes, which releases the lock. This is no loss, but the signal still tells its listeners that the lock
   * is over.
   */
  retire(): void {
    if (this.#state === 'released' || this.#state === 'lost') return;
    this.#end('released');
    const how = 'was released: its client was closed';
    this.#loss = new LockLostError(`lock "${this.name}" (token ${this.token}) ${how}`);
    this.#controller?.abort(this.#loss);
  }

  /** Releases a grant that came too late or is no longer wanted. The caller does not wait for that. */
  discard(): void {
    // The session ended in the meantime, and the grant with it.
    if (this.#state === 'lost') return;
    assert(this.#state === 'confirming', () => `lock "${this.name}" is discarded while it is ${this.#state}`);
    this.#end('released');
    void this.#giveBack();
  }

  #end(state: 'released' | 'lost'): void {
    this.#state = state;
    this.#renewTimer?.cancel();
    this.#deathTimer?.cancel();
    this.#renewing?.withdraw();
    this.#listeners = null;
    this.#options.onEnd(this);
  }

  // --- leaving -------------------------------------------------------------------------------------------------------

  get #about(): About {
    return { action: `Cannot release lock "${this.name}"`, lock: this.name, token: this.token };
  }

  /** Sends one release. */
  #sendRelease(token = this.token, how: Pick<PerformOptions, 'onLate' | 'mayBeEarly'> = {}): Promise<Answer> {
    const { owner, sessions } = this.#options;
    const operation = { type: 'release', lock: this.name, owner, token } as const;
    const options = { session: this.session, need: 'ending', ...how } as const;
    return sessions.perform(this.#about, operation, options);
  }

  #letGo(): void {
    this.#isLeft = true;
    this.session.leave(this.#options.owner);
  }

  /**
   * Releases the lock until the server counts no more entries. An entry whose answer never reached this client counts
   * at the server, too.
   *
   * A release without an answer is repeated until a server answers. Otherwise the other clients would have to wait for
   * the end of the lease, which may last an hour.
   */
  async #sendLast(mayBeEarly = false): Promise<Answer> {
    const onLate = (answer: Answer | null): void => {
      if (answer?.code === CODES.done && answer.value > 0) void this.#giveBack();
      else this.#letGo();
    };
    const first = await this.#sendRelease(this.token, { onLate, mayBeEarly });
    try {
      for (let last = first; last.code === CODES.done && last.value > 0; )
        last = await this.#sendRelease(this.token, { onLate });
    } catch (error) {
      // The client was closed in the meantime, and the end of its session releases everything.
      if (!(error instanceof UsageError)) throw error;
    }
    return first;
  }

  async #giveBack(): Promise<void> {
    await Promise.all(this.#appends ?? []);
    await this.#sendLast().then(
      () => this.#letGo(),
      (error: unknown) => {
        const isUnderWay = error instanceof UnknownOutcomeError || error instanceof UnreachableError;
        if (!isUnderWay) this.#letGo();
      },
    );
  }

  async reenter(options: ReenterOptions = {}): Promise<LockHandle> {
    const action = `Cannot enter lock "${this.name}" again`;
    CHECK_OPTIONS.reenter(options, action);
    this.assertHeld(action);
    const { owner, sessions } = this.#options;
    const { shared = this.mode === 'shared', mode = shared ? 'shared' : 'exclusive' } = options;
    checkMode(mode, action);
    const about = { action, lock: this.name, token: this.token };
    const { ttlMs, name: lock } = this;
    const resendMs = Math.round(ttlMs * RENEW_FRACTION);
    const operation = { type: 'acquire', lock, owner, mode, ttlMs, resendMs, wait: false } as const;
    const onLate = (late: Answer | null): void => this.#entered(late);
    this.#isReentered = true;
    const entering = { session: this.session, need: 're-enter', onLate } as const;
    const answer = await sessions.perform(about, operation, entering);
    this.#entered(answer);
    if (answer.code !== CODES.done) {
      throw refusal({ ...about, currentToken: answer.value }, answer.code, answer.reason);
    }
    if (answer.value !== this.token) {
      this.lose(`lock "${lock}" (token ${this.token}) is lost: it has passed to token ${answer.value}`);
    } else if (this.#state === 'held') this.#depth++;
    // Otherwise a release is under way. It releases as often as the server says that the lock was entered.
    this.assertHeld(action);
    return this;
  }

  /**
   * If the lock was free when the re-entry arrived, the server granted it anew, under another token. The caller does
   * not mean that grant and would never release it, so the client does.
   */
  #entered(entry: Answer | null): void {
    if (entry?.code === CODES.done && entry.value !== this.token)
      this.#sendRelease(entry.value, { onLate: () => {} }).catch(() => {});
    else if (this.#isLeft) this.session.leave(this.#options.owner);
  }

  release(options?: ReleaseOptions): Promise<void> {
    // As a listener or a callback, this method gets arguments that are no options.
    if (typeof options !== 'object' || options === null) return this.#leave(this.#isAnswerCertain);
    return this.#releaseWith(options);
  }

  async #releaseWith(options: ReleaseOptions): Promise<void> {
    CHECK_OPTIONS.release(options, this.#about.action);
    if (options.durable !== true) return this.#leave(this.#isAnswerCertain);
    await this.#leave(false);
    await this.#makeDurable();
  }

  /** Releases one entry, or joins the last release if that is in flight. */
  #leave(mayBeEarly: boolean): Promise<void> {
    if (this.#leaving !== null && this.#state !== 'held') return this.#leaving;
    const leaving = this.#release(mayBeEarly).finally(() => {
      if (this.#leaving === leaving) this.#leaving = null;
    });
    this.#leaving = leaving;
    // The last release waits for this one. If it came first, this one would find the lock gone.
    return this.#state === 'held' ? this.track(leaving) : leaving;
  }

  /**
   * Whether this client needs no more from its release than an acknowledgement. It does if a re-entry may still be on
   * its way, since the answer then asks for another release. And if its machine has slept, the lock may be lost.
   */
  get #isAnswerCertain(): boolean {
    return !this.#isReentered && !hasSleptSince(this.#options.channel.clock, this.#sleptMs);
  }

  async #release(mayBeEarly: boolean): Promise<void> {
    if (this.#state === 'released') return;
    this.assertHeld(this.#about.action);
    this.#depth--;
    const last = this.#depth === 0;
    // The client still renews the lock until its appends are answered. If the release overtook them, the servers would
    // refuse them.
    if (last) this.#state = 'releasing';
    if (this.#appends !== null) await Promise.all(this.#appends);
    if (this.#is('lost')) this.assertHeld(this.#about.action);
    // The client was closed in the meantime, which releases every lock once its appends are answered.
    if (this.#is('released')) return;
    if (last) this.#end('released');
    this.#mayBeUnwritten ||= last;
    const answer = await (last ? this.#sendLast(mayBeEarly) : this.#sendRelease());
    if (last) this.#mayBeUnwritten = answer === RELEASED_EARLY;
    if (last) this.#letGo();
    if (answer.code === CODES.done) return;
    const about = { ...this.#about, currentToken: answer.value };
    const { message } = refusal(about, answer.code, answer.reason);
    this.lose(message, { isThrown: true });
    throw new LockLostError(message);
  }

  /**
   * Follows a release that was deferred or got no response with one that goes through the log. Whichever of the two ends
   * the grant, it has ended on a majority once the second is answered, even with a refusal.
   */
  async #makeDurable(): Promise<void> {
    if (!this.#mayBeUnwritten || this.session.ended) return;
    try {
      await this.#sendLast();
      this.#mayBeUnwritten = false;
    } catch (error) {
      // The end of the session has ended the grant, too.
      if (!this.session.ended || this.#options.channel.closed) throw afterDoubt(error);
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    if (this.#state === 'lost' && this.#lossTold) return;
    try {
      await this.release();
    } catch (error) {
      watchSuppressedErrors();
      throw error;
    }
  }
}
