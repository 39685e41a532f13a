/**
 * The client's current session. A sequenced request waits here for capacity in it, and then runs in it.
 *
 * The client opens a session on demand, opens the next one when that has ended, and closes it in `close`.
 *
 * Invariants:
 *
 * - A request that may have started in one session is never sent in another, unless it has an idempotency key.
 * - After a retry in another session, only a cached result is definite: every other failure is an unknown outcome.
 * - The queue of waiting requests is bounded.
 * - The client has at most one session.
 */

import { ChurnSet } from '../../base/churn.ts';
import { CODES } from '../../base/codes.ts';
import {
  type BrambleError,
  lateUseError,
  notExecuted,
  RefusedError,
  UnreachableError,
} from '../../base/errors.ts';
import {
  CLIENT_QUEUE_MAX,
  CLOSE_TIMEOUT_MS,
  LARGE_RECORD_UNIT_BYTES,
  LARGE_RECORD_UNITS_MAX,
  SMALL_RECORD_BYTES_MAX,
} from '../../base/limits.ts';
import type { Timer } from '../../base/ports.ts';
import type { Operation, OperationResult, SessionProfile } from '../../state-machine/commands.ts';
import type { Backoff } from '../request/backoff.ts';
import type { Channel } from '../request/channel.ts';
import type { Outcome } from '../request/exchange.ts';
import { afterDoubt, idempotentRetryGuard, UNCACHED_REASONS } from '../request/indefinite-errors.ts';
import {
  connectivityHint,
  describeReason,
  failure,
  type RequestContext,
  readFailure,
  refusal,
} from '../request/outcome.ts';
import { mayRetryInNewSession } from '../request/retry-policy.ts';
import { contentBytes, InFlightRequests } from './in-flight.ts';
import type { RequestKind } from './request-numbers.ts';
import type { BeginOptions, Session, StartedRequest } from './session.ts';
import { SessionOpener } from './session-opener.ts';

export interface SessionsOptions {
  readonly timeoutMs: number;
  readonly profile: SessionProfile;
  /** The backoff of every request; adaptive by default. */
  readonly backoff?: Backoff;
}

/** A request that needs capacity in `session`, or in any session if that is null. */
export interface Admission {
  readonly kind: RequestKind;
  /**
   * The request's share of the budget for large records and values, in units of LARGE_RECORD_UNIT_BYTES; 0 if it is small.
   */
  readonly largeUnits: number;
  readonly session: Session | null;
  readonly errorContext: RequestContext;
  /**
   * How long it may be queued. By default this is the client's timeout, extended while servers complete other requests.
   */
  readonly timeoutMs?: number;
}

interface QueuedRequest extends Admission {
  readonly since: number;
  timer: Timer;
  start(session: Session): void;
  fail(error: BrambleError): void;
}

export interface PerformOptions {
  /** Restricts the request to this session. */
  readonly session?: Session;
  readonly kind?: RequestKind;
  /** Called just before the request is sent. If it throws, the request is not sent. */
  readonly onStart?: () => void;
  /**
   * If set, a request that times out is retried in the background with the same sequence number. Called with its late
   * result, or with null if it was refused or its session has ended.
   */
  readonly onLate?: (result: OperationResult | null) => void;
  /** For a release with `onLate`: the leader may defer it, and its acknowledgement then counts as the result. */
  readonly mayDefer?: boolean;
}

/** The result of a deferred release. Callers compare it by identity. */
export const RELEASE_DEFERRED: OperationResult = { code: CODES.done, reason: 'none', value: 0, ttlMs: 0 };

const isDeferred = (outcome: Outcome): boolean =>
  outcome.type === 'response' && outcome.body.type === 'release-deferred';

export class Sessions {
  readonly #channel: Channel;
  readonly #options: SessionsOptions;
  #session: Session | null = null;
  #isOpening = false;
  readonly #opener: SessionOpener;
  readonly #inFlight: InFlightRequests;
  /** The queued requests in arrival order: those that any session may take, and those restricted to one session. */
  readonly #queue = new ChurnSet<QueuedRequest>();
  readonly #sessionBoundQueue = new ChurnSet<QueuedRequest>();
  /** The budget used by large requests in flight. It is bounded, because too many at once would all time out. */
  #largeUnitsInFlight = 0;
  #closed = false;

