/**
 * One session, as its client sees it. The session numbers the client's requests, keeps itself alive, and ends once.
 *
 * Invariants:
 *
 * - Each request is finished once, which frees its number.
 * - Nothing is sent in a session that has ended.
 * - If this process or its machine stood still, the session may have ended. A server must then say that it lives before
 *   a new request begins in it, unless that request only ends something.
 */

import { assert } from '../../base/assert.ts';
import { CODES } from '../../base/codes.ts';
import { KEEP_ALIVE_MS, LEARN_AFTER_MS } from '../../base/limits.ts';
import type { Entropy, Timer } from '../../base/ports.ts';
import type { Answer, Operation } from '../../state-machine/commands.ts';
import type { RequestBody } from '../../wire/client-messages.ts';
import { WILL_REPEAT } from '../../wire/deferred-release.ts';
import { type Acquire, TableTakingBack, type TakingBack } from '../lock/cancel-acquire.ts';
import { EarlyReleases } from '../lock/deferred-releases.ts';
import { afterOrAwake } from '../lock/suspend-aware-timers.ts';
import { WindowTakingBack } from '../lock/window-cancel.ts';
import { adaptivePace, type Pace } from '../request/backoff.ts';
import type { Channel } from '../request/channel.ts';
import type { Exchange, ExchangeOptions, Outcome } from '../request/exchange.ts';
import { type Need, type RequestNumber, type RequestNumbers, TableNumbers } from './request-numbers.ts';
import { WindowNumbers } from './window-numbers.ts';

export interface Begun extends RequestNumber {
  readonly session: Session;
  readonly exchange: Exchange;
}

export interface BeginOptions {
  readonly pace: Pace;
  readonly timeoutMs: number;
  readonly patient?: boolean;
  readonly onAck?: () => void;
  /** True: the caller finishes the request itself, because it may have to ask for the answer once more. */
  readonly keep?: boolean;
  /** True for a kept release that the leader may acknowledge early. If it does, the session finishes the request. */
  readonly mayBeEarly?: boolean;
}

type Hooks = Partial<Pick<ExchangeOptions, 'answeredBelow' | 'onEarly' | 'onSettled'>>;

export interface SessionOptions {
  readonly timeoutMs: number;
  /** True: the servers keep a table of the session's open requests. False: they keep a window. */
  readonly hasTable: boolean;
  /** True: the session has one request under way at a time. */
  readonly isForOne: boolean;
  /** Called whenever there may be room for another request. */
  readonly onRoom: () => void;
  /** Called with the reason when the session has ended. */
  readonly onEnd: (why: string) => void;
}

/** A session that is silent for so long stood still: while its process runs, it sends a keep-alive earlier. */
const STOOD_STILL_MS = 2 * KEEP_ALIVE_MS;

export class Session {
  readonly id: number;
  readonly #channel: Channel;
  readonly #options: SessionOptions;
  readonly #numbers: RequestNumbers;
  readonly #early = new EarlyReleases();
  #ended = false;
  #sentAt: number;
  /** True until a server has said whether the session still lives. */
  #isInDoubt = false;
  #keepAlive: Timer | null = null;

