/**
 * The client's session pool. A sequenced request waits here for capacity in a session, and then runs in that session.
 *
 * The client opens a session on demand and closes it in `close`. One session with a slot table is enough. If the
 * servers use windows, the client may open more (session-demand.ts).
 *
 * Invariants:
 *
 * - A request that may have started in one session is never sent in another, unless it has an idempotency key.
 * - After such a move, only a cached result is definite: every other failure is an unknown outcome.
 * - The queue of waiting requests is bounded.
 * - The client opens one session at a time.
 */

import { ChurnSet } from '../../base/churn.ts';
import { CODES } from '../../base/codes.ts';
import { type BrambleError, RefusedError, UnreachableError, UsageError } from '../../base/errors.ts';
import {
  BUSY_RECORD_BYTES_MAX,
  CLIENT_QUEUE_MAX,
  CLOSE_TIMEOUT_MS,
  LARGE_SHARE_BYTES,
  SESSION_WINDOW,
} from '../../base/limits.ts';
import type { Timer } from '../../base/ports.ts';
import type { Answer, Operation, SessionProfile } from '../../state-machine/commands.ts';
import { adaptivePace, type Backoff } from '../request/backoff.ts';
import type { Channel } from '../request/channel.ts';
import type { Outcome } from '../request/exchange.ts';
import { afterDoubt, keyedRetry, UNCACHED_REASONS } from '../request/indefinite-errors.ts';
import { type About, connectivityHint, failure, inWords, readFailure, refusal } from '../request/outcome.ts';
import { mayRetryInNewSession } from '../request/retry-policy.ts';
import { contentBytes, InFlightRequests } from './in-flight.ts';
import type { Need } from './request-numbers.ts';
import type { BeginOptions, Session, StartedRequest } from './session.ts';
import { SessionDemand } from './session-demand.ts';
import { SessionOpener } from './session-opener.ts';

export interface SessionsOptions {
  readonly timeoutMs: number;
  readonly profile: SessionProfile;
  /** The backoff of every request; adaptive by default. */
  readonly pace?: Backoff;
}

/** A request that needs capacity in `session`, or in any session if that is null. */
export interface Admission {
  readonly need: Need;
  /**
   * The request's share of the budget for large records and values, in units of LARGE_SHARE_BYTES; 0 if it is small.
   */
  readonly large: number;
  readonly session: Session | null;
  readonly about: About;
  /**
   * How long it may be queued. By default this is the client's timeout, extended while servers complete other requests.
   */
  readonly timeoutMs?: number;
}

interface Job extends Admission {
  readonly since: number;
  timer: Timer;
  start(session: Session): void;
  fail(error: BrambleError): void;
}

export interface PerformOptions {
  /** Restricts the request to this session. */
  readonly session?: Session;
  readonly need?: Need;
  /** Called just before the request is sent. If it throws, the request is not sent. */
  readonly onStart?: () => void;
  /**
   * If set, a request that times out is retried in the background with the same sequence number. Called with its late
   * result, or with null if it was refused or its session has ended.
   */
  readonly onLate?: (answer: Answer | null) => void;
  /** For a release with `onLate`: the leader may defer it, and its acknowledgement then counts as the result. */
  readonly mayDefer?: boolean;
}

/** The result of a deferred release. Callers compare it by identity. */
export const RELEASE_DEFERRED: Answer = { code: CODES.done, reason: 'none', value: 0, ttlMs: 0 };

const isDeferred = (outcome: Outcome): boolean =>
  outcome.type === 'response' && outcome.body.type === 'released-early';

export class Sessions {
  readonly #channel: Channel;
  readonly #options: SessionsOptions;
  readonly #pace: Backoff;
  readonly #sessions: Session[] = [];
  readonly #opener: SessionOpener;
  readonly #more: SessionDemand;
  readonly #inFlight: InFlightRequests;
  /** The queued requests in arrival order: those that any session may take, and those restricted to one session. */
  readonly #jobs = new ChurnSet<Job>();
  readonly #boundJobs = new ChurnSet<Job>();
  /** The budget used by large requests in flight. It is bounded, because too many at once would all time out. */
  #largeSent = 0;
  #closed = false;

