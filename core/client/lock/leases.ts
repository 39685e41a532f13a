/**
 * Named leases: locks for programs that keep no connection. Each call is independent, so any client that knows a
 * lease's id can continue where another stopped.
 *
 * Each lease has its own session on the servers, with at most two requests: the acquire in request slot 0 and the close
 * in slot 1. Every client therefore uses the same sequence numbers, and the servers execute each request once.
 */

import { hex } from '../../base/bytes.ts';
import { CODES, type Reason } from '../../base/codes.ts';
import { lateUseError, RefusedError, UsageError } from '../../base/errors.ts';
import {
  CLOCK_DRIFT_MAX,
  COUNTER_MAX,
  SESSION_TIMEOUT_MS,
  TTL_DEFAULT_MS,
  WAITER_MISSED_INTERVALS,
} from '../../base/limits.ts';
import { timeWithSuspends } from '../../base/suspend-aware-timers.ts';
import type { Operation } from '../../state-machine/commands.ts';
import type { RequestBody, RequestHints, ResponseBody } from '../../wire/client-messages.ts';
import {
  checkLockName,
  checkNonNegativeInteger,
  checkSignal,
  checkTtl,
  checkWait,
  parseSlots,
} from '../options/arguments.ts';
import { CHECK_OPTIONS } from '../options/schemas.ts';
import type { LeaseOptions, RenewOptions } from '../options/types.ts';
import { checkNoOptions } from '../options/validate-names.ts';
import { adaptiveBackoff } from '../request/backoff.ts';
import type { Channel } from '../request/channel.ts';
import type { Exchange, Outcome } from '../request/exchange.ts';
import { afterDoubt } from '../request/indefinite-errors.ts';
import { failure, isRefusal, type RequestContext, refusal } from '../request/outcome.ts';
import { checkClientName, type NameAnnouncer } from '../session/name-announcer.ts';

/** The state of a named lease. */
export interface Lease {
  /** The secret id with which any client can renew or release the lease. */
  readonly lease: string;
  /** The name of the lock. */
  readonly lock: string;
  /**
   * The fencing token, or null while the lease is waiting for the lock. A waiting lease stays in the queue for `ttlMs`,
   * at most 30 seconds, after its last acquire or renewal.
   */
  readonly token: number | null;
  /** How long the lease lasts without a renewal, in milliseconds. */
  readonly ttlMs: number;
  /** How long the lock is guaranteed to be held after the call returns, in milliseconds; 0 while waiting. */
  readonly remainingMs: number;
}

type LeaseResponse = Extract<ResponseBody, { type: 'leased' }> & {
  /** When the confirmed request was sent. The lease's current TTL started no earlier. */
  readonly sentAt: number;
};
type Acquire = Extract<Operation, { type: 'acquire' }>;

const LEASE_PATTERN = /^[0-9a-f]{32}$/;
const WAIT_DEFAULT_MS = 10_000;
/** Refusals that reveal the lease's state. Any other failure after the acquire is indefinite. */
const LEASE_STATE_REASONS: readonly Reason[] = [
  'lease-ended',
  'lease-of-another-lock',
  'lease-of-another-mode',
];
const ACQUIRE_REQUEST_NUMBER = { slot: 0, sequence: 1 } as const;
const CLOSE_OPERATION = { type: 'close-session' } as const;
const CLOSE_REQUEST_NUMBER = { slot: 1, sequence: 2 } as const;

/** Locks that are held by a named lease instead of a connection, available as `client.leases`. */
export class Leases {
  readonly #channel: Channel;
  readonly #announcer: NameAnnouncer;
  readonly #timeoutMs: number;

  constructor(channel: Channel, announcer: NameAnnouncer, timeoutMs: number) {
    this.#channel = channel;
    this.#announcer = announcer;
    this.#timeoutMs = timeoutMs;
  }

