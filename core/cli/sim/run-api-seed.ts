/** Runs one seed of the API simulation in this process, with the limits that the seed asks for. */

import type * as Simulation from '../../sim/api/simulation.ts';
import { inCallback, settle } from './run-seed.ts';
import { importSmall } from './small-limits.ts';

const SIMULATION = new URL('../../sim/api/simulation.ts', import.meta.url);
/** Every so many seeds, one has the real limits. */
const REAL_LIMITS_EVERY = 5;

let small: Promise<typeof Simulation> | null = null;

export async function runApiSeed(
  seed: number,
  options: Pick<Simulation.ApiOptions, 'log' | 'observer'> = {},
): Promise<Simulation.ApiRun> {
  const isSmall = seed % REAL_LIMITS_EVERY !== 0;
  if (isSmall) small ??= importSmall(SIMULATION);
  const { simulateApi } = await (isSmall ? small! : import('../../sim/api/simulation.ts'));
  return inCallback(() => simulateApi({ ...options, seed, settle, isSmall }));
}
