/**
 * Ordering constraints between lock and log operations. Each operation contributes facts, and a pair of facts may force
 * one operation to precede another:
 * - Records are ordered by offset.
 * - A read follows the records that it returns, and precedes those that it would have returned had they existed.
 * - Grants are ordered by fencing token.
 * - An operation under a token follows that token's grant and precedes the next conflicting grant.
 * - A rejection of a token follows every operation accepted under that token.
 *
 * A lease may expire unobserved at any time, so expiry adds no constraint.
 */

import type { Operation } from './history.ts';

export type Fact =
  | { readonly type: 'record'; readonly log: string; readonly offset: number }
  /**
   * A read that observed the records below offset `observedBelow`, and found that the log had at most `end` records.
   * `end` is infinite if the read stopped at its record limit.
   */
  | { readonly type: 'view'; readonly log: string; readonly observedBelow: number; readonly end: number }
  | {
      readonly type: 'grant' | 'use' | 'end' | 'refusal';
      readonly lock: string;
      readonly token: number;
      readonly shared: boolean;
    };

type LogFact = Extract<Fact, { log: string }>;
type LockFact = Extract<Fact, { lock: string }>;

export class Facts {
  readonly #facts = new Map<Operation, Fact[]>();
  /** Explicit constraints that do not follow from a pair of facts. */
  readonly #explicitConstraints = new Map<Operation, Map<Operation, string>>();

  add(operation: Operation, fact: Fact): void {
    const facts = this.#facts.get(operation);
    if (facts === undefined) this.#facts.set(operation, [fact]);
    else facts.push(fact);
  }

  addConstraint(first: Operation, second: Operation, reason: string): void {
    const successors = this.#explicitConstraints.get(first) ?? new Map<Operation, string>();
    successors.set(second, reason);
    this.#explicitConstraints.set(first, successors);
  }

  /** Returns why `first` must precede `second`, or null if it need not. */
  reason(first: Operation, second: Operation): string | null {
    for (const a of this.#facts.get(first) ?? []) {
      for (const b of this.#facts.get(second) ?? []) {
        const reason =
          'log' in a
            ? 'log' in b && a.log === b.log
              ? logReason(a, b)
              : null
            : 'lock' in b && a.lock === b.lock
              ? lockReason(a, b)
              : null;
        if (reason !== null) return reason;
      }
    }
    return this.#explicitConstraints.get(first)?.get(second) ?? null;
  }
}

function logReason(a: LogFact, b: LogFact): string | null {
  if (a.type === 'record') {
    if (b.type === 'record') {
      return a.offset < b.offset ? `offset ${a.offset} is written before offset ${b.offset}` : null;
    }
    return a.offset < b.observedBelow ? 'a record is written before it is read' : null;
  }
  const observation = a.end === 0 ? 'the log still empty' : `that the log did not have offset ${a.end} yet`;
  if (b.type === 'record') return b.offset >= a.end ? `the read found ${observation}` : null;
  return b.observedBelow > a.end ? `one read found ${observation}, and the other read past that point` : null;
}

function lockReason(a: LockFact, b: LockFact): string | null {
  if (a.token === b.token) {
    if (a.type === 'grant' && b.type !== 'grant') {
      return `token ${a.token} is granted before it is used`;
    }
    const accepted = a.type === 'use' || a.type === 'end';
    if (accepted && b.type === 'refusal') {
      return 'a token that was rejected once is never accepted again';
    }
    return a.type === 'use' && b.type === 'end' ? `after its release, token ${a.token} is invalid` : null;
  }
  if (a.token > b.token || a.type === 'refusal') return null;
  if (a.type === 'grant') {
    return b.type === 'grant'
      ? 'fencing tokens only increase'
      : `token ${a.token} is granted before token ${b.token}`;
  }
  if (!a.shared || !b.shared) return `once token ${b.token} is granted, token ${a.token} is invalid`;
  return null;
}
