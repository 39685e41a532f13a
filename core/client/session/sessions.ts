/**
 * Numbered requests. Each one waits for a place in a session, begins there, and gets its answer.
 *
 * The client opens a session for the first request that needs one, and closes it when the client closes. One session
 * with a table of open requests is enough. If the servers keep a window instead, the client may open more
 * (session-demand.ts).
 *
 * Invariants:
 *
 * - A request that may have been begun in one session is never sent in another, unless it has an idempotency key.
 * - After such a move, only a stored answer ends the doubt: every other failure is an unknown outcome.
 * - The queue of requests that wait for a place is bounded.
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
import { contentBytes } from '../data/idempotent-writes.ts';
import { adaptivePace, type Pace } from '../request/backoff.ts';
import type { Channel } from '../request/channel.ts';
import type { Outcome } from '../request/exchange.ts';
import { afterDoubt, keyedRetry, NOT_REMEMBERED } from '../request/indefinite-errors.ts';
import { type About, failure, hintOf, inWords, readFailure, refusal } from '../request/outcome.ts';
import { UnderWay } from './in-flight.ts';
import type { Need } from './request-numbers.ts';
import type { Begun, Session } from './session.ts';
import { MoreSessions } from './session-demand.ts';
import { SessionOpener } from './session-opener.ts';

export interface SessionsOptions {
  readonly timeoutMs: number;
  readonly profile: SessionProfile;
  /** The pace of every request; by default it adapts to the round trip. */
  readonly pace?: Pace;
}

/** A request that needs a place: in `session` alone, or in any session if that is null. */
export interface Placing {
  readonly need: Need;
  /** How much it takes of the room for large records and values, in units of LARGE_SHARE_BYTES; 0 for all other requests. */
  readonly large: number;
  readonly session: Session | null;
  readonly about: About;
  /**
   * How long it may wait for its place, in milliseconds. By default it waits for the client's timeout, and longer while
   * servers answer other requests.
   */
  readonly timeoutMs?: number;
}

interface Job extends Placing {
  readonly since: number;
  timer: Timer;
  start(session: Session): void;
  fail(error: BrambleError): void;
}

export interface PerformOptions {
  /** The request may begin in this session alone. */
  readonly session?: Session;
  readonly need?: Need;
  /** Called just before the request is sent. If it throws, the request is not sent. */
  readonly onStart?: () => void;
  /**
   * Called with the late answer of a request that got none in time: the client repeats the request under its number
   * until a server has answered it. The answer is null if the request was refused or its session has ended.
   */
  readonly onLate?: (answer: Answer | null) => void;
  /** For a release, beside `onLate`: the leader's early acknowledgement counts as the answer. */
  readonly mayBeEarly?: boolean;
}

/** The answer to a release that the leader has acknowledged but not written yet. Callers compare it by identity. */
export const RELEASED_EARLY: Answer = { code: CODES.done, reason: 'none', value: 0, ttlMs: 0 };

const isEarly = (outcome: Outcome): boolean =>
  outcome.type === 'response' && outcome.body.type === 'released-early';

export class Sessions {
  readonly #channel: Channel;
  readonly #options: SessionsOptions;
  readonly #pace: Pace;
  readonly #sessions: Session[] = [];
  readonly #opener: SessionOpener;
  readonly #more: MoreSessions;
  readonly #underWay: UnderWay;
  /**
   * The requests that wait for a place, in the order of their arrival: those that any session may take, and those that
   * belong to one session.
   */
  readonly #jobs = new ChurnSet<Job>();
  readonly #boundJobs = new ChurnSet<Job>();
  /**
   * The room taken by large records that are sent and not answered. It is bounded, because too many at a time would all
   * be answered too late.
   */
  #largeSent = 0;
  #closed = false;

  /** Called with each session that has ended, and the reason. All locks held in it are lost. */
  onSessionEnd: (session: Session, why: string) => void = () => {};

