/**
 * Runs the simulator once in this process. The simulator is pure, but needs two things from Node. All microtasks must
 * run between two events, so that no order depends on chance. And if a promise fails and no code handles it, the run
 * must fail.
 */

import process from 'node:process';
import type { Run, RunOptions } from '../run.ts';
import { simulate } from '../simulation.ts';

/**
 * The function that Node itself calls after each callback. It runs ticks and microtasks until none are left, and
 * reports rejections.
 */
const runMicrotasks = (process as unknown as { readonly _tickCallback: () => void })._tickCallback;

let unheard: { readonly reason: unknown } | null = null;
process.on('unhandledRejection', (reason) => {
  unheard ??= { reason };
});

/** Runs all waiting microtasks. Call it from a callback of Node's own, not from a microtask. */
export function settle(): void {
  runMicrotasks();
  if (unheard === null) return;
  const { reason } = unheard;
  unheard = null;
  throw new Error(`a promise failed and no code handles it: ${(reason as Error)?.stack ?? String(reason)}`);
}

/** Runs a simulation in a callback of its own, since `settle` cannot run microtasks from within a microtask. */
export function inCallback<T>(run: () => T): Promise<T> {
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
  return inCallback(() => simulate({ ...options, seed, settle }));
}
