/**
 * One request, from its first transmission to its outcome.
 *
 * The exchange sends the request to the server that it takes for the leader. If no answer comes in time, it sends the
 * request again, and after some silence to another server. If a server names the leader, it turns there. An ACK says
 * that a server has the request and works on it; the exchange then waits longer before it asks again.
 *
 * Invariants:
 *
 * - Every transmission is an attempt with its own number, from 1.
 * - The outcome is settled once. Only an early release has its outcome before that, and goes on until it is answered.
 * - A refusal with code 5 is final only if no other attempt is in doubt, because a server speaks for itself alone. If
 *   n2 refuses the second attempt, the first may be in n1's log or still on its way.
 */

import { assert } from '../../base/assert.ts';
import { CODES, type Reason } from '../../base/codes.ts';
import {
  ANSWER_SILENT_MS,
  DATAGRAM_BYTES_MAX,
  EARLY_RELEASE_REPEAT_MS,
  RESEND_CEILING_MS,
  RESEND_INITIAL_MS,
  ROTATE_AFTER_SILENT,
  SUSPECT_AFTER_SILENT,
  TRANSFER_BYTES_PER_MS_MIN,
} from '../../base/limits.ts';
import type { Clock, Timer } from '../../base/ports.ts';
import type { Address, Endpoint } from '../../transport/interface.ts';
import { encodeRequest } from '../../wire/client-codec.ts';
import type { ClientResponse, RequestBody, ResponseBody } from '../../wire/client-messages.ts';
import type { Pace } from './backoff.ts';
import type { LeaderTracker } from './leader-tracker.ts';
import { hintOf, type Outcome } from './outcome.ts';
import { Arrival } from './partial-response.ts';
import { ANSWER_OF, answersAtOnce, BUSY, needsLeader, TRANSIENT } from './response-types.ts';
import { pauseAfterLate } from './retry-after.ts';
import { type Transmission, Transmissions } from './transmissions.ts';

export type { Outcome } from './outcome.ts';

type Refused = Extract<ResponseBody, { type: 'refused' }>;

export interface ExchangeOptions {
  readonly body: RequestBody;
  readonly session?: number;
  readonly sequence?: number;
  /** Called at every transmission, because the number changes. */
  readonly answeredBelow?: (attempt: number) => number;
  readonly pace: Pace;
  /**
   * How long to wait for the answer, in milliseconds, before the exchange gives up. With Infinity only the pace's tries
   * end it.
   */
  readonly timeoutMs: number;
  /**
   * True for an acquire that waits in its queue. Once a server has it, the exchange waits without limit, until `hurry`
   * sets one.
   */
  readonly patient?: boolean;
  /** Asks only this server. */
  readonly pinned?: Address;
  /** Called at every ACK: a server has the request and works on it. */
  readonly onAck?: () => void;
  /** For a release that may be acknowledged early. Called each time a leader does so. */
  readonly onEarly?: ((term: number) => void) | undefined;
  /** Called once, before the code that awaits `outcome` goes on. */
  readonly onSettled?: (outcome: Outcome, sequence: number) => void;
}

export interface ExchangePorts {
  readonly clock: Clock;
  readonly endpoint: Endpoint;
  readonly tracker: LeaderTracker;
  /** When a server last said that it had begun or done something, on the clock. */
  readonly servedAt: number;
}

/** The pauses of requests that wait in a lock's queue are rounded up to a multiple of this time, in milliseconds. */
const QUEUED_STEP_MS = 100;

/**
 * How many redirections in a row the client follows at once. After that it pauses, because two servers may point at
 * each other.
 */
const REDIRECTS_AT_ONCE = 2;

export class Exchange {
  readonly request: number;
  readonly outcome: Promise<Outcome>;
  readonly #ports: ExchangePorts;
  readonly #options: ExchangeOptions;
  readonly #resolve: (outcome: Outcome) => void;
  readonly #done: () => void;
  #pace: Pace;
  #settled = false;
  #timer: Timer | null = null;
  #giveUpAt: number;
  #attempt = 0;
  readonly #sent = new Transmissions();
  readonly #arrival: Arrival;
  #to: Address;
  /** How many transmissions were sent since any response came, and how many of these to the present server. */
  #silent = 0;
  #silentHere = 0;
  #hurried = false;
  #refusals = 0;
  #redirects = 0;
  #refusal: Reason | null = null;
  #begun = false;
  #lastAttempt = 0;

