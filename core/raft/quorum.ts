/** Computes majorities (Raft §5.3 and §6). Pure arithmetic. */

import { assert } from '../base/assert.ts';
import { type Configuration, type Member, votersOf } from './configuration.ts';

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

/** Whether the predicate holds for a majority of the voters. */
export function hasMajority({ members }: Configuration, holds: (voter: Member) => boolean): boolean {
  let lead = 0;
  for (const member of members) if (member.voter) lead += holds(member) ? 1 : -1;
  return lead > 0;
}

/** The time that the fastest majority of the voters needs; 0 if there are no voters. */
export function quorumMs(configuration: Configuration, timeMs: (node: string) => number): number {
  const timesMs = votersOf(configuration).map(({ node }) => timeMs(node));
  return timesMs.sort((a, b) => a - b)[timesMs.length >> 1] ?? 0;
}
