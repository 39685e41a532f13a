/**
 * Keeps room in the request window for a client's usual rate of requests.
 *
 * A light load is rarely the cause of a delay. More often another program fills the link, or
 * the majority has become more distant. A smaller window cannot shorten such a delay, and would only make calls wait.
 *
 * The capacity may also have fallen below the usual rate. The delay then keeps growing until the queue overflows, and
 * both endanger renewals. A delay therefore gets room only once it has proved steady. The room is withdrawn if the
 * delay keeps growing, or if many requests are lost. It returns if the smaller window does not help.
 */

import { REQUEST_QUEUE_DELAY_MS, USUAL_LOAD_DELAY_MS } from '../../base/timeouts.ts';

/** The rate is a moving average over about this time. */
const AVERAGED_MS = 1_000;
/** Calls arrive unevenly, so the room is for this multiple of their rate. */
const HEADROOM = 2;
/** A higher rate needs proof, because it can fill a queue within one round trip. */
const READS_PER_MS_MAX = 0.2;
/** Without responses, the room grows to this size, so that new requests can show that the earlier ones are lost. */
const SILENT_ROOM_MAX = 8;
/** A delay is sudden if the response time rises by this factor from one response to the next. */
const SUDDEN_FACTOR = 1.8;
/** A steady delay grows by less than this fraction of the time that passes. */
const STEADY_SLOPE = 0.4;
/** Smaller differences of time say nothing about a slope. */
const NOISE_MS = 40;
/** A level delay changes by less than this fraction of the time that passes. */
const LEVEL_SLOPE = 0.15;
/** Loads that differ by this factor would meet clearly different delays in a queue of their own. */
const LOAD_FACTOR = 3;
/** Few clients can each have a load of this size in one queue. */
const LARGE_LOAD = 12;
/** A delay has remained if it is still this fraction of the longest one. */
const REMAINING_FRACTION = 0.9;
/** Behind a distant majority, the longest delay includes up to this wait for the next round of heartbeats. */
const JITTER_MS = 50;
/** A lossy link drops less than this fraction of the recent requests, and a queue that endangers renewals more. */
const LOSSY_FRACTION = 0.3;
/** A queue was not full if its delay has since grown by this factor. */
const OUTGROWN_FACTOR = 1.5;

/** A response time, with the load that was in flight when its request was sent. */
interface Sample {
  readonly ms: number;
  readonly sentAt: number;
  readonly load: number;
}

interface Withdrawal {
  readonly at: number;
  /** The highest load and response time since then. */
  load: number;
  ms: number;
  /** The response time at which a queue seemed to overflow. */
  overflowMs?: number;
}

export class UsualLoad {
  /** The weight of the recent calls, the time over which they were made, and when the last one was. */
  #calls = 0;
  #callsMs = 0;
  #calledAt = Number.NEGATIVE_INFINITY;
  /** A rate that has not lengthened the present delay. */
  #provenPerMs = 0;
  #latestMs = 0;
  /** The number of late responses since the last prompt one. */
  #lateCount = 0;
  /** The first late response since the last prompt one. */
  #onset: (Sample & { readonly isSudden: boolean; readonly noticedAt: number }) | null = null;
  /** What the late responses have shown. A delay is foreign if a smaller load has met it too. */
  #evidence: 'none' | 'steady' | 'foreign' = 'none';
  #withdrawn: Withdrawal | null = null;

  get #readsPerMs(): number {
    const rate = this.#calls / Math.max(this.#callsMs, REQUEST_QUEUE_DELAY_MS);
    return Math.max(Math.min(rate, READS_PER_MS_MAX), this.#provenPerMs);
  }

