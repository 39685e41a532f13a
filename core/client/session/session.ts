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
import { KEEP_ALIVE_MS } from '../../base/limits.ts';
import type { Timer } from '../../base/ports.ts';
import { afterDelayOrWake } from '../../base/suspend-aware-timers.ts';
import type { Operation, OperationResult } from '../../state-machine/commands.ts';
import type { RequestBody, RequestHints } from '../../wire/client-messages.ts';
import type { Backoff } from '../request/backoff.ts';
import type { Channel } from '../request/channel.ts';
import type { Exchange, ExchangeOptions, Outcome } from '../request/exchange.ts';
import { DeferredReleases } from './deferred-releases.ts';
import { type Append, type AppendSender, GatheredAppends } from './gathered-appends.ts';
import { type RequestKind, type RequestNumber, RequestNumbers } from './request-numbers.ts';

export interface StartedRequest extends RequestNumber {
  readonly session: Session;
  readonly exchange: Exchange;
}

export interface BeginOptions {
  readonly backoff?: Backoff | undefined;
  readonly timeoutMs: number;
  readonly blocking?: boolean;
  readonly onAck?: () => void;
  /** Called once the request is finished, in the same event as its outcome. */
  readonly onOutcome?: (outcome: Outcome) => void;
  /** See RetryOptions. */
  readonly reportsQueueing?: boolean;
  /** If true, the caller calls `finish` itself, because it may have to resend the request. */
  readonly finishManually?: boolean;
  /**
   * True for a release that the leader may acknowledge before writing it. If it does, the session calls `finish`
   * despite `finishManually`.
   */
  readonly mayDefer?: boolean;
}

export const NO_DEADLINE: BeginOptions = { timeoutMs: Number.POSITIVE_INFINITY };

type Hooks = Partial<Pick<ExchangeOptions, 'hints' | 'onDeferred' | 'onSettled'>>;

export interface SessionOptions {
  readonly timeoutMs: number;
  /** True if the session has at most one request in flight. */
  readonly isSequential: boolean;
  /** Called whenever there may be capacity for another request. */
  readonly onCapacity: () => void;
  /** Called with the reason when the session has ended. */
  readonly onEnd: (reason: string) => void;
}

/** A running process sends keep-alives sooner than this, so a longer gap means that it was paused. */
const PAUSE_THRESHOLD_MS = 2 * KEEP_ALIVE_MS;

export class Session implements AppendSender {
  readonly id: number;
  readonly #channel: Channel;
  readonly #options: SessionOptions;
  readonly #numbers = new RequestNumbers();
  readonly #deferredReleases = new DeferredReleases();
  readonly #appends: GatheredAppends;
  #ended = false;
  #sentAt: number;
  /** True until a server has confirmed whether the session is still alive. */
  #isUnconfirmed = false;
  #keepAlive: Timer | null = null;

  constructor(id: number, channel: Channel, options: SessionOptions) {
    this.id = id;
    this.#channel = channel;
    this.#options = options;
    this.#appends = new GatheredAppends(channel, this);
    this.#sentAt = channel.clock.now();
    this.#scheduleKeepAlive(KEEP_ALIVE_MS);
  }

  get ended(): boolean {
    return this.#ended;
  }

  /** True if no request is open. */
  get idle(): boolean {
    return this.#numbers.idle;
  }

