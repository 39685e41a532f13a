/** A counterexample: a set of mutually inconsistent operations, with an explanation. */

import type { LostHold, Operation } from './history.ts';

export interface Finding {
  /** The explanation. The first sentence states the violation. */
  readonly sentences: readonly string[];
  /** The conflicting operations, in chronological order. */
  readonly operations: readonly Operation[];
  /** The lock losses that clients reported and that are part of the conflict. */
  readonly lost: readonly LostHold[];
  /** The operation at which the violation appears: the last one that cannot be linearized. */
  readonly impossible: Operation;
}

export function finding(
  sentences: readonly string[],
  impossible: Operation,
  operations: readonly Operation[],
  lost: readonly LostHold[] = [],
): Finding {
  const all = [...new Set([...operations, impossible])].sort(compareByInvocation);
  return { sentences, operations: all, lost, impossible };
}

export function compareByInvocation(a: Operation, b: Operation): number {
  return a.invoke - b.invoke || a.line - b.line;
}

/** Returns the finding with the fewest operations. The earliest finding wins a tie. */
export function smallestFinding(findings: readonly Finding[]): Finding | null {
  let best: Finding | null = null;
  for (const each of findings) {
    if (best === null || size(each) < size(best)) best = each;
    else if (size(each) === size(best) && each.impossible.invoke < best.impossible.invoke) best = each;
  }
  return best;
}

function size({ operations, lost }: Finding): number {
  return operations.length + lost.length;
}