  constructor(id: number, channel: Channel, options: SessionOptions) {
    this.id = id;
    this.#channel = channel;
    this.#options = options;
    this.#numbers = options.hasTable ? new TableNumbers() : new WindowNumbers(!options.isForOne);
    this.#sentAt = channel.clock.now();
    this.#watchSilence(LEARN_AFTER_MS);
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

  /** True if no request is open and no room is kept for a lock. */
  get idle(): boolean {
    return this.#numbers.idle;
  }

  /** True if a request can begin now. */
  hasRoom(need: Need): boolean {
    if (this.#ended) return false;
    if (need === 'ending') return this.#numbers.hasRoom(need);
    this.#noteStandstill(0);
    return !this.#isInDoubt && this.#numbers.hasRoom(need);
  }

  /** True if a request can begin once the requests under way are answered. */
  willHaveRoom(need: Need): boolean {
    return this.#numbers.willHaveRoom(need);
  }

  begin(operation: Operation, options: BeginOptions): Begun {
    const { sequence, slot } = this.#numbers.begin(operation);
    const body = { type: 'operation', operation, ...(slot === undefined ? {} : { slot }) } as const;
    if (options.mayBeEarly === true && this.hasTable && operation.type === 'release')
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
      if (this.hasTable) this.#options.onRoom();
    };
    const { pace, timeoutMs, patient } = options;
    const waits = patient === true ? { pace, timeoutMs, patient, onAck } : options;
    const answeredBelow = this.#early.conditionFor(operation) ?? this.#answeredBelow;
    const exchange = this.#start(body, sequence, waits, { onSettled, answeredBelow });
    return { session: this, sequence, slot, exchange };
  }

  /** Sends a release that the leader may acknowledge before it writes it. */
  #release(body: RequestBody, lock: string, sequence: number, options: BeginOptions): Exchange {
    const exchange: Exchange = this.#start(body, sequence, options, {
      answeredBelow: willRepeat,
      onEarly: (term) => {
        this.#early.acknowledged(lock, { sequence, exchange, term });
        this.#numbers.queued(sequence);
        this.#options.onRoom();
      },
      onSettled: (outcome) => {
        if (this.#early.settled(lock, sequence)) this.finish(sequence, answerOf(outcome));
        this.#whenSettled(outcome);
      },
    });
    return exchange;
  }

  /** Sends a kept request again, under the same number, after its first exchange was given up. */
  again({ sequence, slot }: RequestNumber, operation: Operation, options: BeginOptions): Exchange {
    const body = { type: 'operation', operation, ...(slot === undefined ? {} : { slot }) } as const;
    return this.#start(body, sequence, options);
  }

  /** Repeats a kept request until a server has answered it. Null if a server refused it or the session has ended. */
  async insist(begun: RequestNumber, operation: Operation): Promise<Answer | null> {
    const options = { pace: adaptivePace(this.entropy), timeoutMs: Number.POSITIVE_INFINITY };
    const answer = answerOf(await this.again(begun, operation, options).outcome);
    this.finish(begun.sequence, answer);
    return answer;
  }

  /** The means to take back an acquire that was begun in this session. */
  takingBack(acquire: Begun, operation: Acquire): TakingBack {
    return this.hasTable
      ? new TableTakingBack(this, acquire, operation)
      : new WindowTakingBack(this, acquire, operation);
  }

  /**
   * Frees the number of a request whose answer has come. `answer` is null if the request will never be sent again.
   * `isInDoubt`: the client gave the request up, but a server may have it.
   */
  finish(sequence: number, answer: Answer | null, isInDoubt = false): void {
    this.#numbers.finish(sequence, answer, isInDoubt);
    this.#options.onRoom();
  }

  /** This owner no longer holds its lock and has nothing more to send for it, so the room kept for it is free. */
  leave(owner: number): void {
    this.#numbers.leave(owner);
    this.#options.onRoom();
  }

  /** Sends a request without a number, such as a renewal or a keep-alive. */
  ask(body: RequestBody, timeoutMs: number): Exchange {
    return this.#start(body, 0, { pace: adaptivePace(this.entropy), timeoutMs });
  }

  readonly #answeredBelow = (): number => this.#numbers.answeredBelow;

  readonly #whenSettled = (outcome: Outcome): void => {
    if (outcome.type === 'refused' && outcome.code === CODES.sessionEnded)
      this.#over('its session has ended');
  };

  readonly #whenFinished = (outcome: Outcome, sequence: number): void => {
    this.finish(sequence, answerOf(outcome), outcome.type !== 'response' && outcome.inDoubt);
    this.#whenSettled(outcome);
  };

  #start(
    body: RequestBody,
    sequence: number,
    options: BeginOptions,
    { onSettled = this.#whenSettled, answeredBelow = this.#answeredBelow, onEarly }: Hooks = {},
  ): Exchange {
    assert(!this.#ended, () => `session ${this.id} has ended`);
    this.#noteStandstill(0);
    this.#sentAt = this.#channel.clock.now();
    return this.#channel.start({
      body,
      session: this.id,
      sequence,
      answeredBelow,
      pace: options.pace,
      timeoutMs: options.timeoutMs,
      patient: options.patient ?? false,
      onSettled,
      onEarly,
      ...(options.onAck === undefined ? {} : { onAck: options.onAck }),
    });
  }

  /**
   * Ends the session because the client closes it or another cluster answers. The locks in it are gone, and the results
   * of its open requests are unknown.
   */
  end(why = 'its session has ended'): void {
    if (this.#ended) return;
    this.#channel.withdrawAll(this.id);
    this.#over(why);
  }

  /**
   * Marks the session as ended. Acquires that wait for a lock are withdrawn, and their callers queue again in another
   * session. The other open requests go on until a server tells each one that nothing was begun.
   */
  #over(why: string): void {
    if (this.#ended) return;
    this.#ended = true;
    this.#keepAlive?.cancel();
    this.#channel.withdrawWaiting(this.id);
    this.#options.onEnd(why);
    this.#options.onRoom();
  }

  /**
   * Asks a server whether the session lives, if this process or its machine stood still. `sleptMs`: how long the
   * machine has slept since the last look. Only timers find that out, because it takes longer than a request.
   */
  #noteStandstill(sleptMs: number): void {
    const { clock } = this.#channel;
    if (clock.now() - this.#sentAt + sleptMs < STOOD_STILL_MS || this.#isInDoubt) return;
    this.#isInDoubt = true;
    this.#sentAt = clock.now();
    void this.ask({ type: 'keep-alive' }, Number.POSITIVE_INFINITY).outcome.then(() => {
      this.#isInDoubt = false;
      this.#options.onRoom();
    });
  }

  #watchSilence(delayMs: number): void {
    const { clock } = this.#channel;
    const sleptMs = clock.sleptMs?.() ?? 0;
    this.#keepAlive = afterOrAwake(clock, delayMs, () => {
      if (this.#ended) return;
      this.#channel.learnMembers();
      this.#noteStandstill((clock.sleptMs?.() ?? 0) - sleptMs);
      const silentMs = clock.now() - this.#sentAt;
      if (silentMs >= KEEP_ALIVE_MS) {
        this.ask({ type: 'keep-alive' }, Math.min(this.#options.timeoutMs, KEEP_ALIVE_MS));
        this.#watchSilence(KEEP_ALIVE_MS);
        // At least 1 ms: where only timers move the time, rounding could leave a rest that never passes.
      } else this.#watchSilence(Math.max(1, KEEP_ALIVE_MS - silentMs));
    });
  }
}

const willRepeat = (): number => WILL_REPEAT;

function answerOf(outcome: Outcome): Answer | null {
  return outcome.type === 'response' && outcome.body.type === 'answer' ? outcome.body.answer : null;
}
