/**
 * Bounds the queueing delay that fragments cause, as LEDBAT does (RFC 6817). Heartbeats and renewals wait in the same
 * queues, which may hold seconds of data before they drop any.
 *
 * One window limits the fragments to each remote, and one their sum in this host's send queue. That queue is FIFO, so
 * an acknowledgement shows that all earlier fragments have left it, whatever their receiver. Channels that find the
 * window full take turns. A remote that was not heard since the queue began may be dead, so its turn is one fragment.
 * Dead remotes may still fill the window, so one spare fragment may exceed it. That goes to a live remote that owes no
 * acknowledgement, and when no acknowledgement comes at all, to the latest remote that owes none.
 */

import { FRAGMENT_WINDOW_MAX, FRAGMENT_WINDOW_START } from '../base/limits.ts';
import type { Clock, Timer } from '../base/ports.ts';
import type { SmoothedTime } from '../base/smoothing.ts';
import { QUEUE_DELAY_MS, SLOW_LINK_REMEMBERED_MS, TRICKLE_MS, UPLINK_IDLE_MS } from '../base/timeouts.ts';

export interface Flushable {
  flush(): void;
}

/** What one acknowledgement has measured. */
export interface DelaySample {
  /** The remote's round trip when few fragments are ahead. It includes the delays that others cause. */
  readonly baseline: SmoothedTime;
  readonly roundTripMs: number;
  /** How many fragments were ahead of the first one that it covers. */
  readonly ahead: number;
}

/** If this many fragments change a long round trip by less than this, the path is clear, and the window grows faster. */
const CLEAR_PATH_FRAGMENTS = FRAGMENT_WINDOW_START / 2;
const CLEAR_PATH_MS = QUEUE_DELAY_MS / 10;
const CLEAR_PATH_GAIN = 7;

type SenderState = Readonly<Record<'window' | 'inFlight' | 'timeouts', number>>;

export class DelayWindow {
  size = FRAGMENT_WINDOW_START;
  readonly #sizeMin: number;
  /** The latest long round trip that had few fragments ahead. */
  #distanceMs = 0;

  constructor(sizeMin: number) {
    this.#sizeMin = sizeMin;
  }