  /**
   * Acquires a lock on behalf of a lease. Resolves when the lock is granted, or after `waitMs` with `token: null`; call
   * again with the same `lease` to keep waiting.
   *
   * @throws RefusedError code 4 with reason lease-of-another-lock if `lease` holds or awaits another lock, or with
   * reason lease-of-another-mode if it uses a different `shared` or `slots`
   */
  async acquire(lock: string, options: LeaseOptions = {}): Promise<Lease> {
    const errorContext: RequestContext = { action: `Cannot acquire lock "${lock}" with a lease`, lock };
    const { action } = errorContext;
    checkLockName(lock, action);
    CHECK_OPTIONS.lease(options, action);
    const { ttlMs = TTL_DEFAULT_MS, waitMs = WAIT_DEFAULT_MS, shared = false, signal } = options;
    const slots = parseSlots(options, action);
    checkTtl(ttlMs, action);
    checkWait(waitMs, action);
    checkSignal(signal, action);
    checkClientName(options.holder, 'holder', action);
    signal?.throwIfAborted();
    const { lease = hex(this.#channel.entropy.bytes(16)) } = options;
    checkLease(lease, action);
    const deadline = this.#channel.clock.now() + waitMs;
    const existing =
      options.lease === undefined ? null : await this.#find(lease, errorContext, options.once === true);
    if (existing !== null && existing.lock !== lock)
      throw refusal({ ...errorContext, lock: existing.lock }, CODES.badRequest, 'lease-of-another-lock');
    const session = existing?.session ?? (await this.#open(lease, errorContext));
    this.#announcer.onLease(session, options.holder);
    const resendMs = Math.ceil(Math.min(ttlMs, SESSION_TIMEOUT_MS) / WAITER_MISSED_INTERVALS);
    const mode = shared ? 'shared' : 'exclusive';
    const operation = {
      ...({ type: 'acquire', lock, owner: 1, mode, ttlMs, resendMs, wait: true } as const),
      ...slots,
    };
    let isRequested = false;
    try {
      await this.#wait(session, operation, { errorContext, deadline, signal });
      isRequested = true;
      return this.#toLease(
        lease,
        checkMatches(await this.#requestState(lease, errorContext, 'join'), operation, errorContext),
      );
    } catch (error) {
      // The lock may be granted now or later. If the caller does not know the lease's id, nobody else can end it.
      if (options.lease === undefined && !this.#channel.closed)
        this.#begin(session, CLOSE_OPERATION, CLOSE_REQUEST_NUMBER);
      const isDefinite = error instanceof RefusedError && LEASE_STATE_REASONS.includes(error.reason);
      throw isRequested && !isDefinite ? afterDoubt(error) : error;
    }
  }

  /**
   * Renews a lease for its full `ttlMs`, or keeps a waiting lease in the lock's queue. Any client may renew it. Pass
   * `holder` again, because only the current leader remembers it.
   *
   * @throws RefusedError code 2 with reason lease-ended if the lease has expired or was released
   */
  async renew(lease: string, options: RenewOptions = {}): Promise<Lease> {
    const action = 'Cannot renew the lease';
    checkLease(lease, action);
    CHECK_OPTIONS.renew(options, action);
    checkClientName(options.holder, 'holder', action);
    if (options.token !== undefined) checkNonNegativeInteger(options.token, 'the token', action);
    const leased = await this.#requestState(lease, { action });
    if (options.token !== undefined && (leased.token !== options.token || leased.token === 0))
      throw refusal({ action }, CODES.notHolder, 'lease-ended');
    if (options.holder !== undefined) this.#announcer.onLease(leased.session, options.holder);
    return this.#toLease(lease, leased);
  }

  /**
   * Releases a lease or cancels its wait. The next waiter gets the lock at once.
   *
   * @throws RefusedError code 2 with reason lease-ended if the lease had already ended
   */
  async release(lease: string): Promise<void> {
    const errorContext = { action: 'Cannot release the lease' };
    checkLease(lease, errorContext.action);
    checkNoOptions(arguments[1], errorContext.action);
    const { session } = await this.#requestState(lease, errorContext);
    const outcome = await this.#begin(session, CLOSE_OPERATION, CLOSE_REQUEST_NUMBER).outcome;
    if (outcome.type === 'response') return;
    // The session was alive a moment ago, so either this request ended it or it has just expired.
    if (outcome.type === 'refused' && outcome.code === CODES.sessionEnded) return;
    throw failure(errorContext, outcome, this.#timeoutMs);
  }

  /**
   * Releases the lease of a holder that appears to be gone, unless the lease was renewed in the last `withinMs`
   * milliseconds or another client's `acquire` joined it after this client's. The check and the release are atomic. A
   * leader elected within that time cannot check, and keeps the lease.
   *
   * @returns true if the lease has ended, now or earlier; false if it remains
   */
  async releaseUnlessRenewed(lease: string, withinMs: number): Promise<boolean> {
    const errorContext = { action: 'Cannot release the lease' };
    checkLease(lease, errorContext.action);
    checkWait(withinMs, errorContext.action);
    checkNoOptions(arguments[2], errorContext.action);
    const now = timeWithSuspends(this.#channel.clock);
    const since = now() - withinMs;
    const hints = () => ({ unlessRenewedWithinMs: Math.min(COUNTER_MAX, Math.ceil(now() - since)) });
    const outcome = await this.#start({ type: 'lease', lease, action: 'end' }, hints).outcome;
    if (outcome.type === 'response') return false;
    const error = failure(errorContext, outcome, this.#timeoutMs);
    if (isRefusal(error, 'lease-ended')) return true;
    throw error;
  }

  #toLease(lease: string, { lock, token, ttlMs, sentAt }: LeaseResponse): Lease {
    const remainingMs = sentAt + ttlMs * (1 - CLOCK_DRIFT_MAX) - this.#channel.clock.now();
    const isHeld = token > 0;
    return {
      lease,
      lock,
      token: isHeld ? token : null,
      ttlMs,
      remainingMs: isHeld ? Math.max(0, remainingMs) : 0,
    };
  }

  #start(body: RequestBody, hints?: () => RequestHints): Exchange {
    return this.#channel.start({ body, hints, timeoutMs: this.#timeoutMs });
  }

  /** Requests the state of a lease, which renews it. */
  async #requestState(
    lease: string,
    errorContext: RequestContext,
    action?: 'join' | 'join-once',
  ): Promise<LeaseResponse> {
    const exchange = this.#start({ type: 'lease', lease, ...(action === undefined ? {} : { action }) });
    const outcome = await exchange.outcome;
    if (outcome.type !== 'response' || outcome.body.type !== 'leased')
      throw this.#failure(errorContext, outcome);
    // If the attempt is so old that its send time is no longer recorded, assume that the lease has no time left.
    const sentAt = exchange.sentAt(outcome.body.confirmedAttempt) ?? Number.NEGATIVE_INFINITY;
    return { ...outcome.body, sentAt };
  }

  /** The lease if it holds or awaits a lock, or null. */
  async #find(lease: string, errorContext: RequestContext, once: boolean): Promise<LeaseResponse | null> {
    try {
      return await this.#requestState(lease, errorContext, once ? 'join-once' : 'join');
    } catch (error) {
      const reason = error instanceof RefusedError ? error.reason : null;
      if (reason === 'lease-ended') return null;
      if (reason !== 'lease-used') throw error;
      throw Object.assign(refusal(errorContext, CODES.notHolder, 'lease-ended'), { cause: error });
    }
  }

  async #open(lease: string, errorContext: RequestContext): Promise<number> {
    const hints = () => ({ wantsTable: true });
    const outcome = await this.#start({ type: 'open-session', nonce: lease, profile: 'lease' }, hints)
      .outcome;
    if (outcome.type !== 'response' || outcome.body.type !== 'opened')
      throw this.#failure(errorContext, outcome);
    return outcome.body.session;
  }

  /**
   * Resolves when the lock is granted, or at `deadline`. In the latter case the acquire stays queued on the servers.
   */
  async #wait(
    session: number,
    operation: Acquire,
    options: {
      readonly errorContext: RequestContext;
      readonly deadline: number;
      readonly signal: AbortSignal | undefined;
    },
  ): Promise<void> {
    const { errorContext, deadline, signal } = options;
    const { clock } = this.#channel;
    let isQueued = false;
    const stop = (): void => {
      if (isQueued) exchange.withdraw();
    };
    const exchange = this.#begin(session, operation, ACQUIRE_REQUEST_NUMBER, () => {
      isQueued = true;
      if (clock.now() >= deadline || signal?.aborted === true) exchange.withdraw();
    });
    const timer = clock.after(Math.max(0, deadline - clock.now()), stop);
    signal?.addEventListener('abort', stop, { once: true });
    const outcome = await exchange.outcome;
    timer.cancel();
    signal?.removeEventListener('abort', stop);
    signal?.throwIfAborted();
    if (outcome.type === 'withdrawn' && isQueued && !this.#channel.closed) return;
    if (outcome.type === 'withdrawn' && outcome.isIndefinite)
      throw failure(errorContext, outcome, this.#timeoutMs);
    // Any grant from an earlier attempt has ended with the lease's session.
    if (outcome.type === 'refused' && outcome.code === CODES.sessionEnded)
      throw refusal(errorContext, CODES.notHolder, 'lease-ended');
    if (outcome.type !== 'response' || outcome.body.type !== 'answer')
      throw this.#failure(errorContext, outcome);
    const { code, reason, value } = outcome.body.answer;
    if (code !== CODES.done) throw refusal({ ...errorContext, currentToken: value }, code, reason);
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
      backoff: adaptiveBackoff(entropy, isWaiting ? operation.resendMs : null),
      timeoutMs: this.#timeoutMs,
      blocking: isWaiting,
      ...(onAck === undefined ? {} : { onAck }),
    });
  }

  #failure(errorContext: RequestContext, outcome: Outcome): Error {
    if (outcome.type === 'response') return new Error(`unreachable: ${outcome.body.type}`);
    if (outcome.type === 'withdrawn') return lateUseError(`${errorContext.action}: the client was closed`);
    return failure(errorContext, outcome, this.#timeoutMs);
  }
}

/** Throws if the lease is for a different lock or mode than requested, because another client has reused its id. */
function checkMatches(
  leased: LeaseResponse,
  requested: Acquire,
  errorContext: RequestContext,
): LeaseResponse {
  const { lock, sharing = requested } = leased;
  if (lock !== requested.lock)
    throw refusal({ ...errorContext, lock }, CODES.badRequest, 'lease-of-another-lock');
  if (sharing.mode !== requested.mode || sharing.slots !== requested.slots)
    throw refusal(errorContext, CODES.badRequest, 'lease-of-another-mode');
  return leased;
}

function checkLease(lease: string, action: string): void {
  if (typeof lease === 'string' && LEASE_PATTERN.test(lease)) return;
  throw new UsageError(`${action}: a lease is 32 hexadecimal digits in lower case`);
}
