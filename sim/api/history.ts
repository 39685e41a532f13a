/**
 * What clients observed, as steps of the reference model, and the search for an order of the steps that the model
 * accepts (Wing and Gong's linearizability check, with Lowe's memoization).
 *
 * A step takes effect at one moment within its interval. A step without an end is optional: a write with an unknown
 * outcome, or the expiry of a lease, may take effect at any later time or never.
 */

import type { Model } from './model.ts';

export const NEVER = Number.POSITIVE_INFINITY;

/** The search stops after trying this many steps. A valid generated history needs a few hundred. */
const TRIES_MAX = 300_000;
/**
 * Two bursts with unknown outcomes can interleave in millions of ways, and so use up the tries. A second search then
 * follows the caller's hint, and a third lets only this many of their steps take effect. Many leases that may have
 * expired also use up the tries, so a fourth search starts with the latest optional steps, and a fifth lets each
 * optional step take effect as early as it can, as an expiry usually does.
 */
const FEW_GROUPED_STEPS = 6;

export interface Step {
  readonly label: string;
  fromMs: number;
  toMs: number;
  /** True if `apply` never changes the model. */
  readonly isRead: boolean;
  /** Optional steps of one group are interchangeable, so the search tries only the first remaining one. */
  readonly group?: unknown;
  /** The fencing token that the step grants. Tokens increase, so the search tries grants only in token order. */
  readonly token?: number | undefined;
  /** Returns why the step is impossible in this state, or null. */
  readonly apply: (model: Model) => string | null;
}

/**
 * Returns null if the model accepts some order of the steps. Otherwise, describes the step at which the longest valid
 * order fails. `isPromising` is a hint that only prunes a repeated search, so it cannot make a wrong history pass.
 */
export function checkSteps(
  initial: Model,
  steps: readonly Step[],
  isPromising: (model: Model) => boolean = () => true,
): string | null {
  const stepIndexes = new Map(steps.map((step, number) => [step, number]));
  /** The states from which no order succeeds, keyed by the remaining steps. */
  const deadEnds = new Map<string, Set<string>>();
  let tries = 0;
  let mayEnter = (_: Model): boolean => true;
  let prefersOptional = false;
  let furthestFailure = { toMs: Number.NEGATIVE_INFINITY, problem: '' };

  const search = (model: Model, pendingSteps: readonly Step[], groupedMax: number): boolean => {
    const remaining = withoutReads(model, pendingSteps);
    const [earliestEnding] = remaining;
    if (earliestEnding === undefined || earliestEnding.toMs === NEVER) return true;
    const remainingKey = (): string => remaining.map((step) => stepIndexes.get(step)).join();
    if (deadEnds.size > 0 && deadEnds.get(remainingKey())?.has(model.fingerprint()) === true) return false;
    const groups = new Set<unknown>();
    const lowestToken = Math.min(
      ...remaining.map(({ token = NEVER, toMs }) => (toMs === NEVER ? NEVER : token)),
    );
    for (const step of prefersOptional ? remaining.toReversed() : remaining) {
      if ((step.token ?? 0) > lowestToken) continue;
      if (step.isRead || step.fromMs > earliestEnding.toMs || groups.has(step.group)) continue;
      if (step.group !== undefined) groups.add(step.group);
      const groupedLeft = groupedMax - Number(step.group !== undefined);
      if (groupedLeft < 0) continue;
      if (++tries > TRIES_MAX) return false;
      const next = model.copy();
      const others = (): Step[] => remaining.filter((other) => other !== step);
      if (step.apply(next) === null && mayEnter(next) && search(next, others(), groupedLeft)) return true;
    }
    const isAhead = (earliestEnding.token ?? 0) > lowestToken;
    const problem =
      earliestEnding.apply(model.copy()) ??
      (isAhead ? `it precedes the grant of token ${lowestToken}` : null);
    if (problem !== null && earliestEnding.toMs > furthestFailure.toMs)
      furthestFailure = {
        toMs: earliestEnding.toMs,
        problem: `${earliestEnding.label}, at ${earliestEnding.toMs.toFixed(3)} ms: ${problem}`,
      };
    deadEnds.set(
      remainingKey(),
      (deadEnds.get(remainingKey()) ?? new Set<string>()).add(model.fingerprint()),
    );
    return false;
  };

  const byEnd = steps.toSorted((a, b) => (a.toMs === b.toMs ? a.fromMs - b.fromMs : a.toMs - b.toMs));
  if (search(initial, byEnd, steps.length)) return null;
  if (tries <= TRIES_MAX) return `the model cannot explain: ${furthestFailure.problem}`;
  const latestFirst = byEnd.toSorted((a, b) => (a.toMs === b.toMs ? b.fromMs - a.fromMs : a.toMs - b.toMs));
  for (const [hint, groupedMax, order, isEager] of [
    [isPromising, steps.length, byEnd, false],
    [mayEnter, FEW_GROUPED_STEPS, byEnd, false],
    [isPromising, steps.length, latestFirst, false],
    [isPromising, steps.length, latestFirst, true],
  ] as const) {
    tries = 0;
    mayEnter = hint;
    prefersOptional = isEager;
    deadEnds.clear();
    if (search(initial, order, groupedMax)) return null;
  }
  return `the model found no order in ${TRIES_MAX} tries: ${furthestFailure.problem}`;
}

/**
 * Returns the steps without the reads that are valid in the current state. A read changes nothing, so accepting it
 * early never rules out an order.
 */
function withoutReads(model: Model, steps: readonly Step[]): Step[] {
  const remaining: Step[] = [];
  for (const step of steps) {
    const isPossible = step.isRead && step.fromMs <= (remaining[0]?.toMs ?? NEVER);
    if (!isPossible || step.apply(model) !== null) remaining.push(step);
  }
  return remaining;
}

/** Returns null if the two values are equal as JSON, or else a message that shows both. */
export function mismatch(expected: unknown, actual: unknown): string | null {
  if (JSON.stringify(expected) === JSON.stringify(actual)) return null;
  return `expected ${abbreviate(expected)}, got ${abbreviate(actual)}`;
}

/** Formats a value as JSON with long strings truncated. */
export function abbreviate(value: unknown): string {
  const truncate = (_: string, part: unknown): unknown => {
    if (part instanceof Uint8Array) return `${part.length} bytes`;
    return typeof part === 'string' && part.length > 32 ? `${part.slice(0, 12)}…(${part.length})` : part;
  };
  return JSON.stringify(value, truncate)?.slice(0, 600) ?? '';
}
