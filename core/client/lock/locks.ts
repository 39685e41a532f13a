/**
 * Acquires locks: waits in the queue, cancels on a timeout or abort signal, and confirms the deadline before the caller
 * gets the handle.
 *
 * Invariants:
 *
 * - A caller gets a handle only with a confirmed deadline that leaves time for a renewal.
 * - A cancellation goes through the Raft log, whose order decides a race with the grant. If the grant came first, the
 *   client releases it at once.
 * - As long as a server responds, a cancelled wait leaves no state behind.
 * - Each call of `lock()` is a separate owner, so two calls of one client exclude each other.
 */

import { ChurnSet } from '../../base/churn.ts';
import { CODES } from '../../base/codes.ts';
import { lateUseError, RefusedError, UnknownOutcomeError } from '../../base/errors.ts';
import { FAILOVER_BOUND_MS, RENEW_FRACTION, TTL_DEFAULT_MS, TTL_MIN_MS } from '../../base/limits.ts';
import type { Timer } from '../../base/ports.ts';
import type { OperationResult } from '../../state-machine/commands.ts';
import { runCallback, whenAborted } from '../callbacks.ts';
import {
  checkFunction,
  checkLockName,
  checkMode,
  checkNonNegativeInteger,
  checkSignal,
  checkTtl,
  checkWait,
  parseSlots,
} from '../options/arguments.ts';
import { CHECK_OPTIONS } from '../options/schemas.ts';
import type { LockOptions } from '../options/types.ts';
import { knownOptions } from '../options/validate-names.ts';
import { adaptiveBackoff } from '../request/backoff.ts';
import type { Channel } from '../request/channel.ts';
import type { Outcome } from '../request/exchange.ts';
import { failure, type RequestContext, refusal } from '../request/outcome.ts';
import { checkClientName, type NameAnnouncer } from '../session/name-announcer.ts';
import type { Session, StartedRequest } from '../session/session.ts';
import type { Admission, Sessions } from '../session/sessions.ts';
import { type Acquire, Cancellation } from './cancel-acquire.ts';
import { HeldLock, type LockHandle } from './lock.ts';
import { RenewalGroup } from './renewal-group.ts';
import type { RenewalPhase } from './renewal-phase.ts';

/** Signals that a wait must end early. `reason` is null until then. */
interface WaitInterruption {
  reason: 'waited' | 'aborted' | null;
  /** Called when `reason` is set. */
  wake: () => void;
}

interface Context {
  readonly errorContext: RequestContext;
  readonly options: LockOptions;
  /** Limits the wait for session capacity, and then the wait for a response. */
  readonly timeoutMs: number;
  readonly interruption: WaitInterruption;
  readonly onSent: () => void;
}

/** An acquire that was sent, and its cancellation. */
interface SentAcquire extends StartedRequest {
  readonly cancellation: Cancellation;
}

type Granted = { readonly type: 'granted'; readonly handle: HeldLock };
type Retry = { readonly type: 'again' };

export interface ForceReleaseOptions {
  readonly upToToken?: number;
}

const checkOptions = knownOptions<ForceReleaseOptions>('{ upToToken: 7 }', { upToToken: 'value' });

/** Revokes a lock from its holders. */
export async function forceRelease(
  sessions: Sessions,
  lock: string,
  options: ForceReleaseOptions = {},
): Promise<void> {
  const errorContext = { action: `Cannot release lock "${lock}" by force`, lock };
  checkLockName(lock, errorContext.action);
  checkOptions(options, errorContext.action);
  const { upToToken } = options;
  if (upToToken !== undefined) checkNonNegativeInteger(upToToken, 'upToToken', errorContext.action);
  const operation = {
    type: 'force-release',
    lock,
    ...(upToToken === undefined ? {} : { upToToken }),
  } as const;
  const { code, reason } = await sessions.perform(errorContext, operation);
  if (reason === 'token-not-current')
    throw new RefusedError(
      `${errorContext.action}: every current holder has a fencing token above ${upToToken}`,
      CODES.notHolder,
      reason,
    );
  if (code !== CODES.done) throw refusal(errorContext, code, reason);
}

export class Locks {
  readonly #channel: Channel;
  readonly #sessions: Sessions;
  readonly #timeoutMs: number;
  readonly #announcer: NameAnnouncer;
  readonly #phase: RenewalPhase;
  readonly #handles = new ChurnSet<HeldLock>();
  readonly #groups = new Map<Session, RenewalGroup>();
  #nextOwner = 1;
  #closed = false;