  constructor(channel: Channel, options: SessionsOptions) {
    this.#channel = channel;
    this.#options = options;
    this.#pace = options.pace ?? adaptivePace(channel.entropy);
    this.#underWay = new UnderWay(channel);
    this.#more = new MoreSessions(channel.clock, this.#sessions, (session) => this.#close(session));
    this.#opener = new SessionOpener(channel, { ...options, pace: this.#pace }, (session) => ({
      onRoom: () => this.#onRoom(session()),
      onEnd: (why) => this.#onEnd(session(), why),
    }));
    // A session of the other cluster may have the same number, but belong to another client.
    channel.onOtherCluster = (address) => {
      const why = `a server of another cluster answers, ${address}; was one given by mistake?`;
      for (const session of [...this.#sessions]) session.end(why);
    };
  }

  /** Opens a session if there is none. */
  async open(about: About): Promise<void> {
    await this.place({ need: 'ordinary', large: 0, session: null, about }, () => {});
  }

  /**
   * True if the servers number requests in a table, as they do from cluster version 3 on. Opens a session if there is
   * none.
   */
  hasTable(about: About): Promise<boolean> {
    return this.place({ need: 'ordinary', large: 0, session: null, about }, ({ hasTable }) => hasTable);
  }

  /**
   * Performs one numbered request and returns its answer, whatever its code. If the session ended before the request
   * was begun, the client begins it in another session.
   *
   * @throws UnreachableError if no server answered and nothing was begun
   * @throws UnknownOutcomeError if the request may have been executed, but no answer came
   * @throws RefusedError if a server refused to begin it
   */
  perform(about: About, operation: Operation, options: PerformOptions = {}): Promise<Answer> {
    const bytes = contentBytes(operation);
    return this.#underWay.during(bytes, async () => {
      const since = this.#channel.clock.now();
      // The coursework's calls must tell their caller that the session has ended.
      const mayMove = options.session === undefined && this.#options.profile !== 'coursework';
      const onRetry = operation.type === 'once' ? keyedRetry(this.#channel, about, options.onStart) : null;
      let isInDoubt = false;
      try {
        for (;;) {
          const how = isInDoubt && onRetry !== null ? { ...options, onStart: onRetry } : options;
          const outcome = await this.#performOnce(about, operation, how, { since, bytes });
          if (outcome.type === 'response' && outcome.body.type === 'answer') {
            const { answer } = outcome.body;
            if (isInDoubt && NOT_REMEMBERED.includes(answer.reason))
              throw refusal(about, answer.code, answer.reason);
            return answer;
          }
          if (isEarly(outcome)) return RELEASED_EARLY;
          if (outcome.type === 'response') throw new Error(`unreachable: ${outcome.body.type}`);
          const mayRepeat =
            outcome.type === 'refused' &&
            outcome.code === CODES.sessionEnded &&
            (!outcome.inDoubt || onRetry !== null);
          if (!mayRepeat || !mayMove || this.#leftMs(since) <= 0)
            throw failure(about, outcome, this.#options.timeoutMs);
          isInDoubt ||= outcome.inDoubt;
        }
      } catch (error) {
        throw isInDoubt ? afterDoubt(error) : error;
      }
    });
  }

  async #performOnce(
    about: About,
    operation: Operation,
    options: PerformOptions,
    { since, bytes }: { readonly since: number; readonly bytes: number },
  ): Promise<Outcome> {
    const { need = 'ordinary', session = null, onStart, onLate, mayBeEarly = false } = options;
    // Only some large records are sent at once: more would only wait for the servers' disks.
    const large = bytes > BUSY_RECORD_BYTES_MAX ? Math.ceil(bytes / LARGE_SHARE_BYTES) : 0;
    const job = { need, session, about, large };
    const start = (placed: Session): Begun => {
      onStart?.();
      this.#largeSent += large;
      const keep = onLate !== undefined;
      return placed.begin(operation, { pace: this.#pace, timeoutMs: this.#leftMs(since), keep, mayBeEarly });
    };
    const begun = this.placeNow(job, start) ?? (await this.place(job, start));
    const outcome = await begun.exchange.outcome;
    if (large > 0) {
      this.#largeSent -= large;
      this.#pump();
    }
    if (onLate === undefined || isEarly(outcome)) return outcome;
    const isLate = outcome.type === 'silent' && !begun.session.ended;
    const answer = outcome.type === 'response' && outcome.body.type === 'answer' ? outcome.body.answer : null;
    if (isLate) void begun.session.insist(begun, operation).then(onLate);
    else begun.session.finish(begun.sequence, answer);
    if (!isLate && answer === null) onLate(null);
    return outcome;
  }

  /**
   * Calls `start` at once if a session has room and no earlier request waits for it, which is nearly always so.
   * Otherwise returns null and queues nothing.
   */
  placeNow<T>(job: Placing, start: (session: Session) => T): T | null {
    const free = this.#freeNow(job);
    return free === null ? null : start(free);
  }

  #hint(): string {
    return hintOf(this.#channel.endpoint, this.#channel.tracker.servers);
  }

  /** Calls `start` as soon as a session has room for the request. If `job` names a session, only that one is used. */
  place<T>(job: Placing, start: (session: Session) => T): Promise<T> {
    const { clock } = this.#channel;
    const { timeoutMs = this.#options.timeoutMs } = job;
    return new Promise((resolve, reject) => {
      const free = this.#freeNow(job);
      if (free !== null) return resolve(start(free));
      if (this.#closed) throw new UsageError(`${job.about.action}: the client is closed`);
      if (this.#jobs.size + this.#boundJobs.size >= CLIENT_QUEUE_MAX) {
        throw new RefusedError(
          `${job.about.action}: ${CLIENT_QUEUE_MAX} requests of this client wait already`,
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
          this.#willHaveRoom(job.need)
        ) {
          queued.timer = clock.after(leftMs, timedOut);
          return;
        }
        const hint =
          this.#sessions.length === 0 && this.#opener.exchange?.refusal === null ? this.#hint() : '';
        const message = `${job.about.action}: not sent within ${timeoutMs} ms, ${this.#whyNot(job.about)}`;
        queued.fail(new UnreachableError(`${message}; nothing was begun${hint}`));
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

  /**
   * What is left of a request's time, in milliseconds. The time begins anew whenever a server answers a numbered
   * request.
   */
  #leftMs(since: number): number {
    const { answeredAt, clock } = this.#channel;
    return Math.max(since, answeredAt) + this.#options.timeoutMs - clock.now();
  }

  /** Says, for an error message, why a request found no place in a session. */
  #whyNot(about: About): string {
    if (this.#more.isAtLimit) {
      return 'this client holds and awaits as many locks as it can; release some, or open another client';
    }
    const { exchange } = this.#opener;
    const isAnswered = this.#sessions.length > 0 && this.#channel.tracker.tours === 0;
    if (exchange === null) {
      return isAnswered ? 'too many of its requests are unanswered' : 'no server answered';
    }
    const { refusal } = exchange;
    if (refusal === null && isAnswered)
      return 'more was asked for at once than the service does in that time';
    const said = refusal === null ? 'no server answered' : inWords(refusal, about);
    return `${said} (asked last: ${this.#channel.tracker.current})`;
  }

  #pump(): void {
    for (const job of this.#boundJobs) {
      const session = job.session as Session;
      if (session.ended) {
        job.fail(failure(job.about, { type: 'withdrawn', inDoubt: false }, this.#options.timeoutMs));
      } else if (session.hasRoom(job.need)) job.start(session);
    }
    let mustOpen = false;
    let isSlowedDown = false;
    // The needs for which no session has room now. Each answer leads here, and thousands of requests may wait, so the
    // sessions are searched only once for each need.
    const full = new Set<Need>();
    for (const job of this.#jobs) {
      if (job.large > 0 && this.#largeSent >= SESSION_WINDOW) continue;
      const session = full.has(job.need) ? null : this.#roomFor(job.need);
      if (session !== null) {
        job.start(session);
        continue;
      }
      isSlowedDown ||= job.large === 0;
      if (full.has(job.need)) continue;
      full.add(job.need);
      mustOpen ||= !this.#willHaveRoom(job.need);
      // If there is no room for even an ordinary request, no later one can begin either.
      if (this.#roomFor('ordinary') === null) break;
    }
    mustOpen ||= isSlowedDown && this.#more.wouldHelp(this.#jobs.size);
    if (mustOpen && !this.#closed && !this.#more.isAtLimit) void this.#open();
  }

  /** The session in which the request can begin now without overtaking an earlier one, or null. */
  #freeNow({ need, session, large }: Placing): Session | null {
    if (this.#closed || (large > 0 && this.#largeSent >= SESSION_WINDOW)) return null;
    if (session === null) return this.#jobs.size === 0 ? this.#roomFor(need) : null;
    return this.#boundJobs.size === 0 && session.hasRoom(need) ? session : null;
  }

  #roomFor(need: Need): Session | null {
    return this.#sessions.find((session) => session.hasRoom(need)) ?? null;
  }

  /** True if some session will have room once the requests under way in it are answered. */
  #willHaveRoom(need: Need): boolean {
    return this.#sessions.some((session) => session.willHaveRoom(need));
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
        if (over && !this.#willHaveRoom(job.need))
          job.fail(readFailure(job.about, failed, this.#options.timeoutMs));
      }
      this.#more.wasRefused();
    }
    this.#pump();
  }

  #onRoom(session: Session): void {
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
    const options = { pace: this.#pace, timeoutMs: Math.min(timeoutMs, this.#options.timeoutMs) };
    return session.begin({ type: 'close-session' }, options).exchange.outcome;
  }

  /**
   * Waits for the requests under way, then closes the sessions, which releases every lock. It must wait, because a
   * release is sent only after the appends under its lock are answered.
   *
   * A session whose closing is not answered within `timeoutMs` ends by itself, at the servers. If servers are silent,
   * the requests under way soon fail, as unknown if they were sent.
   *
   * @returns how the closing of a session failed, or null
   */
  async close(timeoutMs?: number): Promise<Exclude<Outcome, { type: 'response' }> | null> {
    if (this.#closed) return null;
    this.#closed = true;
    this.#more.close();
    const isFinished = await this.#underWay.over();
    for (const job of [...this.#jobs, ...this.#boundJobs])
      job.fail(new UsageError(`${job.about.action}: the client is closed; nothing was begun`));
    if (!isFinished) {
      for (const session of [...this.#sessions]) session.end();
      return null;
    }
    // A session may have no room for its closing, because a release in it has no answer yet. It ends by itself.
    const open = this.#sessions.filter((session) => session.hasRoom('ending'));
    const farewells = open.map((session) => this.#farewell(session, timeoutMs));
    const outcomes = await Promise.all(farewells);
    for (const session of [...this.#sessions]) session.end();
    for (const outcome of outcomes) {
      if (outcome.type === 'response') continue;
      // A session that had ended before needs no closing, and its end was already reported.
      if (outcome.type !== 'refused' || outcome.code !== CODES.sessionEnded) return outcome;
    }
    return null;
  }
}
