/**
 * What one client may send besides its requests: retransmissions, probes and repeated handshakes.
 *
 * A client cannot tell a lost datagram from one that waits in a saturated server's socket buffer, where each further
 * datagram delays all others. So it sends nothing more until a response is later than its recent ones were. A server
 * that is still unresponsive after the retransmissions gets one probe per interval, however many requests wait for it.
 * That interval doubles, but the leader is also polled at a steady one, because the link may only have dropped out.
 *
 * Renewals go first: no wait exceeds a third of a request's timeout, which for a renewal is the rest of its lease.
 */

import { SERVERS_MAX } from '../../base/limits.ts';
import { RoundTripEstimate } from '../../base/round-trip.ts';
import {
  HELLO_RESEND_MAX_MS,
  LOSS_REMEMBERED_MS,
  OUTAGE_POLL_MS,
  RESEND_AFTER_IDLE_MS,
  RESEND_CEILING_MS,
  RESEND_INITIAL_MS,
  RESPONSE_TIME_REMEMBERED_MS,
  SEARCH_AFTER_MS,
  WAITER_MISSED_INTERVALS,
} from '../../base/timeouts.ts';
import type { Address } from '../../transport/interface.ts';
import type { RequestBody } from '../../wire/client-messages.ts';

/** The budget allows at least this many attempts within a request's timeout. */
const ATTEMPTS_MIN = 3;
/** At these multiples of its expected response time, a request is retransmitted, and the search for a leader starts. */
const RETRANSMIT_FACTOR = 1.5;
const OVERDUE_FACTOR = 2;
/** A response time is recent for this multiple of itself. */
const RECENT_FACTOR = 3;
/** While no server responds, the interval of probes grows only to this fraction of the silence. */
const CUT_OFF_PROBE_FRACTION = 1 / 4;
/** Polls prolong a silence by about this fraction, and a renewal waits no more than this fraction of its time. */
const POLL_FRACTION = 1 / 16;

/**
 * A queue grows faster than an average follows, so the latest sample counts in full while it is recent. Later, a time is
 * expected only if both the average and the latest sample show it, so that a past stall delays no failover. An idle
 * client's samples say nothing about the current load, so it expects no more than an election would take.
 */
export class ResponseTime extends RoundTripEstimate {
  #latestMs = 0;
  #latestAt = Number.NEGATIVE_INFINITY;
  #recentUntil = Number.NEGATIVE_INFINITY;

  record(ms: number, now: number, isRough = false): void {
    this.sample(ms, isRough);
    this.#latestMs = ms;
    this.#latestAt = now;
    this.#recentUntil = isRough
      ? Number.NEGATIVE_INFINITY
      : now + RECENT_FACTOR * Math.min(ms, RESEND_CEILING_MS);
  }

  get latestMs(): number {
    return this.#latestMs;
  }

