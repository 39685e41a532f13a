/** How the simulated clients like to work, drawn for each run. */

import type { Prng } from '../../core/base/prng.ts';
import type { Mix } from './worker.ts';

export interface Habits extends Mix {
  /** The share of lock requests that ask for a shared lock, from 0 to 1. */
  readonly shared: number;
  /** The longest pause between two things that a client does. */
  readonly pauseMs: number;
  /** The longest time that a client holds a lock without need. */
  readonly holdMs: number;
  readonly timeoutMs: number;
}

export function drawHabits(prng: Prng): Habits {
  return {
    locks: prng.between(2, 6),
    appends: prng.between(0, 3),
    keys: prng.between(1, 5),
    reads: prng.between(0, 3),
    shared: prng.pick([0.1, 0.25, 0.7]),
    pauseMs: prng.pick([60, 120, 250]),
    holdMs: prng.pick([50, 500, 3_000]),
    timeoutMs: prng.pick([1_000, 3_000, 10_000]),
  };
}
