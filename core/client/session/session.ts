/**
 * The client side of one session: assigns sequence numbers, sends keep-alives, and ends once.
 *
 * Invariants:
 *
 * - Each request is finished once, which frees its sequence number.
 * - Nothing is sent in a session that has ended.
 * - After this process was paused or its machine suspended, the session may have expired. A server must confirm that it
 *   is alive before a new request starts in it, except for an 'ending' request.
 */

import { assert } from '../../base/assert.ts';
import { CODES } from '../../base/codes.ts';
import { KEEP_ALIVE_MS, LEARN_AFTER_MS } from '../../base/limits.ts';
import type { Entropy, Timer } from '../../base/ports.ts';
import type { Answer, Operation } from '../../state-machine/commands.ts';
import type { RequestBody } from '../../wire/client-messages.ts';
import { WILL_REPEAT } from '../../wire/deferred-release.ts';
import { afterOrResume } from '../lock/suspend-aware-timers.ts';
import { adaptivePace, type Backoff } from '../request/backoff.ts';
import type { Channel } from '../request/channel.ts';
import type { Exchange, ExchangeOptions, Outcome } from '../request/exchange.ts';
import { DeferredReleases } from './deferred-releases.ts';
import { type Need, type RequestNumber, type RequestNumbers, TableNumbers } from './request-numbers.ts';
import { WindowNumbers } from './window-numbers.ts';

export interface StartedRequest extends RequestNumber {
  readonly session: Session;
  readonly exchange: Exchange;
}

export interface BeginOptions {
  readonly pace: Backoff;
  readonly timeoutMs: number;
  readonly blocking?: boolean;
  readonly onAck?: () => void;
  /** If true, the caller calls `finish` itself, because it may have to resend the request. */
  readonly keep?: boolean;
  /** True for a `finishManually` release that the leader may defer. If it does, the session finishes the request. */
  readonly mayDefer?: boolean;
}

type Hooks = Partial<Pick<ExchangeOptions, 'answeredBelow' | 'onDeferred' | 'onSettled'>>;

export interface SessionOptions {
  readonly timeoutMs: number;
  /** True if the servers track the session's open requests in a slot table, false if they use a window. */
  readonly hasTable: boolean;
  /** True if the session has at most one request in flight. */
  readonly isSequential: boolean;
  /** Called whenever there may be capacity for another request. */
  readonly onCapacity: () => void;
  /** Called with the reason when the session has ended. */
  readonly onEnd: (why: string) => void;
}

/** A running process sends keep-alives sooner than this, so a longer gap means that it was paused. */
const PAUSE_THRESHOLD_MS = 2 * KEEP_ALIVE_MS;

export class Session {
  readonly id: number;
  readonly #channel: Channel;
  readonly #options: SessionOptions;
  readonly #numbers: RequestNumbers;
  readonly #early = new DeferredReleases();
  #ended = false;
  #sentAt: number;
  /** True until a server has confirmed whether the session is still alive. */
  #isUnconfirmed = false;
  #keepAlive: Timer | null = null;

  constructor(id: number, channel: Channel, options: SessionOptions) {
    this.id = id;
    this.#channel = channel;
    this.#options = options;
    this.#numbers = options.hasTable ? new TableNumbers() : new WindowNumbers(!options.isSequential);
    this.#sentAt = channel.clock.now();
    this.#scheduleKeepAlive(LEARN_AFTER_MS);
  }

  get entropy(): Entropy {
    return this.#channel.entropy;
  }

  get hasTable(): boolean {
    return this.#options.hasTable;
  }

  get ended(): boolean {
    return this.#ended;
  }

  /** True if no request is open and no capacity is reserved for a lock. */
  get idle(): boolean {
    return this.#numbers.idle;
  }