  /** Called with each session that has ended, and the reason. All locks held in it are lost. */
  onSessionEnd: (session: Session, reason: string) => void = () => {};

  /** Called before `perform` sends an operation. */
  onPerform: (session: Session, operation: Operation) => void = () => {};

  constructor(channel: Channel, options: SessionsOptions) {
    this.#channel = channel;
    this.#options = options;
    this.#inFlight = new InFlightRequests(channel);
    this.#opener = new SessionOpener(channel, options, (session) => ({
      onCapacity: () => this.#onCapacity(),
      onEnd: (reason) => this.#onEnd(session(), reason),
    }));
    // In a different cluster the same session id may belong to another client.
    channel.onOtherCluster = (address) => {
      const reason = `a server of a different cluster responded at ${address}; check the list of servers`;
      this.#session?.end(reason);
    };
  }

  /** Opens a session if there is none. */
  async open(errorContext: RequestContext): Promise<void> {
    await this.admit({ kind: 'ordinary', largeUnits: 0, session: null, errorContext }, () => {});
  }

  /**
   * Performs one sequenced request and returns its result, whatever its code. If the session ended before the request
   * started, the client retries it in another session.
   *
   * @throws UnreachableError if no server responded and the request was not executed
   * @throws UnknownOutcomeError if the request may have been executed, but no response arrived
   * @throws RefusedError if a server refused to start it
   */
  perform(
    errorContext: RequestContext,
    operation: Operation,
    options: PerformOptions = {},
  ): Promise<OperationResult> {
    const bytes = contentBytes(operation);
    return this.#inFlight.track(bytes, async () => {
      const since = this.#channel.clock.now();
      // The coursework profile must report an ended session to its caller.
      const maySwitchSession = options.session === undefined && this.#options.profile !== 'coursework';
      const onRetry =
        operation.type === 'once' ? idempotentRetryGuard(this.#channel, errorContext, options.onStart) : null;
      let isIndefinite = false;
      try {
        for (;;) {
          const attemptOptions =
            isIndefinite && onRetry !== null ? { ...options, onStart: onRetry } : options;
          const outcome = await this.#performOnce(errorContext, operation, attemptOptions, { since, bytes });
          if (outcome.type === 'response' && outcome.body.type === 'answer') {
            const { answer: result } = outcome.body;
            if (isIndefinite && UNCACHED_REASONS.includes(result.reason))
              throw refusal(errorContext, result.code, result.reason);
            return result;
          }
          if (isDeferred(outcome)) return RELEASE_DEFERRED;
          if (outcome.type === 'response') throw new Error(`unreachable: ${outcome.body.type}`);
          if (
            !mayRetryInNewSession(outcome, onRetry !== null) ||
            !maySwitchSession ||
            this.#remainingMs(since) <= 0
          )
            throw failure(errorContext, outcome, this.#options.timeoutMs);
          isIndefinite ||= outcome.isIndefinite;
        }
      } catch (error) {
        throw isIndefinite ? afterDoubt(error) : error;
      }
    });
  }

  async #performOnce(
    errorContext: RequestContext,
    operation: Operation,
    options: PerformOptions,
    { since, bytes }: { readonly since: number; readonly bytes: number },
  ): Promise<Outcome> {
    const { kind = 'ordinary', session = null, onStart, onLate, mayDefer = false } = options;
    // Limit the large requests in flight: more would only wait for the servers' disks.
    const largeUnits = bytes > SMALL_RECORD_BYTES_MAX ? Math.ceil(bytes / LARGE_RECORD_UNIT_BYTES) : 0;
    const request: Admission = { kind, session, errorContext, largeUnits };
    const start = (target: Session): StartedRequest | { readonly gathered: Promise<Outcome> } => {
      onStart?.();
      this.onPerform(target, operation);
      this.#largeUnitsInFlight += largeUnits;
      const timeoutMs = this.#remainingMs(since);
      if (operation.type === 'append' && target.mayGather(operation))
        return { gathered: target.gather(operation, timeoutMs) };
      const finishManually = onLate !== undefined;
      return target.begin(operation, { backoff: this.#options.backoff, timeoutMs, finishManually, mayDefer });
    };
    const started = this.admitNow(request, start) ?? (await this.admit(request, start));
    if ('gathered' in started) return await started.gathered;
    const outcome = await started.exchange.outcome;
    if (largeUnits > 0) {
      this.#largeUnitsInFlight -= largeUnits;
      this.#dispatch();
    }
    if (onLate === undefined || isDeferred(outcome)) return outcome;
    const isLate = outcome.type === 'timed-out' && !started.session.ended;
    const result = outcome.type === 'response' && outcome.body.type === 'answer' ? outcome.body.answer : null;
    if (isLate) void started.session.retryUntilResult(started, operation).then(onLate);
    else started.session.finish(started.sequence);
    if (!isLate && result === null) onLate(null);
    return outcome;
  }

  /**
   * The fast path: calls `start` if a session has capacity and no earlier request is queued. Otherwise returns null
   * without queueing.
   */
  admitNow<T>(request: Admission, start: (session: Session) => T): T | null {
    const available = this.#availableSession(request);
    return available === null ? null : start(available);
  }

  /** Calls `start` as soon as a session has capacity. If `request` names a session, only that one is used. */
  admit<T>(request: Admission, start: (session: Session) => T): Promise<T> {
    const { clock } = this.#channel;
    const { timeoutMs = this.#options.timeoutMs } = request;
    return new Promise((resolve, reject) => {
      const available = this.#availableSession(request);
      if (available !== null) return resolve(start(available));
      if (this.#closed) throw lateUseError(`${request.errorContext.action}: the client is closed`);
      if (this.#queue.size + this.#sessionBoundQueue.size >= CLIENT_QUEUE_MAX) {
        throw new RefusedError(
          `${request.errorContext.action}: this client already has ${CLIENT_QUEUE_MAX} requests queued`,
          CODES.unavailable,
          'queue-full',
        );
      }
      const queue = request.session === null ? this.#queue : this.#sessionBoundQueue;
      const drop = (): void => {
        queued.timer.cancel();
        queue.delete(queued);
      };
      const timedOut = (): void => {
        const remainingMs = this.#remainingMs(queued.since);
        if (
          remainingMs > 0 &&
          request.timeoutMs === undefined &&
          request.session === null &&
          this.#session !== null
        ) {
          queued.timer = clock.after(remainingMs, timedOut);
          return;
        }
        const isUnanswered = this.#session === null && this.#opener.exchange?.refusal === null;
        const hint = isUnanswered ? connectivityHint(this.#channel) : '';
        const message = `${request.errorContext.action}: not sent within ${timeoutMs} ms, ${this.#explainDelay(request.errorContext)}`;
        queued.fail(notExecuted((text) => new UnreachableError(text), message, hint));
      };
      const queued: QueuedRequest = {
        ...request,
        since: clock.now(),
        timer: Number.isFinite(timeoutMs) ? clock.after(timeoutMs, timedOut) : { cancel: () => {} },
        start: (session) => {
          drop();
          try {
            resolve(start(session));
          } catch (error) {
            reject(error);
          }
        },
        fail: (error) => {
          drop();
          reject(error);
        },
      };
      queue.add(queued);
      this.#dispatch();
    });
  }

  /** The time until a request's deadline. The timeout restarts whenever a server completes a sequenced request. */
  #remainingMs(since: number): number {
    const { lastResultAt, clock } = this.#channel;
    return Math.max(since, lastResultAt) + this.#options.timeoutMs - clock.now();
  }

  /** Explains, for an error message, why a request stayed in the queue. */
  #explainDelay(errorContext: RequestContext): string {
    const { exchange } = this.#opener;
    const isResponsive = this.#session !== null && this.#channel.tracker.failedRounds === 0;
    if (exchange === null) {
      return isResponsive ? 'too many of its requests are unanswered' : 'no server responded';
    }
    const { refusal } = exchange;
    const cause = refusal === null ? 'no server responded' : describeReason(refusal, errorContext);
    return `${cause} (last tried: ${this.#channel.tracker.current})`;
  }

  #dispatch(): void {
    for (const request of this.#sessionBoundQueue) {
      const session = request.session as Session;
      if (session.ended) {
        request.fail(
          failure(request.errorContext, { type: 'withdrawn', isIndefinite: false }, this.#options.timeoutMs),
        );
      } else if (session.hasCapacity(request.kind)) request.start(session);
    }
    for (const request of this.#queue) {
      if (request.largeUnits > 0 && this.#largeUnitsInFlight >= LARGE_RECORD_UNITS_MAX) continue;
      const session = this.#sessionWithCapacity(request.kind);
      if (session === null) break;
      request.start(session);
    }
    if (this.#session === null && this.#queue.size > 0 && !this.#closed) void this.#open();
  }

  /** The session in which the request can begin now without overtaking an earlier one, or null. */
  #availableSession({ kind, session, largeUnits }: Admission): Session | null {
    if (this.#closed || (largeUnits > 0 && this.#largeUnitsInFlight >= LARGE_RECORD_UNITS_MAX)) return null;
    if (session === null) return this.#queue.size === 0 ? this.#sessionWithCapacity(kind) : null;
    return this.#sessionBoundQueue.size === 0 && session.hasCapacity(kind) ? session : null;
  }

  #sessionWithCapacity(kind: RequestKind): Session | null {
    return this.#session?.hasCapacity(kind) === true ? this.#session : null;
  }

  async #open(): Promise<void> {
    if (this.#isOpening) return;
    this.#isOpening = true;
    const since = this.#channel.clock.now();
    const opened = await this.#opener.open();
    this.#isOpening = false;
    if ('session' in opened) this.#session = opened.session;
    else {
      const { failed } = opened;
      for (const request of [...this.#queue]) {
        if (failed.type === 'refused' || request.since <= since)
          request.fail(readFailure(request.errorContext, failed, this.#options.timeoutMs));
      }
    }
    this.#dispatch();
  }

  #onCapacity(): void {
    if (this.#queue.size + this.#sessionBoundQueue.size > 0) this.#dispatch();
  }

  #onEnd(session: Session, reason: string): void {
    this.#session = null;
    const wasInUse = !this.#closed && !session.idle;
    if (wasInUse) this.#channel.logger.log('warn', 'session ended', { session: session.id });
    this.onSessionEnd(session, reason);
  }

  #sendClose(session: Session, timeoutMs = CLOSE_TIMEOUT_MS): Promise<Outcome> {
    const options: BeginOptions = {
      backoff: this.#options.backoff,
      timeoutMs: Math.min(timeoutMs, this.#options.timeoutMs),
    };
    return session.begin({ type: 'close-session' }, options).exchange.outcome;
  }

  /**
   * Waits for the requests in flight, then closes the session, which releases every lock. It must wait, because a
   * release is sent only after the appends under its lock have completed.
   *
   * A session whose close request times out expires on the servers. If the servers do not respond, the requests in
   * flight soon fail, with an unknown outcome if they were sent.
   *
   * @returns the outcome of a failed close request, or null
   */
  async close(timeoutMs?: number): Promise<Exclude<Outcome, { type: 'response' }> | null> {
    if (this.#closed) return null;
    this.#closed = true;
    const isFinished = await this.#inFlight.drain();
    for (const request of [...this.#queue, ...this.#sessionBoundQueue])
      request.fail(notExecuted(lateUseError, `${request.errorContext.action}: the client is closed`));
    const session = this.#session;
    const outcome = isFinished && session !== null ? await this.#sendClose(session, timeoutMs) : null;
    session?.end();
    if (outcome === null || outcome.type === 'response') return null;
    // A session that had already ended needs no closing, and its end was reported before.
    return outcome.type === 'refused' && outcome.code === CODES.sessionEnded ? null : outcome;
  }
}
