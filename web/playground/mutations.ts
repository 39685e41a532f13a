/**
 * The bugs that the "Break it" scenes inject. Each is a mutation from sim/mutations, which the simulator must detect.
 */

import { MUTATIONS, type Mutation } from '../../sim/mutations/index.ts';

const TITLES: Readonly<Record<string, string>> = {
  fsync: 'no fsync before the acknowledgement',
  votes: 'two votes in a term',
  reads: 'reads without ReadIndex',
  token: 'an append with a stale fencing token is accepted',
};

export type SourceMutation = Pick<Mutation, 'file' | 'from' | 'to'>;

/** Keyed by the name that scenes use. */
export const SCENE_MUTATIONS: ReadonlyMap<string, SourceMutation> = new Map(
  Object.entries(TITLES).map(([name, title]) => {
    const mutation = MUTATIONS.find((item) => item.title === title);
    if (mutation === undefined) throw new Error(`sim/mutations/index.ts has no mutation "${title}"`);
    return [name, mutation];
  }),
);
