/** Runs one seed of the API simulation in this process. The seed selects real or scaled-down limits. */

import type * as Simulation from '../api/simulation.ts';
import { inMacrotask, settle } from './run-seed.ts';
import { withSmallLimits } from './small-limits.ts';

/** One seed in this many uses the real limits. */
const REAL_LIMITS_EVERY = 5;

const load = (): Promise<typeof Simulation> => import('../api/simulation.ts');
let smallLimitsModule: Promise<typeof Simulation> | null = null;

export async function runApiSeed(
  seed: number,
  options: Pick<Simulation.ApiOptions, 'log' | 'observer'> = {},
): Promise<Simulation.ApiRun> {
  const isSmall = seed % REAL_LIMITS_EVERY !== 0;
  if (isSmall) smallLimitsModule ??= withSmallLimits(load);
  const { simulateApi } = await (isSmall ? smallLimitsModule! : load());
  return inMacrotask(() => simulateApi({ ...options, seed, settle, isSmall }));
}
