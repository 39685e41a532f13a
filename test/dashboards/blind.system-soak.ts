// A few situations of the blind test: without the series about injected faults, the first screen names each fault's place
// and symptom, blames nothing else, and keeps it in its timeline. blind.ts runs other seeds.

import test from 'ava';
import { runSituation } from './blind-run.ts';
import { drawFaults, type Situation } from './blind-situations.ts';

const SITUATIONS: Readonly<Record<string, Situation>> = {
  'the disks of both followers hang': drawFaults(13_778),
  'one of seven nodes is slow': drawFaults(12),
  'one direction of an idle link loses packets': drawFaults(14),
  'a link of the leader is cut': drawFaults(48),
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
