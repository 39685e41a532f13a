import test from 'ava';
import { runSeed } from '#sim/cli/run-seed.ts';
import { RECIPE_SEEDS_FROM } from '#sim/run.ts';

test('a seed of the recipe simulation finds no violation', async (t) => {
  t.is((await runSeed(RECIPE_SEEDS_FROM + 1)).failure, null);
});
