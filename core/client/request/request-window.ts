/**
 * Limits how many of a client's requests are in flight, so that a backlog forms here. In a server's socket buffer or a
 * link's queue, renewals and heartbeats could not overtake it.
 *
 * The window halves when responses are late, and grows while they are prompt and requests wait. Silence changes
 * nothing, because it may be an outage. A late write may only have waited for the disks, so a ping decides. A delay
 * need not be this client's doing, so the window keeps room for its usual load (usual-load.ts).
 *
 * Only an overload or an outage should make a waiting request time out. The time in which the program itself was busy,
 * or in which the window was still growing, is therefore added to its timeout.
 *
 * If the backlog is as old as the timeout, each request would be sent just before it expires, and make room for the
 * next one at once. So while requests time out, those that are near their deadline are not sent at all.
 *
 * Invariant: requests are first sent in the order in which they have entered.
 */

import { ChurnMap } from '../../base/churn.ts';
import { REQUESTS_IN_FLIGHT_MAX } from '../../base/limits.ts';
import type { Clock } from '../../base/ports.ts';
import {
  LASTING_DELAY_MS,
  LATENESS_REMEMBERED_MS,
  REQUEST_QUEUE_DELAY_MS,
  RESEND_FLOOR_MS,
} from '../../base/timeouts.ts';
import type { Address } from '../../transport/interface.ts';
import { BusyTime } from './busy-time.ts';
import type { Transmission } from './transmissions.ts';
import { UsualLoad } from './usual-load.ts';

/** The window's sizes, in reads. */
const SIZE_START = 64;
const SIZE_MIN = 1;
/** Halving a load of at least this size would shorten a queue measurably. */
const MEASURABLE_LOAD = 8;
/** A write has a small response and mostly waits for the disks, so all that a session allows fit the first window. */
const WEIGHTS = { read: 1, write: SIZE_START / REQUESTS_IN_FLIGHT_MAX } as const;
/** The window grows until it causes this delay, and at most by this factor in one round trip. */
const TARGET_DELAY_MS = REQUEST_QUEUE_DELAY_MS / 2;
const GROWTH_MAX = 4;
/** If a response allows this much growth, the requests wait for the window rather than for the servers or the link. */
const SPARE_GROWTH = 1.5;
/** A response with less delay than this has met no queue. */
const UNQUEUED_MS = TARGET_DELAY_MS / 10;
/** Jitter rarely reorders requests that were sent further apart than this. */
const REORDERED_MS_MAX = REQUEST_QUEUE_DELAY_MS / 4;
/** A request behind the oldest one checks again after this fraction of the time that it has waited. */
const RECHECK_FRACTION = 1 / 16;

export type WindowedKind = keyof typeof WEIGHTS;
/** An echo is an ACK or a pong. Unlike a read, it does not wait for the other servers. */
type SampleKind = WindowedKind | 'echo';

export interface Entrant {
  /** True if it may wait in a lock's queue, where its silence says nothing about the requests behind it. */
  readonly isBlocking: boolean;
  /** True if a response would probably come too late. */
  readonly isNearDeadline: boolean;
  readonly firstAttempt: Transmission | undefined;
  /** Sends the first attempt. */
  admit(): void;
}

export interface WindowHost {
  readonly clock: Clock;
  ping(server: Address): Promise<unknown>;
}

export class RequestWindow {
  readonly #host: WindowHost;
  /** The requests with their weights. */
  readonly #inFlight = new ChurnMap<Entrant, number>();
  readonly #held = new Map<Entrant, number>();
  /** Runs from the first request that has to wait until the window is empty. */
  #busyTime: BusyTime | null = null;
  /** The total time in which requests have waited although the servers could have taken more. */
  #growingMs = 0;
  #load = 0;
  #size = SIZE_START;
  readonly #usual = new UsualLoad();
  #isDrainScheduled = false;
  #isPinging = false;
  /** The server that was measured last, and its shortest response times. */
  #server: Address | null = null;
  #baseMs = { echo: Infinity, read: Infinity };
  #lateAt = Number.NEGATIVE_INFINITY;
  #promptAt = Number.NEGATIVE_INFINITY;
  /** When a response last had less than the target delay. */
  #belowTargetAt = Number.NEGATIVE_INFINITY;
  #timedOutAt = Number.NEGATIVE_INFINITY;
  /** The last decrease, with the response time and the load that caused it. */
  #shrunk = { at: Number.NEGATIVE_INFINITY, ms: 0, load: 0 };
  #lastOrder = 0;
  /** The latest attempt that has a response, and when that arrived. */
  #answeredOrder = 0;
  #answeredAt = Number.NEGATIVE_INFINITY;

  constructor(host: WindowHost) {
    this.#host = host;
  }

