/**
 * Acquires locks: the wait in the queue, its end by time or by signal, and the check of the deadline before the caller
 * gets the lock.
 *
 * Invariants:
 *
 * - A caller gets a handle only with a confirmed deadline that is not near.
 * - A wait that ends early is taken back in the servers' log, whose order decides. If the grant came first, the client
 *   releases it at once.
 * - As long as a server answers, an ended wait leaves nothing behind.
 * - Each call of `lock()` is an owner of its own: two calls of one client exclude each other.
 */

import { ChurnSet } from '../../base/churn.ts';
import { CODES } from '../../base/codes.ts';
import { UnknownOutcomeError, UsageError } from '../../base/errors.ts';
import { FAILOVER_BOUND_MS, RENEW_FRACTION, TTL_DEFAULT_MS, TTL_MIN_MS } from '../../base/limits.ts';
import type { Timer } from '../../base/ports.ts';
import type { Answer, LockMode } from '../../state-machine/commands.ts';
import {
  checkFunction,
  checkMode,
  checkName,
  checkSignal,
  checkTtl,
  checkWait,
  slotsOf,
} from '../arguments.ts';
import { callBack, whenAborted } from '../callbacks.ts';
import { CHECK_OPTIONS } from '../option-names.ts';
import { adaptivePace } from '../request/backoff.ts';
import type { Channel } from '../request/channel.ts';
import type { Outcome } from '../request/exchange.ts';
import { type About, failure, refusal } from '../request/outcome.ts';
import { checkClientName, type Introductions } from '../session/name-announcer.ts';
import type { Begun, Session } from '../session/session.ts';
import type { Sessions } from '../session/sessions.ts';
import type { Acquire, TakingBack } from './cancel-acquire.ts';
import { HeldLock, type LockHandle } from './lock.ts';

export interface LockOptions {
  /** The mode; 'exclusive' by default. */
  readonly mode?: LockMode | undefined;
  /** True is the same as mode 'shared'. */
  readonly shared?: boolean | undefined;
  /**
   * At most so many clients hold the lock at a time, from 1 to 1,000. If clients name different numbers, the smallest
   * counts of those that hold the lock and of the one that asks. A client that names none wants the lock for itself.
   *
   * Each holder has a token of its own. Under it the holder can write to keys, and to logs without a guard.
   */
  readonly slots?: number | undefined;
  /**
   * The lease, in milliseconds; 2,000 by default. The servers raise a lease that is too short to survive a failover.
   */
  readonly ttlMs?: number | undefined;
  /**
   * How long to wait for the lock, in milliseconds; without it, for ever. Once a server has queued the request, the
   * wait goes on even while no server answers.
   *
   * If no server can take the request, the call fails after `waitMs`, but not before two seconds have passed. It never
   * tries for longer than the client's `timeoutMs`.
   */
  readonly waitMs?: number | undefined;
  /** True: if the lock is held, the call fails at once. */
  readonly try?: boolean | undefined;
  /** Ends the wait; the promise then rejects with the signal's reason. It has no effect once the lock is held. */
  readonly signal?: AbortSignal | undefined;
  /** Called once, when a server has put this request into the queue. */
  readonly onQueued?: (() => void) | undefined;
  /** False: the client does not renew the lease, and the handle is lost when the lease ends. */
  readonly autoRenew?: boolean | undefined;
  /** For whom this client holds the lock. People see that beside the lock, in place of the client's own name. */
  readonly holder?: string | undefined;
}

/** Tells a wait that it must end early. `reason` is null until then. */
interface Stop {
  reason: 'waited' | 'aborted' | null;
  /** Called when `reason` is set. */
  wake: () => void;
}

interface Context {
  readonly about: About;
  readonly options: LockOptions;
  /** The longest time to find a session with room; then the longest time without an answer. In milliseconds. */
  readonly timeoutMs: number;
  readonly stop: Stop;
  readonly onSent: () => void;
}

/** An acquire that was sent, and the means to take it back. */
interface Asked extends Begun {
  readonly takingBack: TakingBack;
}

