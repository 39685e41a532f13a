/**
 * Tells the leader when the bulk writer read each record, so that one which has waited gets that time.
 *
 * The producer's wall clock may be wrong, so read times are measured on its monotonic clock and converted to the leader's.
 * An age would not do, because a request can itself wait out an outage, in the socket of a stalled server. Each batch
 * therefore has a step that returns the leader's clock, and a transaction of only that step precedes the first batch.
 *
 * Invariants:
 * - A batch's read times are fixed before it is first sent, so each retry has the same digest.
 * - No read time is below the time that the record before it has got.
 */

import { UnknownOutcomeError } from '../../base/errors.ts';
import { CLIENT_ID_KEPT_MS, RECORD_TIME_MS_MAX, UNDATED_WAIT_MS_MAX } from '../../base/limits.ts';
import { monotonicNow } from '../../base/ports.ts';
import { performTransaction } from '../data/transaction.ts';
import { needsNextVersion } from '../request/outcome.ts';
import type { BulkContext } from './context.ts';

export const CLOCK_STEP = { type: 'read-clock' } as const;

/** Two clocks drift apart by some milliseconds in this time. */
const SAMPLE_AGE_MS_MAX = CLIENT_ID_KEPT_MS / 2;
/** A slower response may have waited out an outage itself. */
const SAMPLE_DELAY_MS_MAX = 1_000;
const SAMPLES_MAX = 3;
/** How soon a running writer notices the raise of the cluster version. */
const VERSION_CHECK_MS = 10_000;

export class Backdating {
  readonly #context: BulkContext;
  /** The leader's clock minus the monotonic one. Null until the cluster has accepted CLOCK_STEP. */
  #offsetMs: number | null = null;
  #validUntil = Number.NEGATIVE_INFINITY;
  /** The time of the last record. Null if it got that of its arrival, which is not known. */
  #floorMs: number | null = 0;

  constructor(context: BulkContext) {
    this.#context = context;
  }

  /** Whether the cluster is known to accept writers' times. */
  get isAvailable(): boolean {
    return this.#offsetMs !== null;
  }

  /** Reads the leader's clock if that is due, and resolves to `isAvailable`. */
  async prepare(): Promise<boolean> {
    const isDue = this.#now() > this.#validUntil || (this.#floorMs === null && this.isAvailable);
    for (let count = 0; isDue && count < SAMPLES_MAX; count++) {
      const sentAt = this.#now();
      const wallMs = await this.#context.outlast(() => this.#readClock());
      if (wallMs === null) this.forget();
      else this.#sample(sentAt, wallMs);
      this.#floorMs ??= wallMs;
      if (wallMs === null || this.#now() - sentAt <= SAMPLE_DELAY_MS_MAX) break;
    }
    return this.isAvailable;
  }

  /** Call this if the cluster has refused CLOCK_STEP. */
  forget(): void {
    this.#offsetMs = null;
    this.#validUntil = this.#now() + VERSION_CHECK_MS;
  }

  /** Converts monotonic times, after `prepare` has resolved to true. */
  readTimes(readAts: readonly number[]): number[] {
    const offsetMs = this.#offsetMs ?? 0;
    let timeMs = this.#floorMs ?? 0;
    return readAts.map((at) => {
      timeMs = Math.min(Math.max(timeMs, Math.floor(at + offsetMs)), RECORD_TIME_MS_MAX);
      return timeMs;
    });
  }

  /** Takes note of a committed batch: when it was first sent, the result of its CLOCK_STEP, and its last read time. */
  committed(sentAt: number, wallMs: number, lastReadMs: number): void {
    this.#sample(sentAt, wallMs);
    this.#floorMs = wallMs - lastReadMs > UNDATED_WAIT_MS_MAX ? lastReadMs : wallMs;
  }

  committedWithoutReadTimes(): void {
    this.#floorMs = null;
  }

  /**
   * The leader read its clock between `sentAt` and now, so the offset changes only if that proves it wrong. Most of a
   * prompt response's delay is the commit, which follows that reading.
   */
  #sample(sentAt: number, wallMs: number): void {
    const [lowestMs, highestMs] = [wallMs - this.#now(), wallMs - sentAt];
    const isPrompt = highestMs - lowestMs <= SAMPLE_DELAY_MS_MAX;
    if (this.#offsetMs === null || this.#offsetMs < lowestMs)
      this.#offsetMs = isPrompt ? highestMs : lowestMs;
    else this.#offsetMs = Math.min(this.#offsetMs, highestMs);
    this.#validUntil = this.#now() + SAMPLE_AGE_MS_MAX;
  }

  async #readClock(): Promise<number | null> {
    const { sessions, action } = this.#context;
    try {
      return (await performTransaction(sessions, { action }, [CLOCK_STEP], {})).results?.[0] ?? null;
    } catch (error) {
      if (needsNextVersion(error instanceof UnknownOutcomeError ? error.cause : error)) return null;
      throw error;
    }
  }

  #now(): number {
    return monotonicNow(this.#context.client.clock);
  }
}
