/**
 * Leases by name, for programs that keep no connection. Each call stands alone: another client, in another process, can
 * go on where this one ended, if it knows the lease's name.
 *
 * The name opens a session of its own at the servers, with two requests at most: the acquire in slot 0, and the end in
 * slot 1. So every client gives them the same numbers, and the servers execute each once.
 */

import { hex } from '../../base/bytes.ts';
import { CODES, type Reason } from '../../base/codes.ts';
import { RefusedError, UsageError } from '../../base/errors.ts';
import {
  CLOCK_DRIFT_MAX,
  COUNTER_MAX,
  SESSION_TIMEOUT_MS,
  TTL_DEFAULT_MS,
  WAITER_SILENT_INTERVALS,
} from '../../base/limits.ts';
import type { Operation } from '../../state-machine/commands.ts';
import type { RequestBody, ResponseBody } from '../../wire/client-messages.ts';
import { checkName, checkOffset, checkSignal, checkTtl, checkWait, slotsOf } from '../arguments.ts';
import { CHECK_OPTIONS } from '../option-names.ts';
import { adaptivePace } from '../request/backoff.ts';
import type { Channel } from '../request/channel.ts';
import type { Exchange, Outcome } from '../request/exchange.ts';
import { afterDoubt } from '../request/indefinite-errors.ts';
import { type About, failure, refusal } from '../request/outcome.ts';
import { checkClientName, type Introductions } from '../session/name-announcer.ts';

export interface HolderOptions {
  /** A name for people who look at the lock. By default it is that of the client that asked for the lease. */
  readonly holder?: string | undefined;
}

export interface RenewOptions extends HolderOptions {
  /** The fencing token that the caller holds. If the lease has another one or waits, the call fails with `lease-ended`. */
  readonly token?: number | undefined;
}

export interface LeaseOptions extends HolderOptions {
  /**
   * The lease's name: 32 hexadecimal digits, and a secret. If a call with it is repeated, by whatever client, the
   * repetition joins the same wait or gets the same grant, with the TTL of the first call. Once the lease has ended, a
   * repetition takes the lock again, with another token. By default the client draws a new name.
   */
  readonly lease?: string | undefined;
  /**
   * True: refuse with `lease-ended` if this name has held a lock and lost it. The servers remember the last 10,000 such
   * names until they restart; servers of earlier releases remember none. The error's `cause` has the reason `lease-used`.
   */
  readonly once?: boolean | undefined;
  /** How long the lease lasts without a renewal, in milliseconds; 2,000 by default, and 1,600 at least. */
  readonly ttlMs?: number | undefined;
  /** True: share the lock with other shared holders. */
  readonly shared?: boolean | undefined;
  /** At most so many clients hold the lock at a time, as for `lock`. */
  readonly slots?: number | undefined;
  /** How long this call waits for the lock, in milliseconds; 10,000 by default. */
  readonly waitMs?: number | undefined;
  /**
   * Ends the call, which then rejects with the signal's reason. The place in the queue stays if the caller has given a
   * `lease`.
   */
  readonly signal?: AbortSignal | undefined;
}

export interface Lease {
  /** The secret with which any client can renew or release it. */
  readonly lease: string;
  readonly lock: string;
  /**
   * The fencing token. Null: the lock is not obtained yet. The place in its queue is kept for `ttlMs`, at most 30
   * seconds, and longer if a client asks again.
   */
  readonly token: number | null;
  readonly ttlMs: number;
  /** The lock is certainly held for so long after the call has returned, in milliseconds. 0 while it waits. */
  readonly remainingMs: number;
}

type Leased = Extract<ResponseBody, { type: 'leased' }> & {
  /** The lease runs at least from this time on. */
  readonly sentAt: number;
};
type Acquire = Extract<Operation, { type: 'acquire' }>;

