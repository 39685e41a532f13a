/** What the checker found: operations that cannot all be right together, and sentences that say why. */

import type { LostHold, Operation } from './history.ts';

export interface Finding {
  /** The first sentence says what is wrong. */
  readonly sentences: readonly string[];
  /** Only the operations that contradict each other, in the order of their times. */
  readonly operations: readonly Operation[];
  readonly lost: readonly LostHold[];
  /** The operation at which the contradiction shows: the last one that cannot be given a place. */
  readonly impossible: Operation;
}

export function finding(
  sentences: readonly string[],
  impossible: Operation,
  operations: readonly Operation[],
  lost: readonly LostHold[] = [],
): Finding {
  const all = [...new Set([...operations, impossible])].sort(inTime);
  return { sentences, operations: all, lost, impossible };
}

export function inTime(a: Operation, b: Operation): number {
  return a.invoke - b.invoke || a.line - b.line;
}

/** Returns the finding with the fewest operations. Of several such findings, it returns the first in time. */
export function smallest(findings: readonly Finding[]): Finding | null {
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