  constructor(
    channel: Channel,
    sessions: Sessions,
    announcer: NameAnnouncer,
    phase: RenewalPhase,
    timeoutMs: number,
  ) {
    this.#channel = channel;
    this.#sessions = sessions;
    this.#announcer = announcer;
    this.#phase = phase;
    this.#timeoutMs = timeoutMs;
    sessions.onSessionEnd = (session, reason) => {
      announcer.onSessionEnd(session.id);
      for (const handle of [...this.#handles]) {
        if (handle.session !== session) continue;
        handle.lose(`lock "${handle.name}" (token ${handle.token}) is lost: ${reason}`);
      }
      this.#groups.get(session)?.close();
      this.#groups.delete(session);
    };
  }

  async acquire(name: string, options: LockOptions = {}): Promise<LockHandle> {
    const errorContext: RequestContext = { action: `Cannot acquire lock "${name}"`, lock: name };
    const operation = this.#operation(name, options, errorContext);
    options.signal?.throwIfAborted();
    const acquiring = this.#acquire(operation, errorContext, options);
    return options.signal ? unlessAborted(acquiring, options.signal) : acquiring;
  }

  async #acquire(
    operation: Acquire,
    errorContext: RequestContext,
    options: LockOptions,
  ): Promise<LockHandle> {
    const interruption: WaitInterruption = { reason: null, wake: () => {} };
    const end = (reason: 'waited' | 'aborted'): void => {
      if (interruption.reason !== null) return;
      interruption.reason = reason;
      interruption.wake();
    };
    const stopListening = options.signal ? whenAborted(options.signal, () => end('aborted')) : () => {};
    let timer: Timer | null = null;
    // `waitMs` starts when the request is sent. Until then `timeoutMs` limits the wait for a session.
    const onSent = (): void => {
      if (timer !== null || !operation.wait || options.waitMs === undefined) return;
      timer = this.#channel.clock.after(options.waitMs, () => end('waited'));
    };
    // A short `waitMs` also shortens the request timeout, so that an outage is reported early. But one failover must
    // not end a wait, even on slow disks, so the timeout is at least the duration of two failovers.
    const waitMs = (operation.wait ? options.waitMs : undefined) ?? Number.POSITIVE_INFINITY;
    const timeoutMs = Math.min(this.#timeoutMs, Math.max(waitMs, 2 * FAILOVER_BOUND_MS));
    try {
      for (;;) {
        const result = await this.#acquireOnce(operation, {
          errorContext,
          options,
          timeoutMs,
          interruption,
          onSent,
        });
        if (result.type === 'granted') return result.handle;
        // This client was paused and lost its queue position or its grant. Queue again with a new sequence number.
        this.#throwIfStopped(interruption, errorContext, options);
      }
    } catch (error) {
      this.#announcer.removeOwner(operation.owner);
      throw error;
    } finally {
      (timer as Timer | null)?.cancel();
      stopListening();
    }
  }

  #operation(name: string, options: LockOptions, { action }: RequestContext): Acquire {
    checkLockName(name, action);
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
    const slots = parseSlots(options, action);
    const wait = options.try !== true && waitMs !== 0;
    // The servers raise a short TTL to TTL_MIN_MS, and the client renews every quarter of the granted TTL. It
    // retransmits a blocked acquire at the same interval, but at least four times within its timeout, which could
    // otherwise elapse during the wait for a lock with a long TTL.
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

  #throwIfStopped(interruption: WaitInterruption, errorContext: RequestContext, options: LockOptions): void {
    if (interruption.reason === 'aborted') throw options.signal?.reason;
    if (interruption.reason === 'waited') throw refusal(errorContext, CODES.notHolder, 'wait-cancelled');
  }

  async #acquireOnce(operation: Acquire, context: Context): Promise<Granted | Retry> {
    const { errorContext, options, timeoutMs, interruption } = context;
    const sent = await this.#sendAcquire(operation, context);
    const outcome = await sent.exchange.outcome;
    interruption.wake = () => {};
    const { session, sequence } = sent;
    if (outcome.type !== 'response' || outcome.body.type !== 'answer') {
      this.#abandon(sent, operation, outcome);
      // The session ended, and the queue position with it. Queue again.
      if (operation.wait && session.ended && interruption.reason === null) return { type: 'again' };
      if (outcome.type === 'response') throw new Error(`unreachable: ${outcome.body.type}`);
      throw failure(errorContext, outcome, timeoutMs);
    }
    const { answer: result, grantAttempt } = outcome.body;
    session.finish(sequence);
    if (result.code !== CODES.done) {
      if (result.reason === 'waiter-not-heard') return { type: 'again' };
      this.#throwIfStopped(interruption, errorContext, options);
      throw refusal(errorContext, result.code, result.reason);
    }
    const handle = this.#createHandle(result, operation, { session, autoRenew: options.autoRenew ?? true });
    handle.confirm(sent.exchange.sentAt(grantAttempt));
    if (interruption.reason === null && !handle.hasTimeToRenew) {
      const isRefused = await this.#confirm(handle, context);
      if (isRefused) return { type: 'again' };
    }
    if (this.#closed) {
      // Closing the session will pass the lock to the next waiter, so the caller must not get the handle.
      handle.onClientClosed();
      throw lateUseError(`${errorContext.action}: the client is closed`);
    }
    if (interruption.reason !== null) {
      handle.discard();
      this.#throwIfStopped(interruption, errorContext, options);
    }
    handle.activate();
    return { type: 'granted', handle };
  }

  /** Sends the acquire, and cancels it if `interruption` ends the wait. */
  async #sendAcquire(operation: Acquire, context: Context): Promise<SentAcquire> {
    const { errorContext, options, timeoutMs, interruption, onSent } = context;
    const { entropy } = this.#channel;
    let queued = false;
    const onAck = (): void => {
      if (!queued && operation.wait) {
        queued = true;
        void runCallback(() => options.onQueued?.());
      }
    };
    const admission: Admission = { kind: 'ordinary', largeUnits: 0, session: null, errorContext, timeoutMs };
    const start = (session: Session): SentAcquire => {
      this.#throwIfStopped(interruption, errorContext, options);
      onSent();
      const started = session.begin(operation, {
        backoff: adaptiveBackoff(entropy, operation.wait ? operation.resendMs : null),
        timeoutMs,
        blocking: operation.wait,
        onAck,
        reportsQueueing: options.onQueued !== undefined,
        finishManually: true,
      });
      this.#announcer.onAcquire(session.id, operation.owner, options.holder);
      const { sequence, slot, exchange } = started;
      return {
        session,
        sequence,
        slot,
        exchange,
        cancellation: new Cancellation(session, started, operation),
      };
    };
    let sent = this.#sessions.admitNow(admission, start);
    if (sent === null) {
      const stopped = new Promise<never>((_resolve, reject) => {
        interruption.wake = () => {
          // Nothing was sent yet, so the call can reject at once.
          try {
            this.#throwIfStopped(interruption, errorContext, options);
          } catch (error) {
            reject(error);
          }
        };
      });
      sent = await Promise.race([this.#sessions.admit(admission, start), stopped]);
    }
    const { exchange, cancellation } = sent;
    interruption.wake = () => {
      if (exchange.settled) return;
      exchange.expedite(adaptiveBackoff(entropy));
      cancellation.send();
    };
    if (interruption.reason !== null) interruption.wake();
    return sent;
  }

  #createHandle(
    result: OperationResult,
    operation: Acquire,
    options: { session: Session; autoRenew: boolean },
  ): HeldLock {
    const handle: HeldLock = new HeldLock({
      name: operation.lock,
      owner: operation.owner,
      token: result.value,
      mode: operation.mode,
      ttlMs: result.ttlMs,
      autoRenew: options.autoRenew,
      group: options.autoRenew ? this.#groupOf(options.session) : null,
      phase: this.#phase,
      session: options.session,
      sessions: this.#sessions,
      channel: this.#channel,
      onEnd: () => {
        this.#handles.delete(handle);
        this.#announcer.removeOwner(operation.owner);
      },
    });
    this.#handles.add(handle);
    return handle;
  }

  #groupOf(session: Session): RenewalGroup | null {
    if (session.ended) return null;
    let group = this.#groups.get(session);
    if (group === undefined)
      this.#groups.set(session, (group = new RenewalGroup(session, this.#channel.clock, this.#phase)));
    return group;
  }

  /**
   * Renews a grant whose deadline is unknown, near or past, before the caller gets it. Returns true if the grant has
   * ended.
   */
  async #confirm(handle: HeldLock, { errorContext, interruption, timeoutMs }: Context): Promise<boolean> {
    const giveUpAt = this.#channel.clock.now() + timeoutMs;
    while (interruption.reason === null && !handle.hasTimeToRenew) {
      const remainingMs = giveUpAt - this.#channel.clock.now();
      const renewed = remainingMs <= 0 ? 'unanswered' : await handle.renew(remainingMs);
      if (this.#closed) return false;
      if (renewed === 'refused') {
        handle.lose(`lock "${handle.name}" (token ${handle.token}) ended before its grant was received`);
        return true;
      }
      if (renewed === 'unanswered' && this.#channel.clock.now() >= giveUpAt) {
        handle.discard();
        throw new UnknownOutcomeError(
          `${errorContext.action}: granted with token ${handle.token}, but not confirmed within ${timeoutMs} ms; the client is releasing it. A slow cluster needs a longer TTL: see bramble status`,
        );
      }
    }
    return false;
  }

  /**
   * Cleans up, in the background, an unanswered acquire that a server may have. The client retries the cancellation for
   * as long as the session lives, and releases the lock if it was granted.
   */
  #abandon({ session, sequence, cancellation }: SentAcquire, operation: Acquire, outcome: Outcome): void {
    // A server may have refused one attempt while another is still in flight.
    const isIndefinite = (outcome.type === 'timed-out' || outcome.type === 'refused') && outcome.isIndefinite;
    if (session.ended || !isIndefinite) return session.finish(sequence);
    cancellation
      .result()
      .then((result) => {
        session.finish(sequence);
        if (result?.code === CODES.done && !session.ended)
          this.#createHandle(result, operation, { session, autoRenew: false }).discard();
      })
      .catch((error: unknown) => this.#channel.logger.log('debug', String(error), { lock: operation.lock }));
  }

  /** Ends every handle, because the client is closing. */
  close(): void {
    this.#closed = true;
    for (const handle of [...this.#handles]) handle.onClientClosed();
    for (const group of this.#groups.values()) group.close();
  }
}

/**
 * Rejects as soon as the signal is aborted, even if the servers do not respond. In the background the client cancels
 * the request and releases a late grant.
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
