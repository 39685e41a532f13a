/** The workload parameters of the simulated clients, drawn for each run. */

import type { Prng } from '../../core/base/prng.ts';
import type { Mix } from './worker.ts';

export interface ClientProfile extends Mix {
  /** The fraction of acquires that request a shared lock. */
  readonly shared: number;
  /** The maximum pause between two operations. */
  readonly pauseMs: number;
  /** The maximum time that a client holds a lock while idle. */
  readonly holdMs: number;
  readonly timeoutMs: number;
}

export function drawProfile(prng: Prng): ClientProfile {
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
