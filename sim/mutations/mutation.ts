// A mutation: a bug injected into the production code, and the seeds with which the simulator must detect it.

import type { Fault } from '#sim/faults/schedule.ts';

export interface Edit {
  readonly file: string;
  /** The original code. It must occur exactly once in the file. */
  readonly from: string;
  readonly to: string;
}

export interface Mutation extends Edit {
  readonly title: string;
  /** Further edits, where several mechanisms prevent the same bug. */
  readonly also?: readonly Edit[];
  /** True: the seeds are those of the API simulation (`npm run sim -- --api`). */
  readonly isApi?: boolean;
  /** True: the seeds are those of the liveness simulation (`npm run sim -- --liveness`). */
  readonly isLiveness?: boolean;
  /** True: the seeds are those of the service simulation (`npm run sim -- --services`). */
  readonly isServices?: boolean;
  /**
   * The simulator must detect the mutation within this many seeds. Allow a wide margin, because any code change alters
   * what a seed does.
   */
  readonly within: number;
  /** The first seed and the stride, both 1 by default. */
  readonly first?: number;
  readonly step?: number;
  /** The scenarios that every seed runs (`npm run sim -- --help`). By default the seed chooses. */
  readonly scenarios?: readonly string[];
  /** Inject only these fault kinds, to detect the mutation sooner. By default the seed chooses. */
  readonly kinds?: readonly Fault['kind'][];
}

/** The seeds of one script of the liveness simulation. */
export const script = (name: string, within = 30) => ({ isLiveness: true, within, scenarios: [name] });

export const mutationEdits = (mutation: Mutation): readonly Edit[] => [mutation, ...(mutation.also ?? [])];