  /** A delay that remains at the smallest window has another cause, so it becomes part of the baseline. */
  #isUnqueued({ ahead, roundTripMs }: DelaySample): boolean {
    return ahead < this.#sizeMin + roundTripMs / TRICKLE_MS;
  }

  recordDistance(sample: DelaySample): void {
    if (sample.roundTripMs > QUEUE_DELAY_MS && this.#isUnqueued(sample))
      this.#distanceMs = sample.roundTripMs;
  }

  /** In one round trip, the window at most halves or, unless the path is clear, doubles. */
  update(sample: DelaySample, arrivedCount: number, inFlightCount: number): void {
    const { baseline, roundTripMs, ahead } = sample;
    if (this.#isUnqueued(sample) || roundTripMs < (baseline.meanMs ?? 0) / 2) baseline.sample(roundTripMs);
    // Of many receivers, few are ever first in the queue. The others are taken to be as distant, if their time fits.
    const isAsDistant = Math.abs(roundTripMs - this.#distanceMs) < this.#distanceMs / 4;
    const baseMs = baseline.meanMs ?? (isAsDistant ? this.#distanceMs : 0);
    const targetMs = QUEUE_DELAY_MS + Math.min(2 * baseline.variationMs, baseMs) + baseMs / 4;
    const spareMs = baseMs + targetMs - roundTripMs;
    // On a long path, a window that is not in use yet saves round trips, and pacing prevents a burst.
    const usefulSize = baseMs > 2 * TRICKLE_MS ? FRAGMENT_WINDOW_MAX + 4 * inFlightCount : 2 * inFlightCount;
    if (spareMs > 0 && this.size > usefulSize) return;
    const gain =
      spareMs > 0 ? Math.min(1, (2 * spareMs) / targetMs) : Math.max(-1 / 2, spareMs / roundTripMs);
    const isClear =
      baseMs > QUEUE_DELAY_MS &&
      ahead >= CLEAR_PATH_FRAGMENTS &&
      Math.abs(roundTripMs - baseMs) < CLEAR_PATH_MS;
    this.size = Math.max(this.#sizeMin, this.size + (isClear ? CLEAR_PATH_GAIN : gain) * arrivedCount);
  }
}

export class Uplink {
  readonly #clock: Clock;
  readonly #flushSoon: (flushable: Flushable) => void;
  readonly #window = new DelayWindow(FRAGMENT_WINDOW_START / 4);
  /** The numbers of the latest fragment, and of the latest one that has certainly left the queue. */
  #lastOrder = 0;
  #leftOrder = 0;
  #sentAt = Number.NEGATIVE_INFINITY;
  #queuedSince = 0;
  /** How long the fragment that was measured last has waited in queues. */
  #delayMs = 0;
  #shrunkAt = Number.NEGATIVE_INFINITY;
  readonly #waiting = new Set<Flushable>();
  /** The waiting channels whose remote owes no acknowledgement. */
  readonly #settled = new Set<Flushable>();
  #spareOrder = 0;
  #served: Flushable | null = null;
  #timer: Timer | null = null;

  constructor(clock: Clock, flushSoon: (flushable: Flushable) => void) {
    this.#clock = clock;
    this.#flushSoon = flushSoon;
  }

  /** True if the link was recently too slow for this many fragments at once. */
  isSlowFor(count: number): boolean {
    return this.#window.size < count && this.#clock.now() < this.#shrunkAt + SLOW_LINK_REMEMBERED_MS;
  }

  get queuedCount(): number {
    return this.#lastOrder - this.#leftOrder;
  }

  /** True if channels wait, and one fragment for each would leave little of the window. */
  get #isContended(): boolean {
    const { size } = this.#waiting;
    return size > 0 && this.queuedCount + size + FRAGMENT_WINDOW_START > this.#window.size;
  }

  #hasRoom(nowMs: number): boolean {
    return this.queuedCount + 1 <= this.#window.size || nowMs >= this.#sentAt + TRICKLE_MS;
  }

  /** Whether a channel may send a fragment now. If not, it is flushed when its turn comes. */
  admits(channel: Flushable & { readonly usedAt: number }, sender: SenderState, nowMs: number): boolean {
    const { window, inFlight, timeouts } = sender;
    // What the link carried before a pause may no longer fit.
    const restartSize =
      this.queuedCount + Math.max(2 * window - FRAGMENT_WINDOW_START, FRAGMENT_WINDOW_START);
    if (nowMs > this.#sentAt + UPLINK_IDLE_MS) this.#window.size = Math.min(this.#window.size, restartSize);
    this.#settled.delete(channel);
    const isLive = channel.usedAt >= this.#queuedSince;
    // The acknowledgement or its timeout flushes the channel again.
    if (!isLive && inFlight > 0 && this.#isContended) return false;
    if ((this.#waiting.size === 0 || this.#served === channel) && this.#hasRoom(nowMs)) return true;
    if (isLive && inFlight + timeouts === 0 && this.#spareOrder <= this.#leftOrder) {
      this.#spareOrder = this.#lastOrder + 1;
      return true;
    }
    if (inFlight + timeouts === 0) this.#settled.add(channel);
    this.#waiting.add(channel);
    this.#wakeLater();
    return false;
  }

  /** Returns the fragment's number. */
  sent(nowMs: number): number {
    this.#sentAt = nowMs;
    if (this.queuedCount + this.#waiting.size === 0) this.#queuedSince = nowMs;
    return ++this.#lastOrder;
  }

  /** An acknowledgement that a later one has overtaken was delayed somewhere else, and changes no size. */
  acknowledged(order: number, sample?: DelaySample): void {
    if (sample !== undefined) {
      this.#window.recordDistance(sample);
      this.#delayMs = sample.roundTripMs - (sample.baseline.meanMs ?? 0);
    }
    if (order <= this.#leftOrder) return;
    const { size } = this.#window;
    if (sample !== undefined) this.#window.update(sample, order - this.#leftOrder, this.queuedCount);
    if (this.#window.size < size) this.#shrunkAt = this.#clock.now();
    this.#leftOrder = order;
    if (this.#waiting.size > 0) this.#flushSoon(this);
  }

  /**
   * Either copy of a fragment may have arrived. It was the later one only if the original had been overtaken, and the
   * copy is old enough to have passed the queues. On a slow link behind this host's own, an overtaken original still
   * arrives, and taking it for the copy would hide that link's whole backlog from the window.
   */
  acknowledgedCopy(originalOrder: number, order: number, ageMs: number): void {
    const isCopy = originalOrder <= this.#leftOrder && ageMs >= this.#delayMs - QUEUE_DELAY_MS;
    this.acknowledged(isCopy ? order : originalOrder);
  }

  flush(): void {
    const isStalled = this.#clock.now() >= this.#sentAt + TRICKLE_MS;
    for (const channel of isStalled ? [...[...this.#settled].reverse(), ...this.#waiting] : this.#waiting) {
      if (!this.#hasRoom(this.#clock.now())) break;
      this.#waiting.delete(channel);
      this.#settled.delete(channel);
      this.#served = channel;
      channel.flush();
    }
    this.#served = null;
    if (this.#waiting.size > 0) this.#wakeLater();
  }

  #wakeLater(): void {
    this.#timer ??= this.#clock.after(TRICKLE_MS, () => {
      this.#timer = null;
      this.flush();
    });
  }

  close(): void {
    this.#timer?.cancel();
  }
}