  /** The load for which the window must have room, when the last response is `silentMs` old. */
  roomAfter(silentMs: number): number {
    const isInDoubt = this.#onset !== null && this.#evidence === 'none';
    if (isInDoubt || this.#withdrawn !== null || this.#readsPerMs === 0) return 0;
    const rate = HEADROOM * this.#readsPerMs;
    return Math.max(rate * this.#latestMs, Math.min(rate * silentMs, SILENT_ROOM_MAX));
  }

  onCall(weight: number, now: number): void {
    const gapMs = now - this.#calledAt;
    const kept = Math.max(0, 1 - gapMs / AVERAGED_MS);
    // The pause before a load is no part of its rate.
    this.#calls = kept === 0 ? 0 : this.#calls * kept + weight;
    this.#callsMs = kept === 0 ? 0 : this.#callsMs * kept + gapMs;
    this.#calledAt = now;
  }

  /** A request has waited in no queue, and no call waits for the window. */
  onUnqueued(): void {
    this.#provenPerMs = 0;
    this.#withdrawn = null;
  }

  onPrompt(ms: number): void {
    this.#lateCount = 0;
    this.#latestMs = ms;
    this.#onset = null;
    this.#evidence = 'none';
  }

  onLate(sample: Sample): void {
    const { ms, sentAt, load } = sample;
    const isSudden = ms > SUDDEN_FACTOR * this.#latestMs;
    const noticedAt = this.#onset?.noticedAt ?? sentAt + ms;
    // A request that was in flight when the delay began has met only a part of it.
    if (this.#onset === null || (isSudden && sentAt < noticedAt))
      this.#onset = { ...sample, isSudden, noticedAt };
    this.#latestMs = ms;
    this.#lateCount += 1;
    const onset = this.#onset;
    const [grownMs, apartMs] = [ms - onset.ms, sentAt - onset.sentAt];
    const isSteady = apartMs >= NOISE_MS && grownMs < STEADY_SLOPE * apartMs;
    if (isSteady && this.#evidence === 'none') this.#evidence = 'steady';
    // A response shows the queue as it was a round trip ago.
    const unseenMs = (ms * grownMs) / Math.max(apartMs, onset.ms);
    const isSteep = grownMs > Math.max(NOISE_MS, STEADY_SLOPE * apartMs);
    // A slight overload looks like any other delay that builds up, so a smaller window has to tell them apart.
    const growthMsMax = onset.isSudden || this.#evidence === 'foreign' ? USUAL_LOAD_DELAY_MS : NOISE_MS;
    if (isSteep || grownMs + unseenMs > growthMsMax) this.#withdrawn ??= { at: sentAt + ms, load, ms };
    // If a sudden delay stays level while requests add up, they form no queue, even if their rate is high.
    const spanMs = Math.min(apartMs, ms);
    const isLevel = spanMs >= REQUEST_QUEUE_DELAY_MS && Math.abs(grownMs) < LEVEL_SLOPE * spanMs;
    if (onset.isSudden && isLevel && load >= LOAD_FACTOR * onset.load)
      this.#provenPerMs = Math.max(this.#provenPerMs, (load - onset.load) / spanMs);
    this.#reviewWithdrawal(sample);
  }

  /** `lost` is the weight of the requests that a late response has overtaken. */
  onLoss(lost: number, { ms, sentAt, load }: Sample): void {
    this.#provenPerMs = 0;
    if (lost < LOSSY_FRACTION * Math.min(this.#lateCount, this.#calls)) return;
    this.#withdrawn ??= { at: sentAt + ms, load, ms };
    this.#withdrawn.overflowMs ??= Math.max(this.#withdrawn.ms, ms);
  }

  #reviewWithdrawal({ ms, sentAt, load }: Sample): void {
    const withdrawn = this.#withdrawn;
    if (withdrawn === null) return;
    withdrawn.load = Math.max(withdrawn.load, load);
    withdrawn.ms = Math.max(withdrawn.ms, ms);
    // A small load may be part of a shared queue, whose other clients need a round trip to reduce theirs too.
    const isLarge = withdrawn.load >= LARGE_LOAD;
    const isReduced =
      sentAt > withdrawn.at + (isLarge ? ms / 2 : ms) && load <= Math.max(1, withdrawn.load / LOAD_FACTOR);
    const remainingMs = Math.min(REMAINING_FRACTION * withdrawn.ms, withdrawn.ms - (isLarge ? 0 : JITTER_MS));
    if (!isReduced || ms < remainingMs) return;
    // A shared queue that overflows may stay full at a smaller load too, but it cannot grow.
    if (ms < OUTGROWN_FACTOR * (withdrawn.overflowMs ?? 0)) return;
    if (isLarge) this.#provenPerMs = Math.max(this.#provenPerMs, withdrawn.load / withdrawn.ms);
    this.#withdrawn = null;
    this.#onset = null;
    this.#evidence = 'foreign';
  }
}