const LEASE_PATTERN = /^[0-9a-f]{32}$/;
const WAIT_DEFAULT_MS = 10_000;
const MOMENT_MS = 250;
/** Refusals that say what has become of a lease. Any other failure after its acquire leaves that open. */
const ABOUT_THE_LEASE: readonly Reason[] = ['lease-ended', 'lease-of-another-lock', 'lease-of-another-mode'];
const ACQUIRE = { slot: 0, sequence: 1 } as const;
const CLOSE = { type: 'close-session' } as const;
const END = { slot: 1, sequence: 2 } as const;

export class Leases {
  readonly #channel: Channel;
  readonly #introductions: Introductions;
  readonly #timeoutMs: number;

  constructor(channel: Channel, introductions: Introductions, timeoutMs: number) {
    this.#channel = channel;
    this.#introductions = introductions;
    this.#timeoutMs = timeoutMs;
  }

  /**
   * Waits for a lock that is then held by a lease, and not by this client. Resolves when the lock is obtained, or after
   * `waitMs` with `token: null`; call again with the same `lease` to wait on.
   *
   * @throws RefusedError code 4, reason lease-of-another-lock, if `lease` holds or awaits another lock; reason
   *   lease-of-another-mode, if it does so with another `shared` or `slots`
   */
  async acquire(lock: string, options: LeaseOptions = {}): Promise<Lease> {
    const about: About = { action: `Cannot acquire lock "${lock}" by a lease`, lock };
    const { action } = about;
    checkName(lock, action);
    CHECK_OPTIONS.lease(options, action);
    const { ttlMs = TTL_DEFAULT_MS, waitMs = WAIT_DEFAULT_MS, shared = false, signal } = options;
    const slots = slotsOf(options, action);
    checkTtl(ttlMs, action);
    checkWait(waitMs, action);
    checkSignal(signal, action);
    checkClientName(options.holder, 'holder', action);
    signal?.throwIfAborted();
    const { lease = hex(this.#channel.entropy.bytes(16)) } = options;
    checkLease(lease, action);
    const until = this.#channel.clock.now() + waitMs;
    const known = options.lease === undefined ? null : await this.#find(lease, about, options.once === true);
    if (known !== null && known.lock !== lock)
      throw refusal({ ...about, lock: known.lock }, CODES.badRequest, 'lease-of-another-lock');
    const session = known?.session ?? (await this.#open(lease, about));
    this.#introductions.leases(session, options.holder);
    const resendMs = Math.ceil(Math.min(ttlMs, SESSION_TIMEOUT_MS) / WAITER_SILENT_INTERVALS);
    const mode = shared ? 'shared' : 'exclusive';
    const operation = {
      ...({ type: 'acquire', lock, owner: 1, mode, ttlMs, resendMs, wait: true } as const),
      ...slots,
    };
    let isAsked = false;
    try {
      await this.#wait(session, operation, { about, until, signal });
      isAsked = true;
      return this.#leaseOf(lease, matching(await this.#ask(lease, about, 'join'), operation, about));
    } catch (error) {
      // The lock may be obtained, now or later. If the caller does not know the lease, it ends here.
      if (options.lease === undefined && !this.#channel.closed) this.#begin(session, CLOSE, END);
      const isSettled = error instanceof RefusedError && ABOUT_THE_LEASE.includes(error.reason);
      throw isAsked && !isSettled ? afterDoubt(error) : error;
    }
  }

  /**
   * Renews a lease for its full `ttlMs`, or keeps its place in the lock's queue. Any client may do so. Give the `holder`
   * here too: only the present leader remembers it.
   *
   * @throws RefusedError code 2, reason lease-ended, if the lease is over or was released
   */
  async renew(lease: string, options: RenewOptions = {}): Promise<Lease> {
    const action = 'Cannot renew the lease';
    checkLease(lease, action);
    CHECK_OPTIONS.renew(options, action);
    checkClientName(options.holder, 'holder', action);
    if (options.token !== undefined) checkOffset(options.token, 'the token', action);
    const leased = await this.#ask(lease, { action });
    if (options.token !== undefined && (leased.token !== options.token || leased.token === 0))
      throw refusal({ action }, CODES.notHolder, 'lease-ended');
    if (options.holder !== undefined) this.#introductions.leases(leased.session, options.holder);
    return this.#leaseOf(lease, leased);
  }

  /**
   * Ends a lease, or its wait. The lock goes to the next client at once.
   *
   * @throws RefusedError code 2, reason lease-ended, if the lease was over before
   */
  async release(lease: string): Promise<void> {
    const about = { action: 'Cannot release the lease' };
    checkLease(lease, about.action);
    const { session } = await this.#ask(lease, about);
    const outcome = await this.#begin(session, CLOSE, END).outcome;
    if (outcome.type === 'response') return;
    // The session lived a moment ago. If it has ended by now, this request has ended it, or its time was over.
    if (outcome.type === 'refused' && outcome.code === CODES.sessionEnded) return;
    throw failure(about, outcome, this.#timeoutMs);
  }

  /**
   * Releases a lease for a holder that seems to have gone, unless the lease was renewed in the last `withinMs`
   * milliseconds, or another client's `acquire` has joined it after this client's. The leader checks and releases in one step.
   * A leader that began within that time cannot know, and keeps the lease.
   *
   * @returns false if the lease stays; true if it has ended, now or before
   */
  async releaseUnlessRenewed(lease: string, withinMs: number): Promise<boolean> {
    const about = { action: 'Cannot release the lease' };
    checkLease(lease, about.action);
    checkWait(withinMs, about.action);
    const { clock } = this.#channel;
    const since = clock.now() - withinMs;
    const ageMs = (): number => Math.min(COUNTER_MAX, Math.ceil(clock.now() - since));
    try {
      const outcome = await this.#start({ type: 'lease', lease, action: 'end' }, ageMs).outcome;
      if (outcome.type === 'response') return false;
      if (outcome.type === 'withdrawn') throw failure(about, outcome, this.#timeoutMs);
      if (outcome.type !== 'refused' || outcome.reason !== 'malformed') throw this.#failure(about, outcome);
      // A leader of an earlier release cannot check. No renewal is likely within a moment, and the TTL ends the rest.
      if (withinMs > MOMENT_MS) return false;
      await this.release(lease);
    } catch (error) {
      if (!(error instanceof RefusedError && error.reason === 'lease-ended')) throw error;
    }
    return true;
  }

  #leaseOf(lease: string, { lock, token, ttlMs, sentAt }: Leased): Lease {
    const leftMs = sentAt + ttlMs * (1 - CLOCK_DRIFT_MAX) - this.#channel.clock.now();
    const isHeld = token > 0;
    return {
      lease,
      lock,
      token: isHeld ? token : null,
      ttlMs,
      remainingMs: isHeld ? Math.max(0, leftMs) : 0,
    };
  }

  #start(body: RequestBody, answeredBelow = (): number => 1): Exchange {
    const pace = adaptivePace(this.#channel.entropy);
    return this.#channel.start({ body, answeredBelow, pace, timeoutMs: this.#timeoutMs });
  }

  /** Requests the state of a lease, which renews it. */
  async #ask(lease: string, about: About, action?: 'join' | 'join-once'): Promise<Leased> {
    const exchange = this.#start({ type: 'lease', lease, ...(action === undefined ? {} : { action }) });
    const outcome = await exchange.outcome;
    const isOlderLeader = outcome.type === 'refused' && outcome.reason === 'malformed';
    if (isOlderLeader && action !== undefined) return this.#ask(lease, about);
    if (outcome.type !== 'response' || outcome.body.type !== 'leased') throw this.#failure(about, outcome);
    // If the attempt is too old to be remembered, nothing is left of the lease as far as this client knows.
    const sentAt = exchange.sentAt(outcome.body.confirmedAttempt) ?? Number.NEGATIVE_INFINITY;
    return { ...outcome.body, sentAt };
  }

  /** The lease if it holds or awaits a lock, or null. */
  async #find(lease: string, about: About, once: boolean): Promise<Leased | null> {
    try {
      return await this.#ask(lease, about, once ? 'join-once' : 'join');
    } catch (error) {
      const reason = error instanceof RefusedError ? error.reason : null;
      if (reason === 'lease-ended') return null;
      if (reason !== 'lease-used') throw error;
      throw Object.assign(refusal(about, CODES.notHolder, 'lease-ended'), { cause: error });
    }
  }

  async #open(lease: string, about: About): Promise<number> {
    const outcome = await this.#start({ type: 'open-session', nonce: lease, profile: 'lease' }, () => 0)
      .outcome;
    if (outcome.type !== 'response' || outcome.body.type !== 'opened') throw this.#failure(about, outcome);
    return outcome.body.session;
  }

  /** Resolves when the lock is obtained, or at the time `until`. Then the acquire waits on at the servers. */
  async #wait(
    session: number,
    operation: Acquire,
    options: { readonly about: About; readonly until: number; readonly signal: AbortSignal | undefined },
  ): Promise<void> {
    const { about, until, signal } = options;
    const { clock } = this.#channel;
    let isQueued = false;
    const stop = (): void => {
      if (isQueued) exchange.withdraw();
    };
    const exchange = this.#begin(session, operation, ACQUIRE, () => {
      isQueued = true;
      if (clock.now() >= until || signal?.aborted === true) exchange.withdraw();
    });
    const timer = clock.after(Math.max(0, until - clock.now()), stop);
    signal?.addEventListener('abort', stop, { once: true });
    const outcome = await exchange.outcome;
    timer.cancel();
    signal?.removeEventListener('abort', stop);
    signal?.throwIfAborted();
    if (outcome.type === 'withdrawn' && isQueued && !this.#channel.closed) return;
    if (outcome.type === 'withdrawn' && outcome.inDoubt) throw failure(about, outcome, this.#timeoutMs);
    // Whatever an earlier attempt obtained has ended with the lease's session.
    if (outcome.type === 'refused' && outcome.code === CODES.sessionEnded)
      throw refusal(about, CODES.notHolder, 'lease-ended');
    if (outcome.type !== 'response' || outcome.body.type !== 'answer') throw this.#failure(about, outcome);
    const { code, reason, value } = outcome.body.answer;
    if (code !== CODES.done) throw refusal({ ...about, currentToken: value }, code, reason);
  }

  #begin(
    session: number,
    operation: Operation,
    { slot, sequence }: { readonly slot: number; readonly sequence: number },
    onAck?: () => void,
  ): Exchange {
    const { entropy } = this.#channel;
    const isWaiting = operation.type === 'acquire';
    return this.#channel.start({
      body: { type: 'operation', operation, slot },
      session,
      sequence,
      pace: adaptivePace(entropy, isWaiting ? operation.resendMs : null),
      timeoutMs: this.#timeoutMs,
      patient: isWaiting,
      ...(onAck === undefined ? {} : { onAck }),
    });
  }

  #failure(about: About, outcome: Outcome): Error {
    if (outcome.type === 'response') return new Error(`unreachable: ${outcome.body.type}`);
    if (outcome.type === 'withdrawn') return new UsageError(`${about.action}: the client was closed`);
    return failure(about, outcome, this.#timeoutMs);
  }
}

/** Another client may have used the name for another acquire meanwhile. Servers of earlier releases name no mode. */
function matching(leased: Leased, asked: Acquire, about: About): Leased {
  const { lock, sharing = asked } = leased;
  if (lock !== asked.lock) throw refusal({ ...about, lock }, CODES.badRequest, 'lease-of-another-lock');
  if (sharing.mode !== asked.mode || sharing.slots !== asked.slots)
    throw refusal(about, CODES.badRequest, 'lease-of-another-mode');
  return leased;
}

function checkLease(lease: string, action: string): void {
  if (typeof lease === 'string' && LEASE_PATTERN.test(lease)) return;
  throw new UsageError(`${action}: a lease is 32 hexadecimal digits in lower case`);
}
