/** Computes majorities (Raft §5.3 and §6). Pure arithmetic. */

import { assert } from '../base/assert.ts';

/** Returns how many of `voters` are a majority. */
export function majority(voters: number): number {
  assert(voters >= 1, () => `a majority needs at least one voter, not ${voters}`);
  return Math.floor(voters / 2) + 1;
}

/** Returns the highest index that a majority of the voters has on disk. The list has one index for each voter. */
export function quorumIndex(durableIndexes: readonly number[]): number {
  const descending = [...durableIndexes].sort((a, b) => b - a);
  return descending[majority(descending.length) - 1] as number;
}
