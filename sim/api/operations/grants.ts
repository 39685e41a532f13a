/**
 * The history steps of a grant held by a handle or a lease. One step creates the grant. Another ends it: no earlier
 * than the holder's deadline or release, and no later than the return of a durable release.
 */

import type { LockOptions } from '../../../core/client/options/types.ts';
import { NEVER, type Step } from '../history.ts';
import type { Grant } from '../model.ts';
import type { Call, User } from '../user.ts';
import type { Workload } from '../workload.ts';

export class GrantRecord {
  readonly token: number;
  readonly grant: Grant;
  /** When a client first knew of the grant. */
  readonly firstKnownAtMs: number;
  readonly #endStep: Step;
  #deadlineMs: number;
  #releasedMs = NEVER;

  constructor(user: User, call: Call<unknown>, token: number, grant: Grant) {
    this.token = token;
    this.grant = grant;
    this.firstKnownAtMs = call.toMs;
    this.#deadlineMs = call.fromMs;
    user.change({ ...call, token, apply: (model) => model.grant(token, grant) });
    this.#endStep = user.change({
      label: `the end of token ${token}`,
      fromMs: call.fromMs,
      toMs: NEVER,
      apply: (model) => {
        const isRequired = this.#endStep.toMs < NEVER;
        if (!model.grants.has(token))
          return isRequired && token <= model.lastToken ? null : 'the grant is not held';
        model.endGrant(token);
        return null;
      },
    });
    user.workload.issued.tokens.push({ lock: grant.lock, token });
    user.workload.singleton(Grants).records.set(token, this);
  }

  /** The grant lasts at least until this time, unless it is released by force. */
  get heldUntilMs(): number {
    return this.#endStep.fromMs;
  }

  /** The grant has ended by this time. */
  get endedByMs(): number {
    return this.#endStep.toMs;
  }

  /** Records a renewal, which guarantees the lock for another `remainingMs`. */
  recordRenewal({ clock }: User, remainingMs: number, ttlMs: number): void {
    if (remainingMs <= 0) return;
    const deadline = clock.now() + remainingMs;
    this.#deadlineMs = Math.max(this.#deadlineMs, clock.deadlineToWorld(deadline, deadline - ttlMs));
    this.#endStep.fromMs = Math.min(this.#deadlineMs, this.#releasedMs);
  }

  /** Records the time at which a client started to release the grant. */
  recordReleaseStart(atMs: number): void {
    this.#releasedMs = Math.min(this.#releasedMs, atMs);
    this.#endStep.fromMs = Math.min(this.#deadlineMs, this.#releasedMs);
  }

  recordReleaseEnd(atMs: number): void {
    this.#endStep.toMs = Math.min(this.#endStep.toMs, atMs);
  }
}

export class Grants {
  readonly records = new Map<number, GrantRecord>();
  /**
   * The intervals in which a client may have waited for a lock or held it unknowingly. The model contains only the
   * grants that a client learned of.
   */
  readonly #attempts: { readonly lock: string; readonly fromMs: number; toMs: number }[] = [];
  readonly #forcedReleases: { readonly lock: string; readonly fromMs: number }[] = [];
  readonly #workload: Workload;

  constructor(workload: Workload) {
    this.#workload = workload;
  }

  /** Records an acquire attempt. The caller sets `toMs` once the outcome is definite. */
  attempt(lock: string): { toMs: number } {
    const attempt = { lock, fromMs: this.#workload.now(), toMs: NEVER };
    this.#attempts.push(attempt);
    return attempt;
  }

  countAttempts(lock: string): number {
    return this.#attempts.filter((attempt) => attempt.lock === lock).length;
  }

  /** Whether the lock may have had a holder or waiter that is missing from the model during the call. */
  isContended(lock: string, call: Call<unknown>, ownAttempt: object | null = null): boolean {
    const overlaps = this.#attempts.some(
      (other) =>
        other !== ownAttempt && other.lock === lock && other.fromMs < call.toMs && other.toMs > call.fromMs,
    );
    return overlaps || !this.#workload.isFaultFree;
  }

  recordForcedRelease(lock: string): void {
    this.#forcedReleases.push({ lock, fromMs: this.#workload.now() });
  }

  wasForced(lock: string, untilMs: number): boolean {
    return this.#forcedReleases.some(
      (recordForcedRelease) => recordForcedRelease.lock === lock && recordForcedRelease.fromMs < untilMs,
    );
  }
}

export type Sharing = Pick<LockOptions, 'shared' | 'slots' | 'mode'>;

export function holdersMax({ shared, slots, mode }: Sharing): number {
  return slots ?? (shared === true || mode === 'shared' ? Number.POSITIVE_INFINITY : 1);
}
