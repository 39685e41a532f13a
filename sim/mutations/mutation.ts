// A planted mistake: one wrong line in the shipped code, and the seeds with which the simulator must find it.

import type { Fault } from '#sim/faults/schedule.ts';

export interface Edit {
  readonly file: string;
  /** The right code. It must stand in the file exactly once. */
  readonly from: string;
  readonly to: string;
}

export interface Mistake extends Edit {
  readonly title: string;
  /** Further edits, where several mechanisms prevent the same bug. */
  readonly also?: readonly Edit[];
  /** True: the seeds are those of the API simulation (`npm run sim -- --api`). */
  readonly isApi?: boolean;
  /**
   * The simulator must find the mistake within this many seeds. Allow several times what it needs today: each change of
   * the code changes what a seed does.
   */
  readonly within: number;
  /** The first seed to try, and the distance to the next; 1 by default. scenario-seeds.ts has the values for each scenario. */
  readonly first?: number;
  readonly step?: number;
  /** Only these faults strike, so that the mistake shows sooner. By default the seed chooses the faults. */
  readonly kinds?: readonly Fault['kind'][];
}

export const editsOf = (mistake: Mistake): readonly Edit[] => [mistake, ...(mistake.also ?? [])];
