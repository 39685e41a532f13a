/**
 * Runs the simulator once in this process. The simulator is pure but needs two things from Node: the microtask queue
 * must be drained between events to keep the order deterministic, and an unhandled rejection must fail the run.
 */

import process from 'node:process';
import { atOnce } from '../../core/base/steps.ts';
import { type FaultOptions, type FaultRun, Simulation } from '../faults/simulation.ts';
import type { Run, RunOptions } from '../runner.ts';
import { loadReleases } from './releases.ts';
import { withSmallLimits } from './small-limits.ts';

/**
 * The function that Node itself calls after each callback. It runs ticks and microtasks until none are left, and
 * reports rejections.
 */
const runMicrotasks = (process as unknown as { readonly _tickCallback: () => void })._tickCallback;

let unhandled: { readonly reason: unknown } | null = null;
process.on('unhandledRejection', (reason) => {
  unhandled ??= { reason };
});

/** Drains the microtask queue. Must be called from a macrotask. */
export function settle(): void {
  runMicrotasks();
  if (unhandled === null) return;
  const { reason } = unhandled;
  unhandled = null;
  throw new Error(`unhandled promise rejection: ${(reason as Error)?.stack ?? String(reason)}`);
}

/** Runs a simulation in a new macrotask, because `settle` does not work inside a microtask. */
export function inMacrotask<T>(run: () => T): Promise<T> {
  return new Promise((resolve, reject) => {
    setImmediate(() => {
      // An earlier rejection belongs to another test in this process, which may since have handled it.
      unhandled = null;
      try {
        resolve(run());
      } catch (error) {
        reject(error);
      }
    });
  });
}

type Options<T> = Omit<T, 'seed' | 'settle'>;

/** Only a run that names this scenario has the previous release, so that other runs need no git history. */
async function releasesFor({ scenarios }: Options<RunOptions>): Promise<Pick<RunOptions, 'releases'>> {
  return scenarios?.includes('mixed-releases') ? { releases: await loadReleases() } : {};
}

export async function runSeed(seed: number, options: Options<FaultOptions> = {}): Promise<FaultRun> {
  const releases = await releasesFor(options);
  return inMacrotask(() => atOnce(new Simulation({ ...options, ...releases, seed, settle }).run()));
}

export async function runLivenessSeed(seed: number, options: Options<RunOptions> = {}): Promise<Run> {
  const { simulateLiveness } = await import('../liveness/simulation.ts');
  const releases = await releasesFor(options);
  return inMacrotask(() => atOnce(simulateLiveness({ ...options, ...releases, seed, settle })));
}

export async function runLoadSeed(seed: number, options: Options<RunOptions> = {}): Promise<Run> {
  const { needsReleases, simulateLoad } = await import('../load/simulation.ts');
  const releases = needsReleases(options.scenarios ?? []) ? await loadReleases() : [];
  return inMacrotask(() => atOnce(simulateLoad({ ...options, releases, seed, settle })));
}

export async function runServicesSeed(seed: number, options: Options<RunOptions> = {}): Promise<Run> {
  const { simulateServices } = await import('../services/simulation.ts');
  return inMacrotask(() => atOnce(simulateServices({ ...options, seed, settle })));
}

/** One seed of the API simulation in this many uses the real limits, and the others use scaled-down ones. */
const REAL_LIMITS_EVERY = 5;

export const hasSmallLimits = (seed: number): boolean => seed % REAL_LIMITS_EVERY !== 0;

const loadApi = () => import('../api/simulation.ts');
let smallLimitsModule: ReturnType<typeof loadApi> | null = null;

export async function runApiSeed(seed: number, options: Options<RunOptions> = {}): Promise<Run> {
  const { releases } = await releasesFor(options);
  // The previous release has only its real limits.
  const isSmall = releases === undefined && hasSmallLimits(seed);
  if (isSmall) smallLimitsModule ??= withSmallLimits(loadApi);
  const { simulateApi } = await (isSmall ? smallLimitsModule! : loadApi());
  return inMacrotask(() =>
    atOnce(simulateApi({ ...options, releases: releases ?? [], seed, settle }, isSmall)),
  );
}
