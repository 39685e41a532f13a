// Fixed seeds of the API simulation find no violation and cover every public call and option of the library.

import test from 'ava';
import { Prng } from '#core/base/prng.ts';
import { drawPlan } from '#sim/api/plan.ts';
import { hasSmallLimits } from '#sim/cli/run-seed.ts';
import { WAIT_TIMEOUT_MS } from '../../support/processes.ts';
import { Coverage } from './reach.ts';

const SEEDS_MIN = 100;
/** The search for calls other than `kv.touch` ends here, so that the test soon names an uncovered call. */
const COMMON_SEEDS_MAX = 500;

/** `kv.touch` is the rarest call, because with all its options it needs these features in one seed. */
function canTouch(seed: number): boolean {
  const { features } = drawPlan(new Prng(seed).fork(), hasSmallLimits(seed));
  return (['keys', 'key-ttls', 'locks'] as const).every((feature) => features.includes(feature));
}

test('api simulation: fixed seeds find no violation and cover every call and option of the library', async (t) => {
  const reach = new Coverage();
  const missing = (): string[] => [...reach.offered].filter((name) => !reach.reached.has(name));
  const isUseful = (seed: number): boolean =>
    seed <= SEEDS_MIN ||
    missing().some((name) =>
      name.startsWith('client.kv.touch') ? canTouch(seed) : seed <= COMMON_SEEDS_MAX,
    );
  // Each seed renews the timeout, so that it ends a seed that hangs, and not the search on a slow machine.
  const onSeed = (): void => t.timeout(WAIT_TIMEOUT_MS);
  const seeds = await reach.run(missing, { seedsMin: SEEDS_MIN, seedsMax: 5_000, isUseful, onSeed });
  t.deepEqual(missing(), [], 'add these to sim/api/operations');
  t.true(reach.offered.has('client.kv.put ttlMs') && reach.offered.has('handle.reenter'));
  t.log(`${reach.offered.size} calls and options in ${seeds} seeds`);
});
