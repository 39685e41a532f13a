/**
 * Measures the write stall of the latest faults: the longest gap between two acknowledged writes. Overlapping faults
 * count as one, because the history does not show which of them delayed a write. A fault is injected, or it is an outage
 * that the agents observe, such as a manual `kill -9`.
 *
 * This is the measure of clients/tally.ts, computed incrementally because the lab keeps no list of its writes.
 */

import { type ClusterView, STALL_MS_MIN as NOTICEABLE_MS, type StallView } from '../../agent/api.ts';
import { requestedFaults } from '../../agent/faults/as-requested.ts';
import { describeFault } from '../../agent/faults/describe.ts';

/** The workload writes many times a second, so a longer gap is a stall. */
const STALL_MS_MIN = 1_000;

/** The agents may observe an outage this long after its stall. Its symptoms within this time count as one fault. */
const DETECTION_MS = 3_000;

type Observed = Pick<ClusterView, 'faults' | 'leader' | 'term' | 'nodes'>;

const unresponsiveNodes = ({ nodes }: Observed): string[] =>
  nodes.filter(({ role }) => role === 'unknown').map(({ id }) => id);

/** Describes what has become worse between two views. */
function newSymptoms(before: Observed, after: Observed): string[] {
  const lost = unresponsiveNodes(after).filter((id) => !unresponsiveNodes(before).includes(id));
  const hasLostLeader = before.leader !== null && (after.leader === null || after.term > before.term);
  return [...lost.map((id) => `${id} not responding`), ...(hasLostLeader ? ['leader lost'] : [])];
}

export class StallMeter {
  #hasActiveFault = false;
  /** True from the start of a fault until the first acknowledged write after its end. */
  #isMeasuring = false;
  /** Descriptions of the injected faults in the current measurement, by id. */
  readonly #faults = new Map<string, string>();
  /** The symptoms in the current measurement. They describe it if no fault was injected. */
  readonly #symptoms = new Set<string>();
  #symptomAtMs = Number.NEGATIVE_INFINITY;
  #previous: Observed | null = null;
  #lastWriteAtMs: number | null = null;
  /** The gaps between writes that ended within DETECTION_MS before the last write. */
  #recentGaps: { readonly ms: number; readonly endedAtMs: number }[] = [];
  /** Null before the first fault, and until a write is acknowledged after the latest fault started. */
  longestMs: number | null = null;
  /** The last completed measurement, if any. */
  last: StallView | null = null;

  /** Records the state of the cluster at `nowMs`, on the clock of the writes. */
  observe(view: Observed, nowMs: number): void {
    // Before the first write, the cluster is still starting.
    const symptoms =
      this.#previous === null || this.#lastWriteAtMs === null ? [] : newSymptoms(this.#previous, view);
    this.#previous = view;
    this.#hasActiveFault = view.faults.length > 0;
    if (!this.#isMeasuring && (this.#hasActiveFault || symptoms.length > 0)) this.#begin(nowMs);
    for (const fault of requestedFaults({ faults: view.faults }))
      this.#faults.set(fault.id, describeFault(fault));
    for (const symptom of symptoms) this.#symptoms.add(symptom);
    if (symptoms.length > 0 && !this.#hasActiveFault) this.#symptomAtMs = nowMs;
  }

  #begin(nowMs: number): void {
    const missed = this.#recentGaps.filter(({ endedAtMs }) => nowMs - endedAtMs < DETECTION_MS);
    const stalls = missed.map(({ ms }) => ms).filter((ms) => ms > NOTICEABLE_MS);
    this.#isMeasuring = true;
    this.longestMs = this.#hasActiveFault || stalls.length === 0 ? null : Math.max(...stalls);
    this.#faults.clear();
    this.#symptoms.clear();
  }

  /** The length of the stall in progress, whatever its cause, or null if writes succeed. */
  ongoingMs(nowMs: number): number | null {
    const gapMs = Math.round(nowMs - (this.#lastWriteAtMs ?? nowMs));
    return gapMs < STALL_MS_MIN ? null : gapMs;
  }

  /** Records an acknowledged write at `atMs` on a monotonic clock. */
  recordWrite(atMs: number): void {
    if (this.#lastWriteAtMs !== null) {
      const ms = atMs - this.#lastWriteAtMs;
      if (this.#isMeasuring) this.longestMs = Math.max(this.longestMs ?? 0, ms);
      const recent = this.#recentGaps.filter(({ endedAtMs }) => atMs - endedAtMs < DETECTION_MS);
      this.#recentGaps = [...recent, { ms, endedAtMs: atMs }];
    }
    this.#lastWriteAtMs = atMs;
    if (!this.#isMeasuring || this.#hasActiveFault || atMs - this.#symptomAtMs < DETECTION_MS) return;
    this.#isMeasuring = false;
    // An id distinguishes this measurement from the previous one.
    const faults =
      this.#faults.size > 0
        ? this.#faults
        : new Map([[`outage-${Math.round(atMs)}`, [...this.#symptoms].join(', ')]]);
    this.last = {
      ms: Math.round(this.longestMs ?? 0),
      faults: [...faults.keys()],
      what: [...faults.values()].join(', '),
    };
  }
}
