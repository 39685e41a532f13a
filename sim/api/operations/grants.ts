/**
 * The history steps of a grant held by a handle or a lease. One step creates the grant. Another ends it: no earlier
 * than the holder's deadline or release, and no later than the return of a durable release.
 */

import type { LockOptions } from '../../../core/client/lock/locks.ts';
import { NEVER, type Step } from '../history.ts';
import type { Grant } from '../model.ts';
import type { Call, User } from '../user.ts';
import type { Workload } from '../workload.ts';

export class GrantRecord {
  readonly token: number;
  readonly grant: Grant;
  /** When a client first knew of the grant. */
  readonly knownMs: number;
  readonly #end: Step;
  #deadlineMs: number;
  #releasedMs = NEVER;

  constructor(user: User, call: Call<unknown>, token: number, grant: Grant) {
    this.token = token;
    this.grant = grant;
    this.knownMs = call.toMs;
    this.#deadlineMs = call.fromMs;
    user.change({ ...call, token, apply: (model) => model.grant(token, grant) });
    this.#end = user.change({
      label: `the end of token ${token}`,
      fromMs: call.fromMs,
      toMs: NEVER,
      apply: (model) => {
        const isRequired = this.#end.toMs < NEVER;
        if (!model.grants.has(token))
          return isRequired && token <= model.lastToken ? null : 'the grant is not held';
        model.end(token);
        return null;
      },
    });
    user.workload.issued.tokens.push({ lock: grant.lock, token });
    user.workload.part(Grants).records.set(token, this);
  }

  /** The grant lasts at least until this time, unless it is released by force. */
  get certainMs(): number {
    return this.#end.fromMs;
  }

  /** The grant has ended by this time. */
  get endedMs(): number {
    return this.#end.toMs;
  }

  /** Records a renewal, which guarantees the lock for another `remainingMs`. */
  renewed({ clock }: User, remainingMs: number, ttlMs: number): void {
    if (remainingMs <= 0) return;
    const deadline = clock.now() + remainingMs;
    this.#deadlineMs = Math.max(this.#deadlineMs, clock.deadlineToWorld(deadline, deadline - ttlMs));
    this.#end.fromMs = Math.min(this.#deadlineMs, this.#releasedMs);
  }

  /** Records the time at which a client started to release the grant. */
  releasing(atMs: number): void {
    this.#releasedMs = Math.min(this.#releasedMs, atMs);
    this.#end.fromMs = Math.min(this.#deadlineMs, this.#releasedMs);
  }

  released(atMs: number): void {
    this.#end.toMs = Math.min(this.#end.toMs, atMs);
  }
}

export class Grants {
  readonly records = new Map<number, GrantRecord>();
  /**
   * The intervals in which a client may have waited for a lock or held it unknowingly. The model contains only the
   * grants that a client learned of.
   */
  readonly #attempts: { readonly lock: string; readonly fromMs: number; toMs: number }[] = [];
  readonly #forced: { readonly lock: string; readonly fromMs: number }[] = [];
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

  /** Whether the lock may have had a holder or waiter that is missing from the model during the call. */
  isContended(lock: string, call: Call<unknown>, own: object | null = null): boolean {
    const overlaps = this.#attempts.some(
      (other) => other !== own && other.lock === lock && other.fromMs < call.toMs && other.toMs > call.fromMs,
    );
    return overlaps || !this.#workload.isFaultFree;
  }

  force(lock: string): void {
    this.#forced.push({ lock, fromMs: this.#workload.now() });
  }

  wasForced(lock: string, untilMs: number): boolean {
    return this.#forced.some((force) => force.lock === lock && force.fromMs < untilMs);
  }
}

export type Sharing = Pick<LockOptions, 'shared' | 'slots' | 'mode'>;

export function holdersMax({ shared, slots, mode }: Sharing): number {
  return slots ?? (shared === true || mode === 'shared' ? Number.POSITIVE_INFINITY : 1);
}