  expectedMs(now: number): number {
    const pick = now < this.#recentUntil ? Math.max : Math.min;
    const isOutdated = now - this.#latestAt > RESPONSE_TIME_REMEMBERED_MS;
    return Math.min(pick(this.smoothedMs ?? 0, this.#latestMs), isOutdated ? SEARCH_AFTER_MS : Infinity);
  }
}

interface Request {
  readonly body: RequestBody;
  readonly timeoutMs: number;
  /** True if the next ACK matters as much as the result. A server sends one only for a retransmission. */
  readonly needsAck: boolean;
}

/** What a server was sent since its last response. */
interface Unanswered {
  /** The number of probes, and the times of the first and the latest. */
  readonly count: number;
  readonly since: number;
  readonly sentAt: number;
  /** The time of the latest probe or poll, and whether all other servers were unresponsive too until then. */
  polledAt: number;
  wasCutOff: boolean;
}

interface RoundTrips {
  estimate(address: Address): ResponseTime;
  timeoutMs(address: Address): number;
  isIdle(address: Address, now: number): boolean;
  isCutOff(since: number): boolean;
}

export class RetryBudget {
  readonly #roundTrips: RoundTrips;
  /** An operation also waits for the disks, and an acquire for its lock, so each type has its own response time. */
  readonly #responseTimes = new Map<string, ResponseTime>();
  readonly #unanswered = new Map<Address, Unanswered>();
  /** The server that the others have newly named as the leader, until a leader serves. */
  #elected: Address | null = null;
  #lostAt = Number.NEGATIVE_INFINITY;

  constructor(roundTrips: RoundTrips) {
    this.#roundTrips = roundTrips;
  }

  /** Records how long an operation of this type took. */
  record(type: string, ms: number, now: number): void {
    if (!this.#responseTimes.has(type)) this.#responseTimes.set(type, new ResponseTime());
    this.#responseTimes.get(type)?.record(ms, now);
  }

  /** A server has answered a retransmission, but not the attempt before it. A backlog would have kept their order. */
  recordLoss(now: number): void {
    this.#lostAt = now;
  }

  forget(type: string): void {
    this.#responseTimes.delete(type);
  }

  #responseTime({ body, needsAck }: Request): ResponseTime | undefined {
    return body.type === 'operation' && !needsAck ? this.#responseTimes.get(body.operation.type) : undefined;
  }

  #expectedMs(request: Request, to: Address, now: number): number {
    const roundTripMs = this.#roundTrips.estimate(to).expectedMs(now);
    return Math.max(roundTripMs, this.#responseTime(request)?.expectedMs(now) ?? 0);
  }

  /** The retransmission timeout of a request. */
  timeoutMs(request: Request, to: Address, now: number): number {
    const { body, timeoutMs } = request;
    const responseMs = Math.max(
      this.#responseTime(request)?.timeoutMs ?? 0,
      this.#roundTrips.isIdle(to, now) ? RESEND_AFTER_IDLE_MS : 0,
      RETRANSMIT_FACTOR * this.#expectedMs(request, to, now),
    );
    // A waiter keeps its place in the queue even if one retransmission is lost.
    const waiterMs = (waiterIntervalMs(body) * (WAITER_MISSED_INTERVALS - 1 / 2)) / 2;
    const roundTripMs = Math.min(this.#roundTrips.timeoutMs(to), longestWaitMs(timeoutMs));
    return Math.max(roundTripMs, Math.min(responseMs, timeoutMs / ATTEMPTS_MIN, waiterMs));
  }

  /**
   * How long a request waits before the client looks for another leader. It ignores the variation, so that one slow
   * response in the past does not delay a failover.
   */
  overdueMs(request: Request, to: Address, now: number): number {
    return Math.min(
      OVERDUE_FACTOR * this.#expectedMs(request, to, now),
      request.timeoutMs / ATTEMPTS_MIN,
      RESEND_CEILING_MS,
    );
  }

  /** True if a server has not responded since its last probe. */
  isProbed(address: Address): boolean {
    return this.#unanswered.has(address);
  }

  /** Whether a server may get a probe or a handshake for a request with this timeout. The interval doubles. */
  mayProbe(to: Address, now: number, timeoutMs: number): boolean {
    const last = this.#unanswered.get(to);
    if (last === undefined) return true;
    // A new leader has just been heard by a majority, so its first probes were more likely lost than queued.
    const doublings = Math.max(0, last.count - (to === this.#elected ? 2 : 1));
    const cutOffMs = Math.max(RESEND_INITIAL_MS, (now - last.since) * CUT_OFF_PROBE_FRACTION);
    const backoffMs = Math.min(
      last.wasCutOff ? cutOffMs : RESEND_INITIAL_MS * 2 ** doublings,
      HELLO_RESEND_MAX_MS,
    );
    const intervalMs = Math.max(backoffMs, this.#roundTrips.timeoutMs(to));
    return now >= last.sentAt + Math.min(intervalMs, longestWaitMs(timeoutMs));
  }

  /**
   * Whether a leader that has not answered its probe may get a poll, which is one datagram without a handshake. Silence
   * is no evidence of overload, so the interval stays short. Late responses are, and so are responses from the others,
   * unless the link is known to lose datagrams.
   */
  mayPoll(to: Address, now: number, timeoutMs: number): boolean {
    const last = this.#unanswered.get(to);
    if (last === undefined) return false;
    const intervalMs = Math.max(
      last.wasCutOff || last.since - this.#lostAt < LOSS_REMEMBERED_MS
        ? 0
        : Math.min(RESEND_INITIAL_MS, timeoutMs * POLL_FRACTION),
      Math.min(now - last.since, timeoutMs) * POLL_FRACTION,
      OVERDUE_FACTOR * this.#roundTrips.timeoutMs(to),
      OUTAGE_POLL_MS,
    );
    return now >= last.polledAt + intervalMs;
  }

  onPoll(to: Address, now: number): void {
    const last = this.#unanswered.get(to);
    if (last === undefined) return;
    last.polledAt = now;
    last.wasCutOff = this.#roundTrips.isCutOff(last.since);
  }

  onProbe(to: Address, now: number): void {
    if (this.#unanswered.size > 2 * SERVERS_MAX) this.#unanswered.clear();
    const { count = 0, since = now } = this.#unanswered.get(to) ?? {};
    const wasCutOff = this.#roundTrips.isCutOff(since);
    this.#unanswered.set(to, { count: count + 1, since, sentAt: now, polledAt: now, wasCutOff });
  }

  onElected(address: Address): void {
    this.reset(address);
    this.#elected = address;
  }

  /** A server has responded. Without an address: a leader serves again. */
  reset(address?: Address): void {
    if (address === undefined) this.#elected = null;
    if (this.#unanswered.size === 0) return;
    if (address !== undefined) this.#unanswered.delete(address);
    else this.#unanswered.clear();
  }
}

/** How often the servers expect a request that waits in a lock's queue; Infinity for any other request. */
export function waiterIntervalMs(body: RequestBody): number {
  const operation = body.type === 'operation' ? body.operation : null;
  return operation?.type === 'acquire' && operation.wait ? operation.resendMs : Number.POSITIVE_INFINITY;
}

function longestWaitMs(timeoutMs: number): number {
  return Math.max(RESEND_INITIAL_MS, timeoutMs / ATTEMPTS_MIN);
}