  /** True if a request can begin now. */
  hasCapacity(kind: RequestKind): boolean {
    if (this.#ended) return false;
    if (kind === 'ending') return this.#numbers.hasCapacity(kind);
    this.#checkAfterPause(0);
    return !this.#isUnconfirmed && this.#numbers.hasCapacity(kind);
  }

  /** Whether `gather` accepts an append. */
  mayGather(append: Append): boolean {
    // The leader may refuse one record's time, which must not fail its neighbours.
    return !this.#options.isSequential && append.timeMs === undefined && GatheredAppends.isSmall(append);
  }

  /** Begins an append that may share a transaction with its neighbours. */
  gather(append: Append, timeoutMs: number): Promise<Outcome> {
    return this.#appends.add(append, this.#numbers.begin(append), timeoutMs);
  }

  begin(
    operation: Operation,
    options: BeginOptions,
    { sequence, slot } = this.#numbers.begin(operation),
  ): StartedRequest {
    const body = { type: 'operation', operation, slot } as const;
    if (options.mayDefer === true && operation.type === 'release')
      return {
        session: this,
        sequence,
        slot,
        exchange: this.#release(body, operation.lock, sequence, options),
      };
    const { onOutcome } = options;
    const settle = options.finishManually === true ? this.#whenSettled : this.#whenFinished;
    const onSettled =
      onOutcome === undefined
        ? settle
        : (outcome: Outcome): void => {
            settle(outcome, sequence);
            onOutcome(outcome);
          };
    const onAck = (): void => {
      this.#numbers.markQueued(sequence);
      options.onAck?.();
      this.#options.onCapacity();
    };
    const { backoff, timeoutMs, blocking, reportsQueueing = false } = options;
    const beginOptions: BeginOptions =
      blocking === true ? { backoff, timeoutMs, blocking, onAck, reportsQueueing } : options;
    const hints = this.#deferredReleases.conditionFor(operation) ?? undefined;
    const exchange = this.#start(body, sequence, beginOptions, { onSettled, hints });
    return { session: this, sequence, slot, exchange };
  }

  /** Sends a release that the leader may acknowledge before it writes it. */
  #release(body: RequestBody, lock: string, sequence: number, options: BeginOptions): Exchange {
    const exchange: Exchange = this.#start(body, sequence, options, {
      hints: willRetry,
      onDeferred: (term) => {
        this.#deferredReleases.onAcknowledged(lock, { sequence, exchange, term });
        this.#numbers.markQueued(sequence);
        this.#options.onCapacity();
      },
      onSettled: (outcome) => {
        if (this.#deferredReleases.onSettled(lock, sequence)) this.finish(sequence);
        this.#whenSettled(outcome);
      },
    });
    return exchange;
  }

  /** Resends an unfinished request with the same sequence number, after its first exchange gave up. */
  resend({ sequence, slot }: RequestNumber, operation: Operation, options: BeginOptions): Exchange {
    const body = { type: 'operation', operation, slot } as const;
    return this.#start(body, sequence, options);
  }

  /** Retries an unfinished request without a deadline. Returns null if a server refused it or the session has ended. */
  async retryUntilResult(request: RequestNumber, operation: Operation): Promise<OperationResult | null> {
    const result = extractResult(await this.resend(request, operation, NO_DEADLINE).outcome);
    this.finish(request.sequence);
    return result;
  }

  /** Frees a request's sequence number. `isIndefinite` is true if it has no result, and a server may still have it. */
  finish(sequence: number, isIndefinite = false): void {
    this.#numbers.finish(sequence, isIndefinite);
    this.#options.onCapacity();
  }

  /** Sends a request without a sequence number, such as a renewal or a keep-alive. */
  send(body: RequestBody, timeoutMs: number): Exchange {
    return this.#start(body, 0, { timeoutMs });
  }

  readonly #whenSettled = (outcome: Outcome): void => {
    if (outcome.type === 'refused' && outcome.code === CODES.sessionEnded)
      this.#markEnded('its session has ended');
  };

  readonly #whenFinished = (outcome: Outcome, sequence: number): void => {
    this.finish(sequence, outcome.type !== 'response' && outcome.isIndefinite);
    this.#whenSettled(outcome);
  };

  #start(
    body: RequestBody,
    sequence: number,
    options: BeginOptions,
    { onSettled = this.#whenSettled, hints, onDeferred }: Hooks = {},
  ): Exchange {
    assert(!this.#ended, () => `session ${this.id} has ended`);
    this.#checkAfterPause(0);
    this.#sentAt = this.#channel.clock.now();
    return this.#channel.start({
      body,
      session: this.id,
      sequence,
      hints,
      backoff: options.backoff,
      timeoutMs: options.timeoutMs,
      blocking: options.blocking ?? false,
      reportsQueueing: options.reportsQueueing,
      onSettled,
      onDeferred,
      onAck: options.onAck,
    });
  }

  /**
   * Ends the session because the client closes it or a different cluster responds. Its locks are lost, and the outcomes
   * of its open requests are unknown.
   */
  end(reason = 'its session has ended'): void {
    if (this.#ended) return;
    this.#appends.drop();
    this.#channel.withdrawAll(this.id);
    this.#markEnded(reason);
  }

  /**
   * Marks the session as ended. Blocked acquires are withdrawn, and their callers queue again in another session. The
   * other open requests continue until a server refuses them.
   */
  #markEnded(reason: string): void {
    if (this.#ended) return;
    // They are then refused, and retried, in their order among the other open requests.
    this.#appends.flush();
    this.#ended = true;
    this.#keepAlive?.cancel();
    this.#channel.withdrawBlocking(this.id);
    this.#options.onEnd(reason);
    this.#options.onCapacity();
  }

  /**
   * Checks with a server that the session is alive, if this process was paused or its machine suspended. `sleptMs` is
   * the time spent suspended since the last check. Only the keep-alive timer passes it, because it is too expensive to
   * measure for every request.
   */
  #checkAfterPause(sleptMs: number): void {
    const { clock } = this.#channel;
    if (clock.now() - this.#sentAt + sleptMs < PAUSE_THRESHOLD_MS || this.#isUnconfirmed) return;
    this.#isUnconfirmed = true;
    this.#sentAt = clock.now();
    void this.send({ type: 'keep-alive' }, Number.POSITIVE_INFINITY).outcome.then(() => {
      this.#isUnconfirmed = false;
      this.#options.onCapacity();
    });
  }

  #scheduleKeepAlive(delayMs: number): void {
    const { clock } = this.#channel;
    const sleptMs = clock.sleptMs?.() ?? 0;
    this.#keepAlive = afterDelayOrWake(clock, delayMs, () => {
      if (this.#ended) return;
      this.#checkAfterPause((clock.sleptMs?.() ?? 0) - sleptMs);
      const idleMs = clock.now() - this.#sentAt;
      if (idleMs >= KEEP_ALIVE_MS) {
        this.send({ type: 'keep-alive' }, Math.min(this.#options.timeoutMs, KEEP_ALIVE_MS));
        this.#scheduleKeepAlive(KEEP_ALIVE_MS);
        // At least 1 ms: with a simulated clock, rounding could leave a remainder that never elapses.
      } else this.#scheduleKeepAlive(Math.max(1, KEEP_ALIVE_MS - idleMs));
    });
  }
}

const willRetry = (): RequestHints => ({ willRetry: true });

function extractResult(outcome: Outcome): OperationResult | null {
  return outcome.type === 'response' && outcome.body.type === 'answer' ? outcome.body.answer : null;
}