  /** Returns true if the request may be sent now. Otherwise it is admitted later. */
  enter(request: Entrant, kind: WindowedKind, now: number): boolean {
    // The path may have changed during a pause, so the next response measures it again.
    if (this.#load === 0 && now - this.#answeredAt > LATENESS_REMEMBERED_MS) this.#server = null;
    if (this.#held.size === 0 && now - this.#lateAt > LATENESS_REMEMBERED_MS)
      this.#size = Math.max(this.#size, SIZE_START);
    this.#usual.onCall(WEIGHTS[kind], now);
    const hasRoom = this.#held.size === 0 && !this.#isFull;
    (hasRoom ? this.#inFlight : this.#held).set(request, WEIGHTS[kind]);
    if (hasRoom) this.#load += WEIGHTS[kind];
    else {
      this.#busyTime ??= new BusyTime(this.#host.clock);
      this.#busyTime.start();
      if (!this.#isFull) this.#scheduleDrain();
    }
    return hasRoom;
  }

  get #isFull(): boolean {
    return this.#load >= this.#size && this.#load >= this.#usualRoom;
  }

  get #usualRoom(): number {
    return this.#usual.roomAfter(this.#host.clock.now() - this.#answeredAt);
  }

  /** For a request that begins to wait: returns a function that says how much of its wait does not count. */
  timeExcusedWait(): () => number {
    const { clock } = this.#host;
    const [since, beforeMs] = [clock.now(), this.busyMs + this.#growingMs];
    return () =>
      since - this.#timedOutAt < LATENESS_REMEMBERED_MS
        ? 0
        : Math.min(this.busyMs + this.#growingMs - beforeMs, clock.now() - since);
  }

  get busyMs(): number {
    return this.#busyTime?.ms ?? 0;
  }

  /** The request has ended or waits at the server, or the transport's own windows now limit it. */
  leave(request: Entrant): void {
    const weight = this.#load === 0 ? undefined : this.#inFlight.get(request);
    if (weight !== undefined) {
      this.#load -= weight;
      this.#inFlight.delete(request);
    } else if (this.#held.size > 0) this.#held.delete(request);
    if (this.#held.size === 0 && this.#load === 0) this.#busyTime?.stop();
    if (this.#held.size > 0) this.#scheduleDrain();
  }

  #scheduleDrain(): void {
    if (this.#isDrainScheduled) return;
    // Requests that end together, as when the client closes, must not admit each other.
    this.#isDrainScheduled = true;
    this.#host.clock.soon(() => this.#drain());
  }

  recordTimeout(): void {
    this.#timedOutAt = this.#host.clock.now();
  }

  #drain(): void {
    const isShedding = this.#host.clock.now() - this.#timedOutAt < LATENESS_REMEMBERED_MS;
    for (const [request, weight] of this.#held) {
      if (this.#isFull) break;
      this.#held.delete(request);
      if (isShedding && request.isNearDeadline) continue;
      this.#inFlight.set(request, weight);
      this.#load += weight;
      request.admit();
    }
    this.#isDrainScheduled = false;
  }

  /** The weight of the requests in flight. */
  get load(): number {
    return this.#load;
  }

  /** Numbers the attempts of all requests. */
  nextOrder(): number {
    return ++this.#lastOrder;
  }

  /**
   * How much longer a request should wait, although its attempt has timed out. Unless a later attempt has overtaken it,
   * it may be in a queue. As in TCP, each response then restarts the timeout, and only the oldest request is
   * retransmitted (RFC 6298, section 5).
   */
  patienceMs(request: Entrant, { order, sentAt, to }: Transmission, timeoutMs: number): number {
    if (order <= this.#answeredOrder || !this.#inFlight.has(request)) return 0;
    const now = this.#host.clock.now();
    const recheckMs = Math.max(RESEND_FLOOR_MS, (now - sentAt) * RECHECK_FRACTION);
    if (!this.#isOldest(request)) return recheckMs;
    const remainingMs = this.#answeredAt + timeoutMs - now;
    // If another server responds, this attempt has probably gone astray, and will soon be overtaken.
    return to === this.#server ? remainingMs : Math.min(remainingMs, recheckMs);
  }

  #isOldest(request: Entrant): boolean {
    for (const other of this.#inFlight.keys())
      if (request.isBlocking || !other.isBlocking) return other === request;
    return false;
  }

  /** Records that an attempt has a response, even if its time is no sample. It has overtaken the earlier attempts. */
  markAnswered({ order }: Transmission, now: number): void {
    this.#answeredOrder = Math.max(this.#answeredOrder, order);
    this.#answeredAt = now;
  }

  /** Records the first response to an attempt. A fragment may be a retransmission, so its lateness proves no queue. */
  record(kind: SampleKind, transmission: Transmission, now: number, isFragment = false): void {
    const { to, sentAt, order, load, busyMs } = transmission;
    const gapMs = now - this.#answeredAt;
    const isOvertaken = order < this.#answeredOrder;
    this.markAnswered(transmission, now);
    if (to !== this.#server) this.#baseMs = { echo: Infinity, read: Infinity };
    this.#server = to;
    const base = this.#baseMs;
    base.echo = Math.min(base.echo, now - sentAt);
    if (kind !== 'echo') base.read = Math.min(base.read, now - sentAt);
    const baseMs = kind === 'echo' ? base.echo : base.read;
    const ms = now - sentAt - (this.busyMs - busyMs);
    // A read may arrive just after the leader has begun a round of heartbeats, and then takes two.
    const expectedMs = 2 * baseMs;
    if (ms > expectedMs + REQUEST_QUEUE_DELAY_MS) {
      // Unlike jitter, a queue keeps the order and delays every response.
      if (isFragment || isOvertaken) return;
      const lost = this.#lostBefore(kind, transmission);
      if (load > 0) this.#usual.onLate({ ms, sentAt, load });
      if (lost > 0) this.#usual.onLoss(lost, { ms, sentAt, load: this.#load });
      if (now - this.#promptAt < REQUEST_QUEUE_DELAY_MS) return;
      if (this.#load < this.#usualRoom) return;
      return kind === 'write' ? this.#ping(to) : this.#shrink(kind, sentAt, lost > 0);
    }
    this.#promptAt = now;
    this.#usual.onPrompt(ms);
    if (ms < expectedMs + TARGET_DELAY_MS) {
      this.#belowTargetAt = now;
      if (kind !== 'echo' && this.#held.size === 0) this.#usual.onUnqueued();
    } else if (kind === 'read' && this.#held.size > 0 && this.#isDelayLasting(now))
      this.#raiseBase(kind, ms / 2);
    // By Little's law, the response time is proportional to the load once a queue has formed.
    const growth = ms < baseMs + UNQUEUED_MS ? GROWTH_MAX : (expectedMs + TARGET_DELAY_MS) / ms;
    if (this.#held.size === 0) return;
    this.#size = Math.max(this.#size, (load || SIZE_MIN) * Math.min(growth, GROWTH_MAX));
    if (growth >= SPARE_GROWTH) this.#growingMs += Math.min(gapMs, now - sentAt);
  }

  /** The weight of the requests of its own kind to the same server that an answered attempt has overtaken. */
  #lostBefore(kind: SampleKind, { to, sentAt }: Transmission): number {
    if (kind === 'echo') return 0;
    // Requests that are sent at one moment share a datagram, so they count once.
    const moments = new Set<number>();
    for (const [{ isBlocking, firstAttempt }, weight] of this.#inFlight) {
      if (isBlocking || firstAttempt === undefined) continue;
      if (firstAttempt.sentAt >= sentAt - REORDERED_MS_MAX) break;
      if (weight === WEIGHTS[kind] && firstAttempt.to === to) moments.add(Math.round(firstAttempt.sentAt));
    }
    return moments.size * WEIGHTS[kind];
  }

  #shrink(kind: 'read' | 'echo', sentAt: number, followsLoss: boolean): void {
    const now = this.#host.clock.now();
    const [ms, before] = [now - sentAt, this.#shrunk];
    this.#lateAt = now;
    // The attempts that were in flight at the last decrease say nothing about its effect.
    if (sentAt < before.at) return;
    // A decrease shows nothing about the path if the usual load keeps it from taking effect.
    this.#shrunk = { at: now, ms, load: this.#usualRoom > this.#load / 2 ? 0 : this.#load };
    // A delay that does not depend on the load has another cause, such as a longer path, unless a queue overflows.
    const isUnchanged =
      before.at > this.#promptAt && before.load >= MEASURABLE_LOAD && Math.abs(ms - before.ms) < UNQUEUED_MS;
    if (isUnchanged && !followsLoss) this.#raiseBase(kind, ms);
    else if (this.#size === SIZE_MIN && now - this.#promptAt > LASTING_DELAY_MS)
      this.#raiseBase(kind, ms / 2);
    else this.#size = Math.max(SIZE_MIN, Math.min(this.#size, this.#load) / 2);
  }

  /** True if the smallest window has long failed to bring the delay below the target, at which it could grow again. */
  #isDelayLasting(now: number): boolean {
    return this.#size === SIZE_MIN && now - this.#belowTargetAt > LASTING_DELAY_MS;
  }

  #raiseBase(kind: 'read' | 'echo', ms: number): void {
    this.#baseMs[kind] = ms;
    this.#baseMs.read = Math.max(this.#baseMs.read, ms);
  }

  #ping(server: Address): void {
    if (this.#isPinging || this.#load < SIZE_MIN) return;
    this.#isPinging = true;
    void this.#host.ping(server).then(() => (this.#isPinging = false));
  }
}
