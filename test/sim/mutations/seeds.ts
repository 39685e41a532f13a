// The order in which a search tries a mutation's seeds.

import type { Mutation } from '../../../sim/mutations/mutation.ts';
import LAST_SEEDS from './last-seeds.json' with { type: 'json' };

/** The seed that last detected the mutation comes first. Its faults stay the same when the code changes. */
export function seedsOf({ title, first = 1, step = 1, within }: Mutation): number[] {
  const last = (LAST_SEEDS as Readonly<Record<string, number>>)[title];
  const seeds = Array.from({ length: within }, (_, at) => first + at * step);
  return [...seeds.filter((seed) => seed === last), ...seeds.filter((seed) => seed !== last)];
}
