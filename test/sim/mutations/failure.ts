// Runs one seed in the simulation that should detect a mutation.

import { runApiSeed, runLivenessSeed, runSeed, runServicesSeed } from '#sim/cli/run-seed.ts';
import type { Mutation } from '../../../sim/mutations/mutation.ts';

/** Returns the violation that the seed finds, or null. */
export async function findFailure(
  seed: number,
  { isApi = false, isLiveness = false, isServices = false, kinds, scenarios = [] }: Mutation,
): Promise<string | null> {
  if (isServices) return (await runServicesSeed(seed, { scenarios })).failure;
  if (isLiveness) return (await runLivenessSeed(seed, { scenarios })).failure;
  const { failure } = await (isApi ? runApiSeed(seed) : runSeed(seed, { kinds: kinds ?? null, scenarios }));
  return failure;
}