  /** True if a request can begin now. */
  hasCapacity(need: Need): boolean {
    if (this.#ended) return false;
    if (need === 'ending') return this.#numbers.hasCapacity(need);
    this.#checkAfterPause(0);
    return !this.#isUnconfirmed && this.#numbers.hasCapacity(need);
  }

  /** True if a request can start once those in flight complete. */
  willHaveCapacity(need: Need): boolean {
    return this.#numbers.willHaveCapacity(need);
  }

  begin(operation: Operation, options: BeginOptions): StartedRequest {
    const { sequence, slot } = this.#numbers.begin(operation);
    const body = { type: 'operation', operation, ...(slot === undefined ? {} : { slot }) } as const;
    if (options.mayDefer === true && this.hasTable && operation.type === 'release')
      return {
        session: this,
        sequence,
        slot,
        exchange: this.#release(body, operation.lock, sequence, options),
      };
    const onSettled = options.keep === true ? this.#whenSettled : this.#whenFinished;
    const onAck = (): void => {
      this.#numbers.queued(sequence);
      options.onAck?.();
      if (this.hasTable) this.#options.onCapacity();
    };
    const { pace, timeoutMs, blocking } = options;
    const waits: BeginOptions = blocking === true ? { pace, timeoutMs, blocking, onAck } : options;
    const answeredBelow = this.#early.conditionFor(operation) ?? this.#answeredBelow;
    const exchange = this.#start(body, sequence, waits, { onSettled, answeredBelow });
    return { session: this, sequence, slot, exchange };
  }

  /** Sends a release that the leader may acknowledge before it writes it. */
  #release(body: RequestBody, lock: string, sequence: number, options: BeginOptions): Exchange {
    const exchange: Exchange = this.#start(body, sequence, options, {
      answeredBelow: willRepeat,
      onDeferred: (term) => {
        this.#early.acknowledged(lock, { sequence, exchange, term });
        this.#numbers.queued(sequence);
        this.#options.onCapacity();
      },
      onSettled: (outcome) => {
        if (this.#early.settled(lock, sequence)) this.finish(sequence, answerOf(outcome));
        this.#whenSettled(outcome);
      },
    });
    return exchange;
  }

  /** Resends an unfinished request with the same sequence number, after its first exchange gave up. */
  again({ sequence, slot }: RequestNumber, operation: Operation, options: BeginOptions): Exchange {
    const body = { type: 'operation', operation, ...(slot === undefined ? {} : { slot }) } as const;
    return this.#start(body, sequence, options);
  }

  /** Retries an unfinished request without a deadline. Returns null if a server refused it or the session has ended. */
  async insist(begun: RequestNumber, operation: Operation): Promise<Answer | null> {
    const options: BeginOptions = { pace: adaptivePace(this.entropy), timeoutMs: Number.POSITIVE_INFINITY };
    const answer = answerOf(await this.again(begun, operation, options).outcome);
    this.finish(begun.sequence, answer);
    return answer;
  }

  /**
   * Frees a request's sequence number. `answer` is null if the client has abandoned the request; `isIndefinite` is true if
   * a server may still have it.
   */
  finish(sequence: number, answer: Answer | null, isIndefinite = false): void {
    this.#numbers.finish(sequence, answer, isIndefinite);
    this.#options.onCapacity();
  }

  /** Frees the capacity reserved for an owner that no longer holds its lock and will send nothing more for it. */
  leave(owner: number): void {
    this.#numbers.leave(owner);
    this.#options.onCapacity();
  }

  /** Sends a request without a sequence number, such as a renewal or a keep-alive. */
  ask(body: RequestBody, timeoutMs: number): Exchange {
    return this.#start(body, 0, { pace: adaptivePace(this.entropy), timeoutMs });
  }

  readonly #answeredBelow = (): number => this.#numbers.answeredBelow;

  readonly #whenSettled = (outcome: Outcome): void => {
    if (outcome.type === 'refused' && outcome.code === CODES.sessionEnded)
      this.#over('its session has ended');
  };

  readonly #whenFinished = (outcome: Outcome, sequence: number): void => {
    this.finish(sequence, answerOf(outcome), outcome.type !== 'response' && outcome.isIndefinite);
    this.#whenSettled(outcome);
  };

  #start(
    body: RequestBody,
    sequence: number,
    options: BeginOptions,
    { onSettled = this.#whenSettled, answeredBelow = this.#answeredBelow, onDeferred }: Hooks = {},
  ): Exchange {
    assert(!this.#ended, () => `session ${this.id} has ended`);
    this.#checkAfterPause(0);
    this.#sentAt = this.#channel.clock.now();
    return this.#channel.start({
      body,
      session: this.id,
      sequence,
      answeredBelow,
      pace: options.pace,
      timeoutMs: options.timeoutMs,
      blocking: options.blocking ?? false,
      onSettled,
      onDeferred,
      ...(options.onAck === undefined ? {} : { onAck: options.onAck }),
    });
  }

  /**
   * Ends the session because the client closes it or a different cluster responds. Its locks are lost, and the outcomes
   * of its open requests are unknown.
   */
  end(why = 'its session has ended'): void {
    if (this.#ended) return;
    this.#channel.withdrawAll(this.id);
    this.#over(why);
  }

  /**
   * Marks the session as ended. Blocked acquires are withdrawn, and their callers queue again in another session. The
   * other open requests continue until a server refuses them.
   */
  #over(why: string): void {
    if (this.#ended) return;
    this.#ended = true;
    this.#keepAlive?.cancel();
    this.#channel.withdrawWaiting(this.id);
    this.#options.onEnd(why);
    this.#options.onCapacity();
  }

  /**
   * Checks with a server that the session is alive, if this process was paused or its machine suspended. `sleptMs` is
   * the time spent suspended since the last check. Only timers measure it, because that costs more than a request.
   */
  #checkAfterPause(sleptMs: number): void {
    const { clock } = this.#channel;
    if (clock.now() - this.#sentAt + sleptMs < PAUSE_THRESHOLD_MS || this.#isUnconfirmed) return;
    this.#isUnconfirmed = true;
    this.#sentAt = clock.now();
    void this.ask({ type: 'keep-alive' }, Number.POSITIVE_INFINITY).outcome.then(() => {
      this.#isUnconfirmed = false;
      this.#options.onCapacity();
    });
  }

  #scheduleKeepAlive(delayMs: number): void {
    const { clock } = this.#channel;
    const sleptMs = clock.sleptMs?.() ?? 0;
    this.#keepAlive = afterOrResume(clock, delayMs, () => {
      if (this.#ended) return;
      this.#channel.learnMembers();
      this.#checkAfterPause((clock.sleptMs?.() ?? 0) - sleptMs);
      const silentMs = clock.now() - this.#sentAt;
      if (silentMs >= KEEP_ALIVE_MS) {
        this.ask({ type: 'keep-alive' }, Math.min(this.#options.timeoutMs, KEEP_ALIVE_MS));
        this.#scheduleKeepAlive(KEEP_ALIVE_MS);
        // At least 1 ms: with a simulated clock, rounding could leave a remainder that never elapses.
      } else this.#scheduleKeepAlive(Math.max(1, KEEP_ALIVE_MS - silentMs));
    });
  }
}

const willRepeat = (): number => WILL_REPEAT;

function answerOf(outcome: Outcome): Answer | null {
  return outcome.type === 'response' && outcome.body.type === 'answer' ? outcome.body.answer : null;
}
