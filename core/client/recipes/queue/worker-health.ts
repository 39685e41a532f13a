/**
 * Tells a broken worker from a run of bad jobs. A broken worker must not use up the attempts of a batch, but bad jobs
 * must not slow down a healthy worker.
 */

import { completedCount, type JobId, type OpenJob, type QueueView } from './layout.ts';

/** A worker is failing after this many consecutive failed first attempts. */
const FAILURES_MAX = { withoutSuccess: 3, afterSuccess: 20 };
/** How long a due job waits for a worker on which it has not failed. */
export const PREFERENCE_MS = 2_000;
/** A worker that may be broken instead retries one job after the queue has completed none for this time, which doubles. */
const PROBE_MS = { min: 10_000, max: 600_000 };
/** A pause is measured in retry delays, within these bounds. */
const PAUSE_UNIT_MS = { min: 20, max: 1_000 };
const PAUSE_UNITS_MAX = 10;
/** How much each failure adds to the pause while the other workers are busy, so that nothing shows who is at fault. */
const PAUSE_UNITS_IN_DOUBT = { parked: 0.1, retried: 0.005 };
const REMEMBERED_FAILURES_MAX = 1_000;

export class WorkerHealth {
  readonly #token: number;
  /** The revision of the newest claim that has succeeded. */
  #succeededRevision = 0;
  /** The revisions of its last failures, by the job's offset. A job's key loses that when another worker tries it. */
  readonly #failedRevisions = new Map<number, number>();
  #failures = 0;
  #probes = 0;
  #probedAtMs = Number.NEGATIVE_INFINITY;
  #atLastFailure: { readonly revision: number; readonly completed: number } | null = null;

  constructor(token: number) {
    this.#token = token;
  }

  get isFailing(): boolean {
    return this.#excessFailures >= 0;
  }

  get #excessFailures(): number {
    return this.#failures - FAILURES_MAX[this.#hasSucceeded ? 'afterSuccess' : 'withoutSuccess'];
  }

  get #hasSucceeded(): boolean {
    return this.#succeededRevision > 0;
  }

  /** Whether a job that the worker started after it failed this one has succeeded. Earlier ones prove nothing. */
  hasRecoveredFrom({ offset, revision, value }: OpenJob): boolean {
    // The worker may have reported its last failure to another gateway.
    const remembered = value.failedOn.at(-1) === this.#token ? undefined : this.#failedRevisions.get(offset);
    return !this.isFailing && this.#succeededRevision > (remembered ?? revision);
  }

  onDelayed({ offset }: JobId, revision: number): void {
    const revisions = this.#failedRevisions.set(offset, revision);
    if (revisions.size > REMEMBERED_FAILURES_MAX) revisions.delete(revisions.keys().next().value as number);
  }

  onSuccess(claimRevision: number): void {
    this.#succeededRevision = Math.max(this.#succeededRevision, claimRevision);
    this.#failures = 0;
    this.#probes = 0;
    this.#atLastFailure = null;
  }

  /** `reported` is the worker's own count of earlier failures, which includes those at other gateways. */
  onFirstAttemptFailed(reported: number): void {
    this.#failures = Math.max(this.#failures, this.#hasSucceeded ? 0 : reported) + 1;
  }

  /** Call this when the worker takes a job from which it has not recovered, although another worker has not tried it. */
  onProbe(nowMs: number): void {
    this.#probes += 1;
    this.#probedAtMs = nowMs;
  }

  /** When the worker may take such a job. */
  probeAtMs(dueAtMs: number, progressAtMs: number): number {
    const waitMs = Math.min(PROBE_MS.max, PROBE_MS.min * 2 ** this.#probes);
    return Math.max(dueAtMs, progressAtMs, this.#probedAtMs) + waitMs;
  }

  /** The pause of a failing worker. It has none if it is alone or the others fail too, since nobody would do better. */
  backOffMs(view: QueueView, retryDelayMs: number, isParked: boolean): number {
    const current = { revision: view.snapshot.revision, completed: completedCount(view) };
    const last = this.#atLastFailure ?? current;
    this.#atLastFailure = current;
    const isAnotherBusy = view.jobs.some(
      ({ isRunning, value, revision }) =>
        isRunning && value.token !== this.#token && revision <= last.revision,
    );
    const excess = this.#excessFailures;
    if (excess < 0 || view.workers.size === 1) return 0;
    const inDoubt = isAnotherBusy ? (excess + 1) * PAUSE_UNITS_IN_DOUBT[isParked ? 'parked' : 'retried'] : 0;
    const units = current.completed > last.completed ? 2 ** excess / 4 : inDoubt;
    const unitMs = Math.min(PAUSE_UNIT_MS.max, Math.max(PAUSE_UNIT_MS.min, retryDelayMs));
    return Math.round(unitMs * Math.min(PAUSE_UNITS_MAX, units));
  }
}