  constructor(request: number, ports: ExchangePorts, options: ExchangeOptions, done: () => void) {
    this.request = request;
    this.#ports = ports;
    this.#arrival = new Arrival(ports);
    this.#options = options;
    this.#pace = options.pace;
    this.#to = options.pinned ?? ports.tracker.current;
    this.#giveUpAt = ports.clock.now() + options.timeoutMs;
    let resolve: (outcome: Outcome) => void = () => {};
    this.outcome = new Promise((settle) => {
      resolve = settle;
    });
    this.#resolve = resolve;
    this.#done = done;
    this.#transmit();
  }

  #settle(outcome: Outcome): void {
    assert(!this.#settled, () => `request ${this.request} settled twice`);
    this.#settled = true;
    this.#timer?.cancel();
    this.#done();
    this.#resolve(outcome);
    this.#options.onSettled?.(outcome, this.#options.sequence ?? 0);
  }

  /** The reason of the last refusal; null if no server has refused. */
  get refusal(): Reason | null {
    return this.#refusal;
  }

  /** The session of the request; 0 if it has none. */
  get session(): number {
    return this.#options.session ?? 0;
  }

  /** True if only the leader can answer. */
  get isForLeader(): boolean {
    return needsLeader(this.#options.body);
  }

  /** True if the request may wait for long. */
  get isPatient(): boolean {
    return this.#options.patient === true;
  }

  get settled(): boolean {
    return this.#settled;
  }

  /** True once a server has acknowledged the request. */
  get acknowledged(): boolean {
    return this.#begun;
  }

  /** The address of the server that was asked last. */
  get server(): Address {
    return this.#to;
  }

  /** When an attempt was sent, on the clock; null if the attempt is unknown or too old. */
  sentAt(attempt: number): number | null {
    return this.#sent.get(attempt)?.at ?? null;
  }

  /**
   * Ends the patience of a waiting request: the answer is now expected soon, because the caller takes the request back.
   */
  hurry(pace: Pace): void {
    if (this.#settled) return;
    this.#pace = pace;
    this.#hurried = true;
    // If no server is known to have the request, its present time limit stays.
    if (this.#begun) this.#giveUpAt = this.#ports.clock.now() + this.#options.timeoutMs;
    this.#silent = 0;
    this.#transmit();
  }

  /** Sends the request again now. */
  repeat(): void {
    if (!this.#settled) this.#transmit();
  }

  /** Ends the exchange from this side: the client sends nothing more and ignores later answers. */
  withdraw(): void {
    if (!this.#settled) this.#settle({ type: 'withdrawn', inDoubt: this.#inDoubt });
  }

  get #inDoubt(): boolean {
    return this.#begun || this.#sent.inDoubt;
  }

  #transmit(to = this.#options.pinned ?? this.#ports.tracker.current): void {
    const { clock, endpoint, tracker } = this.#ports;
    const { body, session = 0, sequence = 0, answeredBelow } = this.#options;
    if (to !== this.#to) this.#silentHere = 0;
    // This server may have restarted since the client last asked it. After an outage the pauses are too long to find
    // that out by silence. But in an election the client turns all the time, and hellos would double the servers' work.
    if (to !== this.#to && !tracker.isAlive(to, clock.now())) endpoint.suspect(to);
    this.#to = to;
    const attempt = ++this.#attempt;
    this.#silent++;
    this.#silentHere++;
    const message = encodeRequest({
      request: this.request,
      attempt,
      session,
      sequence,
      answeredBelow: answeredBelow?.(attempt) ?? 1,
      body,
    });
    const small = message.length < DATAGRAM_BYTES_MAX / 2;
    const first = tracker.estimate(to).smoothedMs === null;
    const isTimely = small && endpoint.way(to) !== null;
    // While a large message is on its way in many fragments, a second copy would only slow it down. So the pause before
    // a repetition begins only when the endpoint reports that the message has arrived.
    const transmission = {
      at: clock.now(),
      to,
      small,
      first,
      isTimely,
      isDelivered: small,
      isRefused: false,
    };
    this.#sent.add(transmission);
    // The silence of one server says nothing about the next one, so each begins with a short pause. Only when all
    // servers were asked in vain do the pauses grow. A pinned request makes no tours, so its own silences count, too.
    const toured = tracker.tours > 0 ? tracker.tours + SUSPECT_AFTER_SILENT : this.#silentHere;
    const silent = this.#options.pinned === undefined ? toured : Math.max(toured, this.#silentHere);
    const pauseMs = (): number => this.#pace.afterSilence(silent, tracker.timeoutMs(to));
    const sent = endpoint.send(to, message, (isDelivered) => {
      if (transmission.isDelivered || !isDelivered) return;
      transmission.isDelivered = true;
      // The message has arrived. If that took long, the server needs as long to pass it on to the others, and another
      // copy is costly. So the client waits at least that long for the answer.
      if (this.#attempt === attempt && !this.#settled && this.#silent > 0) {
        this.#arm(Math.max(pauseMs(), RESEND_INITIAL_MS, 2 * (clock.now() - transmission.at)));
      }
    });
    transmission.isRefused = !sent;
    // Pauses that differ only by their jitter become equal, so that this request is repeated together with others that
    // wait in queues.
    if (this.#isQueued) this.#arm(Math.ceil(pauseMs() / QUEUED_STEP_MS) * QUEUED_STEP_MS);
    else if (transmission.isDelivered || !sent) this.#arm(pauseMs());
    else this.#arm(RESEND_CEILING_MS + message.length / TRANSFER_BYTES_PER_MS_MIN);
  }

  /** True if the request waits in a lock's queue, without a time limit. */
  get #isQueued(): boolean {
    return this.isPatient && this.#giveUpAt === Number.POSITIVE_INFINITY;
  }

  #arm(delayMs: number): void {
    const { clock, tracker } = this.#ports;
    this.#timer?.cancel();
    if (this.#isQueued) {
      this.#timer = tracker.queued.wait(clock, delayMs, () => this.#wake());
      return;
    }
    const leftMs = this.#giveUpAt - clock.now();
    this.#timer = clock.after(Math.max(0, Math.min(delayMs, leftMs)), () => this.#wake());
  }

  #wake(): void {
    if (this.#settled) return;
    const { clock, endpoint, tracker } = this.#ports;
    const { triesMax } = this.#pace;
    const comesUntil = this.#arrival.until;
    if (comesUntil !== null) {
      this.#giveUpAt = Math.max(this.#giveUpAt, clock.now() + this.#options.timeoutMs);
      return this.#arm(comesUntil - clock.now());
    }
    if (clock.now() >= this.#giveUpAt) {
      // If this process stood still, the answer may have arrived and wait to be read. So let it be read first.
      return clock.soon(() => {
        if (!this.#settled && clock.now() >= this.#giveUpAt) this.#giveUp();
      });
    }
    if (triesMax !== null && (this.#silent >= triesMax || this.#refusals >= triesMax)) return this.#giveUp();
    // A large message did not arrive in all its time, and no server has served this client since. That is more than a
    // single lost datagram, so the client turns to another server.
    const { at, isDelivered, isRefused } = this.#sent.get(this.#attempt) as Transmission;
    if (!isDelivered && !isRefused && this.#ports.servedAt < at) this.#silentHere = ROTATE_AFTER_SILENT;
    // The coursework's pauses are so long that the client suspects a restart after the first silence.
    if (this.#silentHere >= (triesMax === null ? SUSPECT_AFTER_SILENT : 1)) endpoint.suspect(this.#to);
    // The client soon leaves a server that it never heard from, and any server once all were asked in vain. A server
    // that it knows gets more time.
    const isKnown = tracker.estimate(this.#to).smoothedMs !== null;
    const isOver = !isKnown || tracker.tours > 0 || this.#silentHere >= ROTATE_AFTER_SILENT;
    if (this.#silentHere > 0 && this.#options.pinned === undefined && isOver) {
      tracker.silent(this.#to, clock.now());
      this.#silentHere = 0;
    }
    // After one silence the request is sent again at once: a single datagram may have been lost. After more, the
    // client's unanswered requests take turns.
    if (triesMax !== null || this.#silent < SUSPECT_AFTER_SILENT || this.#options.pinned !== undefined)
      return this.#transmit();
    // The pause without its jitter. This request has paused already, and must not wait again if it is the only one.
    const pauseMs = (asked: number) => this.#pace.afterSilence(asked, tracker.timeoutMs(this.#to)) / 1.1;
    const turn = { pauseMs, withinMs: this.#giveUpAt - clock.now(), hasPaused: true };
    this.#timer = tracker.unanswered.wait(clock, turn, () =>
      clock.now() >= this.#giveUpAt ? this.#wake() : this.#transmit(),
    );
  }

  #giveUp(): void {
    // With a short timeout the request was hardly sent twice. Without this the client would never learn that the server
    // has restarted.
    if (this.#silentHere > 0) this.#ports.endpoint.suspect(this.#to);
    const inDoubt = this.#inDoubt;
    const refusal = this.#refusal;
    const isForming = refusal === 'no-cluster' && this.#options.pinned !== undefined;
    if (!inDoubt && refusal !== null && (isForming || BUSY.includes(refusal))) {
      return this.#settle({ type: 'refused', code: CODES.unavailable, reason: refusal, inDoubt });
    }
    const { endpoint, tracker } = this.#ports;
    const hint = hintOf(endpoint, this.#options.pinned === undefined ? tracker.servers : [this.#to]);
    this.#settle({ type: 'silent', sent: this.#attempt, to: this.#to, inDoubt, refusal, hint });
  }

  /**
   * Another cluster answers now. A request for the key changes since a revision of the old cluster can never be
   * answered, so it ends.
   */
  onOtherCluster(): void {
    if (this.#settled || this.#options.body.type !== 'kv-changes') return;
    this.#settle({ type: 'refused', code: CODES.trimmed, reason: 'history-trimmed', inDoubt: false });
  }

  /**
   * A suspected server has answered. The client sends the request again if that server has restarted and so lost it, or
   * if no server had answered for long.
   */
  onFound(address: Address, isNew: boolean): void {
    const { pinned = address } = this.#options;
    if (this.#settled || this.#silent === 0 || pinned !== address) return;
    const isLost = isNew && address === this.#to;
    // Counted tries keep their pace, unless the server has restarted and cannot read what was sent before.
    if (isLost || (this.#pace.triesMax === null && this.#ports.tracker.tours > 0)) this.#transmit(address);
  }

  /**
   * The first part of a large response has arrived, in the message that `message` names. Returns false if the response
   * is not wanted.
   */
  onBegun(attempt: number, message: string): boolean {
    const sent = this.#sent.get(attempt);
    if (this.#settled || sent === undefined || !this.#arrival.begin(message, sent.to)) return false;
    this.#measure(attempt);
    this.#ports.tracker.heard(sent.to, this.#ports.clock.now());
    this.#silent = 0;
    this.#silentHere = 0;
    this.#arm(ANSWER_SILENT_MS);
    return true;
  }

  /** Takes a response to this request. Returns false if the response does not fit and was ignored. */
  onResponse(response: ClientResponse): boolean {
    const { attempt, body } = response;
    if (this.#settled || attempt < 1 || attempt > this.#attempt) return false;
    const expected = ANSWER_OF[this.#options.body.type];
    const isEarly = body.type === 'released-early' && this.#options.onEarly !== undefined;
    const isAboutRequest = body.type === 'ack' || body.type === 'refused' || isEarly;
    if (!isAboutRequest && body.type !== expected) return false;
    if (isAboutRequest || answersAtOnce(this.#options.body)) this.#measure(attempt);
    const { tracker } = this.#ports;
    const from = this.#sent.get(attempt)?.to;
    if (from !== undefined) tracker.heard(from, this.#ports.clock.now());
    tracker.unanswered.found();
    this.#silent = 0;
    this.#silentHere = 0;
    if (body.type !== 'refused' && this.#options.pinned === undefined) tracker.served();
    const isServing = body.type !== 'refused' || !TRANSIENT.includes(body.reason);
    if (isServing && needsLeader(this.#options.body)) tracker.search.found();
    switch (body.type) {
      case 'ack':
        this.#onAck();
        break;
      case 'refused':
        this.#onRefused(attempt, body);
        break;
      case 'released-early':
        this.#onEarly(body.term);
        this.#resolve({ type: 'response', body, attempt });
        break;
      case 'answer':
        // An ended session executes nothing. But an earlier attempt may have been executed before the session ended.
        if (body.answer.code === CODES.sessionEnded) {
          this.#onRefused(attempt, { type: 'refused', code: 7, reason: body.answer.reason, leader: '' });
          break;
        }
        this.#settle({ type: 'response', body, attempt });
        break;
      default:
        this.#settle({ type: 'response', body, attempt });
    }
    return true;
  }

  #measure(attempt: number): void {
    const { clock, tracker } = this.#ports;
    const sent = this.#sent.get(attempt);
    // Only the first response to an attempt measures the round trip: the network may have doubled a message, and the
    // copy comes later.
    if (sent === undefined || !sent.small || attempt <= this.#lastAttempt) return;
    this.#lastAttempt = attempt;
    tracker.sample(sent.to, clock.now() - sent.at, sent.first);
  }

  #onAck(): void {
    const { tracker } = this.#ports;
    this.#begun = true;
    this.#refusals = 0;
    this.#redirects = 0;
    if (this.#options.patient === true && !this.#hurried) this.#giveUpAt = Number.POSITIVE_INFINITY;
    const pauseMs = this.#pace.afterAck(tracker.timeoutMs(this.#to));
    this.#arm(pauseMs);
    this.#options.onAck?.();
  }

  #onEarly(term: number): void {
    this.#begun = true;
    this.#refusals = 0;
    this.#redirects = 0;
    this.#giveUpAt = Number.POSITIVE_INFINITY;
    this.#arm(EARLY_RELEASE_REPEAT_MS);
    this.#options.onEarly?.(term);
  }

  #onRefused(attempt: number, body: Refused): void {
    const { code, reason } = body;
    this.#refusal = reason;
    const refused = this.#sent.get(attempt);
    if (refused !== undefined) refused.isRefused = true;
    // The cluster may form in time. Until then the client asks on, as if the server had not answered.
    if (reason === 'no-cluster' && this.#options.pinned !== undefined) return;
    const numbered = (this.#options.sequence ?? 0) > 0;
    const wait =
      code === CODES.unavailable &&
      (TRANSIENT.includes(reason)
        ? this.#options.pinned === undefined
        : (numbered && this.#inDoubt) || BUSY.includes(reason));
    const isWrite = numbered || ANSWER_OF[this.#options.body.type] === 'changed';
    if (!wait) return this.#settle({ type: 'refused', code, reason, inDoubt: isWrite && this.#inDoubt });
    // The refusal of an older attempt says nothing about the server that has the newest one. It counts only if no
    // server has answered for long.
    if (attempt < this.#attempt && this.#ports.tracker.tours === 0) return;
    this.#turn(body, refused);
  }

  /**
   * The server could not begin the request. If it names the leader, the client asks the leader at once. Otherwise the
   * client pauses. It then asks the next server, or the same one if that was only busy.
   *
   * n2 may name n1 as the leader although n1 has just fallen silent. n2 will soon name the next leader, so the client
   * asks n2 again after a pause. It also sends n1 one more datagram, because n1 may still live.
   */
  #turn({ reason, leader, comeBackMs = 0 }: Refused, refused: Transmission | undefined): void {
    const { clock, tracker } = this.#ports;
    const outdated = reason === 'not-leader' && tracker.isSilent(leader, clock.now());
    if (
      reason === 'not-leader' &&
      leader !== '' &&
      leader !== this.#to &&
      !outdated &&
      this.#redirects < REDIRECTS_AT_ONCE
    ) {
      this.#redirects++;
      tracker.follow(leader);
      return this.#transmit();
    }
    this.#redirects = 0;
    this.#refusals++;
    const from = refused?.to ?? this.#to;
    const lateMs = refused?.isTimely === true ? tracker.lateMs(clock.now() - refused.at) : 0;
    tracker.told(from, Math.max(comeBackMs, pauseAfterLate(lateMs)), clock.now());
    if (reason === 'no-leader') tracker.leaderless(from, clock.now(), lateMs);
    if (reason === 'not-leader' && leader !== '') {
      if (!outdated) tracker.follow(leader);
    } else if (TRANSIENT.includes(reason)) tracker.refused(this.#to, clock.now());
    const mayRepeat = this.#pace.triesMax === null && this.#sent.get(this.#attempt)?.small === true;
    if (outdated && mayRepeat) this.#transmit(leader);
    if (this.#pace.triesMax !== null || !TRANSIENT.includes(reason))
      return this.#arm(Math.max(comeBackMs, this.#pace.afterRefusal(this.#refusals)));
    this.#timer?.cancel();
    const pauseMs = (asked: number): number =>
      Math.max(tracker.comeBackMs(clock.now()), this.#pace.afterRefusal(asked));
    const turn = { pauseMs, withinMs: this.#giveUpAt - clock.now() };
    this.#timer = tracker.search.wait(clock, turn, () => this.#wake());
  }
}
