// A few situations of the blind test: without the series about injected faults, the first screen names each fault's place
// and symptom, blames nothing else, and keeps it in its timeline. blind.ts runs other seeds.

import test from 'ava';
import { mistakes, summary } from './blind-judge.ts';
import { runSituation } from './blind-run.ts';
import { drawSituation } from './blind-situations.ts';

const SEEDS = {
  'the disks of both followers hang': 13_778,
  'one of seven nodes is slow': 12,
  'one direction of an idle link loses packets': 14,
  'a link of the leader is cut': 48,
};

for (const [situation, seed] of Object.entries(SEEDS)) {
  test(`the first screen says what is wrong, and where, if ${situation}`, async (t) => {
    t.timeout(6 * 60_000);
    const { observed } = await runSituation(t, drawSituation(seed));
    t.log(`${JSON.stringify(observed.faults)}: ${summary(observed)}`);
    t.deepEqual(mistakes(observed), []);
  });
}
