/**
 * Runs the simulator once in this process. The simulator is pure but needs two things from Node: the microtask queue
 * must be drained between events to keep the order deterministic, and an unhandled rejection must fail the run.
 */

import process from 'node:process';
import type { ScriptOptions, ScriptRun } from '../api/script.ts';
import type { Run, RunOptions } from '../run.ts';
import { simulate } from '../simulation.ts';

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
      try {
        resolve(run());
      } catch (error) {
        reject(error);
      }
    });
  });
}

export function runSeed(seed: number, options: Omit<RunOptions, 'seed' | 'settle'> = {}): Promise<Run> {
  return inMacrotask(() => simulate({ ...options, seed, settle }));
}

export async function runLivenessSeed(
  seed: number,
  options: Pick<ScriptOptions, 'log'> = {},
): Promise<ScriptRun> {
  const { simulateLiveness } = await import('../liveness/simulation.ts');
  return inMacrotask(() => simulateLiveness({ ...options, seed, settle }));
}
