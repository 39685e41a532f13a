/** Minimizes the fault schedule of a failing run. */

import type { FaultRun } from '../faults/simulation.ts';

const RUNS_MAX = 80;

export interface ShrinkResult {
  readonly run: FaultRun;
  /** The remaining faults, as indexes into the seed's schedule. */
  readonly faults: readonly number[];
}

/**
 * Removes chunks of decreasing size, down to single faults, as long as the run still fails. Any failure counts, because
 * one bug can have many symptoms.
 */
export async function shrink(
  failed: FaultRun,
  runWith: (faults: readonly number[]) => Promise<FaultRun>,
): Promise<ShrinkResult> {
  let best: ShrinkResult = { run: failed, faults: failed.schedule.map((_, index) => index) };
  let runs = 0;
  const attempt = async (faults: readonly number[]): Promise<boolean> => {
    runs += 1;
    const run = await runWith(faults);
    if (run.failure === null) return false;
    best = { run, faults };
    return true;
  };
  for (let size = Math.ceil(best.faults.length / 2); size >= 1; size = size === 1 ? 0 : Math.ceil(size / 2)) {
    for (let at = 0; at < best.faults.length && runs < RUNS_MAX;) {
      const remainingFaults = [...best.faults.slice(0, at), ...best.faults.slice(at + size)];
      if (!(await attempt(remainingFaults))) at += size;
    }
  }
  return best;
}
