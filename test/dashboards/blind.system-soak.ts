// A few situations of the blind test: without the series about injected faults, the first screen names each fault's place
// and symptom, blames nothing else, and keeps it in its timeline. blind.ts draws others from seeds.

import test from 'ava';
import { runSituation } from './blind-run.ts';
import type { Situation } from './blind-situations.ts';

const SITUATIONS: Readonly<Record<string, Situation>> = {
  'the disks of both followers hang': {
    size: 3,
    isBusy: true,
    faults: ([, ...followers]) => followers.map((node) => ({ kind: 'slow-disk', node, delayMs: 45_000 })),
  },
  'one of seven nodes is slow': {
    size: 7,
    isBusy: true,
    faults: ([, node]) => [{ kind: 'delay', node: node!, peer: null, direction: 'in', delayMs: 400 }],
  },
  'one direction of an idle link loses packets': {
    size: 3,
    isBusy: false,
    faults: ([leader, node]) => [{ kind: 'loss', node: node!, peer: leader!, direction: 'in', percent: 20 }],
  },
  'a link of the leader is cut': {
    size: 3,
    isBusy: true,
    faults: ([leader, , node]) => [{ kind: 'partition', node: node!, peer: leader!, direction: 'both' }],
  },
  'a follower keeps crashing': { incident: 'a server crashes five times', nodeIndex: 1 },
  'a rolling restart is no crash': { incident: 'every node is restarted three times', nodeIndex: 0 },
};

for (const [title, situation] of Object.entries(SITUATIONS)) {
  // The screen also reports a node that waits for a core. Only the small labs therefore run side by side. An incident's
  // processes would starve beside them, because Linux shares the cores among sessions, and they have a single one.
  const declare = 'incident' in situation || situation.size === 7 ? test.serial : test;
  declare(`the first screen says what is wrong, and where: ${title}`, async (t) => {
    t.timeout(8 * 60_000);
    const { mistakes, report } = await runSituation(t, situation);
    t.log(report);
    t.deepEqual(mistakes, []);
  });
}