  /** Called with each session that has ended, and the reason. All locks held in it are lost. */
  onSessionEnd: (session: Session, why: string) => void = () => {};

  constructor(channel: Channel, options: SessionsOptions) {
    this.#channel = channel;
    this.#options = options;
    this.#pace = options.pace ?? adaptivePace(channel.entropy);
    this.#inFlight = new InFlightRequests(channel);
    this.#more = new SessionDemand(channel.clock, this.#sessions, (session) => this.#close(session));
    this.#opener = new SessionOpener(channel, { ...options, pace: this.#pace }, (session) => ({
      onCapacity: () => this.#onCapacity(session()),
      onEnd: (why) => this.#onEnd(session(), why),
    }));
    // In a different cluster the same session id may belong to another client.
    channel.onOtherCluster = (address) => {
      const why = `a server of a different cluster responded at ${address}; check the list of servers`;
      for (const session of [...this.#sessions]) session.end(why);
    };
  }

  /** Opens a session if there is none. */
  async open(about: About): Promise<void> {
    await this.place({ need: 'ordinary', large: 0, session: null, about }, () => {});
  }

  /** True if the servers use slot tables, as they do from cluster version 3. Opens a session if there is none. */
  hasTable(about: About): Promise<boolean> {
    return this.place({ need: 'ordinary', large: 0, session: null, about }, ({ hasTable }) => hasTable);
  }

  /**
   * Performs one sequenced request and returns its result, whatever its code. If the session ended before the request
   * started, the client retries it in another session.
   *
   * @throws UnreachableError if no server responded and the request was not executed
   * @throws UnknownOutcomeError if the request may have been executed, but no response arrived
   * @throws RefusedError if a server refused to start it
   */
  perform(about: About, operation: Operation, options: PerformOptions = {}): Promise<Answer> {
    const bytes = contentBytes(operation);
    return this.#inFlight.during(bytes, async () => {
      const since = this.#channel.clock.now();
      // The coursework profile must report an ended session to its caller.
      const mayMove = options.session === undefined && this.#options.profile !== 'coursework';
      const onRetry = operation.type === 'once' ? keyedRetry(this.#channel, about, options.onStart) : null;
      let isIndefinite = false;
      try {
        for (;;) {
          const how = isIndefinite && onRetry !== null ? { ...options, onStart: onRetry } : options;
          const outcome = await this.#performOnce(about, operation, how, { since, bytes });
          if (outcome.type === 'response' && outcome.body.type === 'answer') {
            const { answer } = outcome.body;
            if (isIndefinite && UNCACHED_REASONS.includes(answer.reason))
              throw refusal(about, answer.code, answer.reason);
            return answer;
          }
          if (isDeferred(outcome)) return RELEASE_DEFERRED;
          if (outcome.type === 'response') throw new Error(`unreachable: ${outcome.body.type}`);
          if (!mayRetryInNewSession(outcome, onRetry !== null) || !mayMove || this.#leftMs(since) <= 0)
            throw failure(about, outcome, this.#options.timeoutMs);
          isIndefinite ||= outcome.isIndefinite;
        }
      } catch (error) {
        throw isIndefinite ? afterDoubt(error) : error;
      }
    });
  }

  async #performOnce(
    about: About,
    operation: Operation,
    options: PerformOptions,
    { since, bytes }: { readonly since: number; readonly bytes: number },
  ): Promise<Outcome> {
    const { need = 'ordinary', session = null, onStart, onLate, mayDefer = false } = options;
    // Limit the large requests in flight: more would only wait for the servers' disks.
    const large = bytes > BUSY_RECORD_BYTES_MAX ? Math.ceil(bytes / LARGE_SHARE_BYTES) : 0;
    const job = { need, session, about, large };
    const start = (placed: Session): StartedRequest => {
      onStart?.();
      this.#largeSent += large;
      const keep = onLate !== undefined;
      return placed.begin(operation, { pace: this.#pace, timeoutMs: this.#leftMs(since), keep, mayDefer });
    };
    const begun = this.admitNow(job, start) ?? (await this.place(job, start));
    const outcome = await begun.exchange.outcome;
    if (large > 0) {
      this.#largeSent -= large;
      this.#pump();
    }
    if (onLate === undefined || isDeferred(outcome)) return outcome;
    const isLate = outcome.type === 'timed-out' && !begun.session.ended;
    const answer = outcome.type === 'response' && outcome.body.type === 'answer' ? outcome.body.answer : null;
    if (isLate) void begun.session.insist(begun, operation).then(onLate);
    else begun.session.finish(begun.sequence, answer);
    if (!isLate && answer === null) onLate(null);
    return outcome;
  }

  /**
   * The fast path: calls `start` if a session has capacity and no earlier request is queued. Otherwise returns null
   * without queueing.
   */
  admitNow<T>(job: Admission, start: (session: Session) => T): T | null {
    const free = this.#freeNow(job);
    return free === null ? null : start(free);
  }

  #hint(): string {
    return connectivityHint(this.#channel.endpoint, this.#channel.tracker.servers);
  }

  /** Calls `start` as soon as a session has capacity. If `job` names a session, only that one is used. */
  place<T>(job: Admission, start: (session: Session) => T): Promise<T> {
    const { clock } = this.#channel;
    const { timeoutMs = this.#options.timeoutMs } = job;
    return new Promise((resolve, reject) => {
      const free = this.#freeNow(job);
      if (free !== null) return resolve(start(free));
      if (this.#closed) throw new UsageError(`${job.about.action}: the client is closed`);
      if (this.#jobs.size + this.#boundJobs.size >= CLIENT_QUEUE_MAX) {
        throw new RefusedError(
          `${job.about.action}: this client already has ${CLIENT_QUEUE_MAX} requests queued`,
          CODES.unavailable,
          'queue-full',
        );
      }
      const jobs = job.session === null ? this.#jobs : this.#boundJobs;
      const drop = (): void => {
        queued.timer.cancel();
        jobs.delete(queued);
      };
      const timedOut = (): void => {
        const leftMs = this.#leftMs(queued.since);
        if (
          leftMs > 0 &&
          job.timeoutMs === undefined &&
          job.session === null &&
          this.#willHaveCapacity(job.need)
        ) {
          queued.timer = clock.after(leftMs, timedOut);
          return;
        }
        const hint =
          this.#sessions.length === 0 && this.#opener.exchange?.refusal === null ? this.#hint() : '';
        const message = `${job.about.action}: not sent within ${timeoutMs} ms, ${this.#whyNot(job.about)}`;
        queued.fail(new UnreachableError(`${message}; the request was not executed${hint}`));
      };
      const queued: Job = {
        ...job,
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
      jobs.add(queued);
      this.#pump();
    });
  }

  /** The time until a request's deadline. The timeout restarts whenever a server completes a sequenced request. */
  #leftMs(since: number): number {
    const { answeredAt, clock } = this.#channel;
    return Math.max(since, answeredAt) + this.#options.timeoutMs - clock.now();
  }

  /** Explains, for an error message, why a request stayed in the queue. */
  #whyNot(about: About): string {
    if (this.#more.isAtLimit) {
      return 'this client has reached its limit of held and awaited locks; release some, or open another client';
    }
    const { exchange } = this.#opener;
    const isAnswered = this.#sessions.length > 0 && this.#channel.tracker.tours === 0;
    if (exchange === null) {
      return isAnswered ? 'too many of its requests are unanswered' : 'no server responded';
    }
    const { refusal } = exchange;
    if (refusal === null && isAnswered)
      return 'the client submitted more requests than the cluster can process in that time';
    const said = refusal === null ? 'no server responded' : inWords(refusal, about);
    return `${said} (last tried: ${this.#channel.tracker.current})`;
  }

  #pump(): void {
    for (const job of this.#boundJobs) {
      const session = job.session as Session;
      if (session.ended) {
        job.fail(failure(job.about, { type: 'withdrawn', isIndefinite: false }, this.#options.timeoutMs));
      } else if (session.hasCapacity(job.need)) job.start(session);
    }
    let mustOpen = false;
    let isSlowedDown = false;
    // The kinds of request for which no session has capacity. This runs after every response, with up to thousands of
    // queued requests, so the sessions are searched only once for each kind.
    const full = new Set<Need>();
    for (const job of this.#jobs) {
      if (job.large > 0 && this.#largeSent >= SESSION_WINDOW) continue;
      const session = full.has(job.need) ? null : this.#sessionWithCapacity(job.need);
      if (session !== null) {
        job.start(session);
        continue;
      }
      isSlowedDown ||= job.large === 0;
      if (full.has(job.need)) continue;
      full.add(job.need);
      mustOpen ||= !this.#willHaveCapacity(job.need);
      // If not even an ordinary request fits, no later request can start either.
      if (this.#sessionWithCapacity('ordinary') === null) break;
    }
    mustOpen ||= isSlowedDown && this.#more.wouldHelp(this.#jobs.size);
    if (mustOpen && !this.#closed && !this.#more.isAtLimit) void this.#open();
  }

  /** The session in which the request can begin now without overtaking an earlier one, or null. */
  #freeNow({ need, session, large }: Admission): Session | null {
    if (this.#closed || (large > 0 && this.#largeSent >= SESSION_WINDOW)) return null;
    if (session === null) return this.#jobs.size === 0 ? this.#sessionWithCapacity(need) : null;
    return this.#boundJobs.size === 0 && session.hasCapacity(need) ? session : null;
  }

  #sessionWithCapacity(need: Need): Session | null {
    return this.#sessions.find((session) => session.hasCapacity(need)) ?? null;
  }

  /** True if some session will have capacity once its requests in flight complete. */
  #willHaveCapacity(need: Need): boolean {
    return this.#sessions.some((session) => session.willHaveCapacity(need));
  }

  async #open(): Promise<void> {
    if (this.#opener.exchange !== null) return;
    const since = this.#channel.clock.now();
    const opened = await this.#opener.open();
    if ('session' in opened) this.#sessions.push(opened.session);
    else {
      const { failed } = opened;
      for (const job of [...this.#jobs]) {
        const over = failed.type === 'refused' || job.since <= since;
        if (over && !this.#willHaveCapacity(job.need))
          job.fail(readFailure(job.about, failed, this.#options.timeoutMs));
      }
      this.#more.wasRefused();
    }
    this.#pump();
  }

  #onCapacity(session: Session): void {
    if (this.#jobs.size + this.#boundJobs.size > 0) this.#pump();
    if (!this.#closed) this.#more.noteIdle(session);
  }

  #onEnd(session: Session, why: string): void {
    this.#remove(session);
    const isMissed = !this.#closed && !session.idle;
    if (isMissed) this.#channel.logger.log('warn', 'session ended', { session: session.id });
    this.onSessionEnd(session, why);
  }

  #remove(session: Session): void {
    const at = this.#sessions.indexOf(session);
    if (at >= 0) this.#sessions.splice(at, 1);
  }

  #close(session: Session): void {
    this.#remove(session);
    void this.#farewell(session).then(() => session.end());
  }

  #farewell(session: Session, timeoutMs = CLOSE_TIMEOUT_MS): Promise<Outcome> {
    const options: BeginOptions = {
      pace: this.#pace,
      timeoutMs: Math.min(timeoutMs, this.#options.timeoutMs),
    };
    return session.begin({ type: 'close-session' }, options).exchange.outcome;
  }

  /**
   * Waits for the requests in flight, then closes the sessions, which releases every lock. It must wait, because a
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
    this.#more.close();
    const isFinished = await this.#inFlight.over();
    for (const job of [...this.#jobs, ...this.#boundJobs])
      job.fail(new UsageError(`${job.about.action}: the client is closed; the request was not executed`));
    if (!isFinished) {
      for (const session of [...this.#sessions]) session.end();
      return null;
    }
    // A pending release may leave a session without capacity for the close request. That session expires by itself.
    const open = this.#sessions.filter((session) => session.hasCapacity('ending'));
    const farewells = open.map((session) => this.#farewell(session, timeoutMs));
    const outcomes = await Promise.all(farewells);
    for (const session of [...this.#sessions]) session.end();
    for (const outcome of outcomes) {
      if (outcome.type === 'response') continue;
      // A session that had already ended needs no closing, and its end was reported before.
      if (outcome.type !== 'refused' || outcome.code !== CODES.sessionEnded) return outcome;
    }
    return null;
  }
}