type Granted = { readonly type: 'granted'; readonly handle: HeldLock };
type Again = { readonly type: 'again' };

export class Locks {
  readonly #channel: Channel;
  readonly #sessions: Sessions;
  readonly #timeoutMs: number;
  readonly #introductions: Introductions;
  readonly #handles = new ChurnSet<HeldLock>();
  #nextOwner = 1;
  #closed = false;

  constructor(channel: Channel, sessions: Sessions, introductions: Introductions, timeoutMs: number) {
    this.#channel = channel;
    this.#sessions = sessions;
    this.#introductions = introductions;
    this.#timeoutMs = timeoutMs;
    sessions.onSessionEnd = (session, why) => {
      introductions.ended(session.id);
      for (const handle of [...this.#handles]) {
        if (handle.session !== session) continue;
        handle.lose(`lock "${handle.name}" (token ${handle.token}) is lost: ${why}`);
      }
    };
  }

  async acquire(name: string, options: LockOptions = {}): Promise<LockHandle> {
    const about: About = { action: `Cannot acquire lock "${name}"`, lock: name };
    const operation = this.#operation(name, options, about);
    options.signal?.throwIfAborted();
    const acquiring = this.#acquire(operation, about, options);
    return options.signal ? unlessAborted(acquiring, options.signal) : acquiring;
  }

  async #acquire(operation: Acquire, about: About, options: LockOptions): Promise<LockHandle> {
    const stop: Stop = { reason: null, wake: () => {} };
    const end = (reason: 'waited' | 'aborted'): void => {
      if (stop.reason !== null) return;
      stop.reason = reason;
      stop.wake();
    };
    const stopListening = options.signal ? whenAborted(options.signal, () => end('aborted')) : () => {};
    let timer: Timer | null = null;
    // `waitMs` counts from the moment when the request is sent. Until then `timeoutMs` bounds the search for a session.
    const onSent = (): void => {
      if (timer !== null || !operation.wait || options.waitMs === undefined) return;
      timer = this.#channel.clock.after(options.waitMs, () => end('waited'));
    };
    // If `waitMs` is short, the caller soon learns that it can reach no server. But a single failover must not end a
    // wait, even on slow disks, so the client tries for at least the time of two failovers.
    const waitMs = (operation.wait ? options.waitMs : undefined) ?? Number.POSITIVE_INFINITY;
    const timeoutMs = Math.min(this.#timeoutMs, Math.max(waitMs, 2 * FAILOVER_BOUND_MS));
    try {
      for (;;) {
        const result = await this.#acquireOnce(operation, { about, options, timeoutMs, stop, onSent });
        if (result.type === 'granted') return result.handle;
        // This client was paused and lost its place in the queue, or its grant. It queues again, with a new number.
        this.#throwIfStopped(stop, about, options);
      }
    } catch (error) {
      this.#introductions.leaves(operation.owner);
      throw error;
    } finally {
      (timer as Timer | null)?.cancel();
      stopListening();
    }
  }

  #operation(name: string, options: LockOptions, { action }: About): Acquire {
    checkName(name, action);
    CHECK_OPTIONS.lock(options, action);
    checkSignal(options.signal, action);
    checkFunction(options.onQueued, 'onQueued', action);
    checkClientName(options.holder, 'holder', action);
    const {
      ttlMs = TTL_DEFAULT_MS,
      waitMs,
      shared,
      mode = shared === true ? 'shared' : 'exclusive',
    } = options;
    checkTtl(ttlMs, action);
    if (waitMs !== undefined) checkWait(waitMs, action);
    checkMode(mode, action);
    const slots = slotsOf(options, action);
    const wait = options.try !== true && waitMs !== 0;
    // The servers raise a short lease to TTL_MIN_MS, and the client renews every quarter of the granted lease. It
    // repeats a waiting acquire as often, but at least four times within its timeout: otherwise it would not hear from
    // a server in time while it waits for a lock with a long lease.
    const leaseMs = Math.max(ttlMs, TTL_MIN_MS);
    const resendMs = Math.max(1, Math.round(Math.min(leaseMs, this.#timeoutMs) * RENEW_FRACTION));
    return {
      type: 'acquire',
      lock: name,
      owner: this.#nextOwner++,
      mode,
      ttlMs,
      resendMs,
      wait,
      ...slots,
    };
  }

  #throwIfStopped(stop: Stop, about: About, options: LockOptions): void {
    if (stop.reason === 'aborted') throw options.signal?.reason;
    if (stop.reason === 'waited') throw refusal(about, CODES.notHolder, 'wait-cancelled');
  }

  async #acquireOnce(operation: Acquire, context: Context): Promise<Granted | Again> {
    const { about, options, timeoutMs, stop } = context;
    const asked = await this.#ask(operation, context);
    const outcome = await asked.exchange.outcome;
    stop.wake = () => {};
    const { session, sequence } = asked;
    if (outcome.type !== 'response' || outcome.body.type !== 'answer') {
      this.#abandon(asked, operation, outcome);
      // The session ended, and the place in the queue with it. The client queues again.
      if (operation.wait && session.ended && stop.reason === null) return { type: 'again' };
      if (outcome.type === 'response') throw new Error(`unreachable: ${outcome.body.type}`);
      throw failure(about, outcome, timeoutMs);
    }
    const { answer, grantAttempt } = outcome.body;
    session.finish(sequence, answer);
    if (answer.code !== CODES.done) {
      if (answer.reason === 'waiter-not-heard') return { type: 'again' };
      this.#throwIfStopped(stop, about, options);
      throw refusal(about, answer.code, answer.reason);
    }
    const handle = this.#hold(answer, operation, { session, autoRenew: options.autoRenew ?? true });
    handle.confirm(asked.exchange.sentAt(grantAttempt));
    if (stop.reason === null && !handle.fresh) {
      const isRefused = await this.#confirm(handle, context);
      if (isRefused) return { type: 'again' };
    }
    if (this.#closed) {
      // The session is about to be closed, which gives the lock to the next client. So the caller must not get it any
      // more.
      handle.retire();
      throw new UsageError(`${about.action}: the client is closed`);
    }
    if (stop.reason !== null) {
      handle.discard();
      this.#throwIfStopped(stop, about, options);
    }
    handle.activate();
    return { type: 'granted', handle };
  }

  /** Sends the acquire. If `stop` ends the wait, the client takes the acquire back. */
  async #ask(operation: Acquire, context: Context): Promise<Asked> {
    const { about, options, timeoutMs, stop, onSent } = context;
    const { entropy } = this.#channel;
    let asked: Asked | null = null;
    let queued = false;
    const onAck = (): void => {
      if (!queued && operation.wait) {
        queued = true;
        void callBack(() => options.onQueued?.());
      }
      if (stop.reason !== null) asked?.takingBack.ask();
    };
    const placing = { need: 'acquire', large: 0, session: null, about, timeoutMs } as const;
    const start = (session: Session): Asked => {
      this.#throwIfStopped(stop, about, options);
      onSent();
      const begun = session.begin(operation, {
        pace: adaptivePace(entropy, operation.wait ? operation.resendMs : null),
        timeoutMs,
        patient: operation.wait,
        onAck,
        keep: true,
      });
      this.#introductions.asks(session.id, operation.owner, options.holder);
      const { sequence, slot, exchange } = begun;
      return { session, sequence, slot, exchange, takingBack: session.takingBack(begun, operation) };
    };
    asked = this.#sessions.placeNow(placing, start);
    if (asked === null) {
      const stopped = new Promise<never>((_resolve, reject) => {
        stop.wake = () => {
          // Nothing was sent yet, so the call can reject at once.
          try {
            this.#throwIfStopped(stop, about, options);
          } catch (error) {
            reject(error);
          }
        };
      });
      asked = await Promise.race([this.#sessions.place(placing, start), stopped]);
    }
    const { exchange, takingBack } = asked;
    stop.wake = () => {
      if (exchange.settled) return;
      exchange.hurry(adaptivePace(entropy));
      takingBack.ask();
    };
    if (stop.reason !== null) stop.wake();
    return asked;
  }

  #hold(answer: Answer, operation: Acquire, where: { session: Session; autoRenew: boolean }): HeldLock {
    const handle: HeldLock = new HeldLock({
      name: operation.lock,
      owner: operation.owner,
      token: answer.value,
      mode: operation.mode,
      ttlMs: answer.ttlMs,
      autoRenew: where.autoRenew,
      session: where.session,
      sessions: this.#sessions,
      channel: this.#channel,
      onEnd: () => {
        this.#handles.delete(handle);
        this.#introductions.leaves(operation.owner);
      },
    });
    this.#handles.add(handle);
    return handle;
  }

  /**
   * Renews a grant whose deadline is unknown, near or past, before the caller gets it. Returns true if the grant has
   * ended.
   */
  async #confirm(handle: HeldLock, { about, stop, timeoutMs }: Context): Promise<boolean> {
    const giveUpAt = this.#channel.clock.now() + timeoutMs;
    while (stop.reason === null && !handle.fresh) {
      const leftMs = giveUpAt - this.#channel.clock.now();
      const renewed = leftMs <= 0 ? 'unanswered' : await handle.renew(leftMs);
      if (this.#closed) return false;
      if (renewed === 'refused') {
        handle.lose(`lock "${handle.name}" (token ${handle.token}) ended before its grant was received`);
        return true;
      }
      if (renewed === 'unanswered' && this.#channel.clock.now() >= giveUpAt) {
        handle.discard();
        throw new UnknownOutcomeError(
          `${about.action}: granted with token ${handle.token}, but not confirmed within ${timeoutMs} ms; it is given back`,
        );
      }
    }
    return false;
  }

  /**
   * No answer came, but a server may have the acquire. The client takes it back, for as long as the session lives. If
   * the lock was granted, the client releases it. The caller does not wait for that.
   */
  #abandon({ session, sequence, takingBack }: Asked, operation: Acquire, outcome: Outcome): void {
    // A server may have refused one attempt while another attempt is still on its way.
    const isInDoubt = (outcome.type === 'silent' || outcome.type === 'refused') && outcome.inDoubt;
    if (session.ended || !isInDoubt) return session.finish(sequence, null);
    takingBack
      .answer()
      .then((answer) => {
        session.finish(sequence, answer);
        if (answer?.code === CODES.done && !session.ended)
          this.#hold(answer, operation, { session, autoRenew: false }).discard();
      })
      .catch((error: unknown) => this.#channel.logger.log('debug', String(error), { lock: operation.lock }));
  }

  /** Takes the lock away from all its holders. */
  async forceRelease(name: string): Promise<void> {
    const about: About = { action: `Cannot release lock "${name}" by force`, lock: name };
    checkName(name, about.action);
    const answer = await this.#sessions.perform(about, { type: 'force-release', lock: name });
    if (answer.code !== CODES.done) throw refusal(about, answer.code, answer.reason);
  }

  /** The client closes, which ends every handle. */
  close(): void {
    this.#closed = true;
    for (const handle of [...this.#handles]) handle.retire();
  }
}

/**
 * Rejects as soon as the signal is aborted, even if the servers are silent. Meanwhile the client takes the request
 * back, and releases a grant that still comes.
 */
async function unlessAborted(acquiring: Promise<LockHandle>, signal: AbortSignal): Promise<LockHandle> {
  let stopListening = (): void => {};
  const aborted = new Promise<never>((_resolve, reject) => {
    stopListening = whenAborted(signal, () => reject(signal.reason));
  });
  try {
    return await Promise.race([acquiring, aborted]);
  } catch (error) {
    acquiring.then((handle) => handle.release()).catch(() => {});
    throw error;
  } finally {
    stopListening();
  }
}
