/**
 * The steps that a grant adds to the history, whether a handle or a lease holds it. One step makes the grant. Another
 * ends it: not before the holder's deadline or its release, and no later than a durable release returns.
 */

import type { LockOptions } from '../../../core/client/lock/locks.ts';
import { NEVER, type Step } from '../history.ts';
import type { Grant } from '../model.ts';
import type { Call, User } from '../user.ts';
import type { Workload } from '../workload.ts';

export class Tenure {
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
        if (!model.grants.has(token)) return isRequired && token <= model.lastToken ? null : 'it is not held';
        model.end(token);
        return null;
      },
    });
    user.workload.held.tokens.push({ lock: grant.lock, token });
    user.workload.part(Grants).tenures.set(token, this);
  }

  /** The grant lasts at least until this time, unless it is released by force. */
  get certainMs(): number {
    return this.#end.fromMs;
  }

  /** The grant has ended by this time. */
  get endedMs(): number {
    return this.#end.toMs;
  }

  /** The holder was promised the lock for `remainingMs` from now on. */
  renewed({ clock }: User, remainingMs: number, ttlMs: number): void {
    if (remainingMs <= 0) return;
    const deadline = clock.now() + remainingMs;
    this.#deadlineMs = Math.max(this.#deadlineMs, clock.countedToWorld(deadline, deadline - ttlMs));
    this.#end.fromMs = Math.min(this.#deadlineMs, this.#releasedMs);
  }

  /** A client began to release the grant at this time. */
  releasing(atMs: number): void {
    this.#releasedMs = Math.min(this.#releasedMs, atMs);
    this.#end.fromMs = Math.min(this.#deadlineMs, this.#releasedMs);
  }

  released(atMs: number): void {
    this.#end.toMs = Math.min(this.#end.toMs, atMs);
  }
}

export class Grants {
  readonly tenures = new Map<number, Tenure>();
  /**
   * By lock: when a client may have waited for it, or held it without knowing. The model has only the grants that a
   * client learned of.
   */
  readonly #attempts: { readonly lock: string; readonly fromMs: number; toMs: number }[] = [];
  readonly #forced: { readonly lock: string; readonly fromMs: number }[] = [];
  readonly #workload: Workload;

  constructor(workload: Workload) {
    this.#workload = workload;
  }

  /** Notes that a client asks for a lock. The caller sets `toMs` once it is certain that nothing unknown is left. */
  attempt(lock: string): { toMs: number } {
    const attempt = { lock, fromMs: this.#workload.now(), toMs: NEVER };
    this.#attempts.push(attempt);
    return attempt;
  }

  /** Whether the lock may have had a holder or a waiter during the call that the model does not know. */
  isContended(lock: string, call: Call<unknown>, own: object | null = null): boolean {
    const overlaps = this.#attempts.some(
      (other) => other !== own && other.lock === lock && other.fromMs < call.toMs && other.toMs > call.fromMs,
    );
    return overlaps || !this.#workload.isCalm;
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
