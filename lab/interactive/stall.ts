/**
 * Measures the write stall of the latest faults: the longest gap between two acknowledged writes. Overlapping faults
 * count as one, because the history does not show which of them delayed a write. A fault is injected, or it is an outage
 * that the agents observe, such as a manual `kill -9`, or it is a long gap itself, which the agents may have missed.
 *
 * This is the measure of clients/tally.ts, computed incrementally because the lab keeps no list of its writes.
 */

import { STALL_MS_MIN as NOTICEABLE_MS, type StallView } from '../../agent/api.ts';
import {
  DETECTION_MS,
  describeCauses,
  type Observed,
  type Period,
  type Trouble,
  troublesIn,
} from './stall-causes.ts';

/** The workload writes many times a second, so a longer gap is a stall. */
const STALL_MS_MIN = 1_000;

const lengthOf = ({ fromMs, toMs }: Period): number => toMs - fromMs;

export class StallMeter {
  /** True from the start of a fault until the first acknowledged write after its end. */
  #isMeasuring = false;
  /** The troubles since the measurement began, or else the recent ones, by id. */
  readonly #troubles = new Map<string, Trouble & Period>();
  /** The measurement lasts until a view of this time, because the agents observe an outage's symptoms one by one. */
  #settlesAtMs = Number.NEGATIVE_INFINITY;
  #previous: { readonly view: Observed; readonly atMs: number } | null = null;
  #lastWriteAtMs: number | null = null;
  /** The nodes whose server has been seen running. */
  readonly #started = new Set<string>();
  /** The last noticeable gap that belongs to no measurement. The agents may yet observe its cause. */
  #strayGap: Period | null = null;
  #longestGap: Period | null = null;
  /** The last completed measurement, if any. */
  last: StallView | null = null;

  /** Null before the first fault, and until a write is acknowledged after the latest fault started. */
  get longestMs(): number | null {
    return this.#longestGap && lengthOf(this.#longestGap);
  }

  /** Records the state of the cluster at `nowMs`, on the clock of the writes. */
  observe(view: Observed, nowMs: number): void {
    const previous = this.#previous;
    const previousAtMs = previous?.atMs ?? nowMs;
    this.#previous = { view, atMs: nowMs };
    for (const { id, role } of view.nodes) if (role !== 'unknown') this.#started.add(id);
    // Before the first write, the cluster is still starting. Its last server may start even later.
    const troubles = troublesIn(view, previous?.view ?? null).filter(
      ({ type, id }) =>
        type === 'fault' || (this.#lastWriteAtMs !== null && (type !== 'silence' || this.#started.has(id))),
    );
    const isNewOutage = ({ type, id }: Trouble): boolean =>
      (type === 'silence' || type === 'leader-loss') && this.#troubles.get(id)?.toMs !== previousAtMs;
    const hasNewOutage = troubles.some(isNewOutage);
    // Since the previous view, anything may have happened.
    const sinceMs = previousAtMs - DETECTION_MS;
    if (!this.#isMeasuring) {
      for (const [id, { toMs }] of this.#troubles) if (toMs < sinceMs) this.#troubles.delete(id);
      if (view.faults.length > 0 || hasNewOutage)
        this.#begin(this.#strayGap !== null && this.#strayGap.toMs > sinceMs ? this.#strayGap : null);
    }
    for (const trouble of troubles) {
      const fromMs = this.#troubles.get(trouble.id)?.fromMs ?? previousAtMs;
      this.#troubles.set(trouble.id, { ...trouble, fromMs, toMs: nowMs });
    }
    if (hasNewOutage && view.faults.length === 0) this.#settlesAtMs = nowMs + DETECTION_MS;
  }

  #begin(gap: Period | null): void {
    this.#isMeasuring = true;
    this.#longestGap = gap;
    this.#strayGap = null;
  }

  /** The length of the stall in progress, whatever its cause, or null if writes succeed. */
  ongoingMs(nowMs: number): number | null {
    const gapMs = Math.round(nowMs - (this.#lastWriteAtMs ?? nowMs));
    return gapMs < STALL_MS_MIN ? null : gapMs;
  }

  /** Records an acknowledged write at `atMs` on a monotonic clock. */
  recordWrite(atMs: number): void {
    const gap = { fromMs: this.#lastWriteAtMs ?? atMs, toMs: atMs };
    this.#lastWriteAtMs = atMs;
    if (this.#isMeasuring) {
      if (lengthOf(gap) >= (this.longestMs ?? 0)) this.#longestGap = gap;
    } else if (lengthOf(gap) >= STALL_MS_MIN) {
      this.#begin(gap);
      this.#settlesAtMs = atMs + DETECTION_MS;
    } else if (lengthOf(gap) > NOTICEABLE_MS) this.#strayGap = gap;
    const { view, atMs: observedAtMs } = this.#previous ?? { atMs: Number.NEGATIVE_INFINITY };
    if (this.#isMeasuring && view?.faults.length === 0 && observedAtMs >= this.#settlesAtMs)
      this.#finish(this.#longestGap ?? gap, observedAtMs);
  }

  #finish(gap: Period, observedAtMs: number): void {
    this.#isMeasuring = false;
    const troubles = [...this.#troubles.values()];
    const faults = troubles.filter(({ type }) => type === 'fault');
    const ms = Math.round(lengthOf(gap));
    const survived = (faults.length > 0 ? faults : troubles).map(({ text }) => text).join(', ');
    this.last = {
      ms,
      // An id distinguishes this measurement from the previous one.
      faults: faults.length > 0 ? faults.map(({ id }) => id) : [`outage-${Math.round(gap.toMs)}`],
      what: ms > NOTICEABLE_MS ? describeCauses(troubles, gap) : survived,
    };
    for (const { id, type, toMs } of troubles)
      if (type === 'fault' || toMs < observedAtMs) this.#troubles.delete(id);
  }
}
