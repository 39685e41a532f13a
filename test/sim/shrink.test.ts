import test from 'ava';
import { shrink } from '#sim/cli/shrink.ts';
import type { FaultRun } from '#sim/faults/simulation.ts';

function runOf(failure: string | null): FaultRun {
  return { seed: 1, failure, schedule: Array.from({ length: 12 }, () => ({})) } as unknown as FaultRun;
}

test('shrink: leaves exactly the faults that the failure needs, at any position', async (t) => {
  for (const needed of [[], [0], [11], [2, 7], [0, 5, 11]]) {
    let runs = 0;
    const { faults, run } = await shrink(runOf('broken'), async (tried) => {
      runs += 1;
      return runOf(needed.every((fault) => tried.includes(fault)) ? 'broken' : null);
    });
    t.deepEqual(faults, needed);
    t.is(run.failure, 'broken');
    t.true(runs <= 80);
  }
});
