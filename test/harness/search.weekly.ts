// The search must find what 0.13.0 made worse among the situations that it draws, and no known cost may excuse it.

import test from 'ava';
import { samplerOf } from '#sim/cli/grid-results.ts';
import type { Measure } from '#sim/grid/comparison.ts';
import { search } from '#sim/search/search.ts';
import { describeSituation, drawSituation } from '#sim/search/situations.ts';

const SITUATIONS = 300;

/** Each pattern selects the situations whose only incident or change is of that kind. */
// biome-ignore format: one row for each regression
const REGRESSIONS: readonly [string, RegExp, Measure][] = [
  ['one broken worker parks good jobs', /workers count=[^1] \S+ attempts=[^1] \S+; broken-worker[^;]*$/, 'parkedGoodJobs'],
  ['an outage parks a batch', /workers [^;]*; outage[^;]*$/, 'parkedGoodJobs'],
  ['a slower link makes a light load wait', /call=read clients=1 [^;]*; delay of=clients[^;]*$/, 'loadWaitMs'],
];

for (const [regression, pattern, measure] of REGRESSIONS)
  test.serial(`search: it finds that ${regression} in 0.13.0`, async (t) => {
    for (let number = 1; number <= SITUATIONS; number++) {
      const situation = drawSituation(number);
      if (!pattern.test(describeSituation(situation))) continue;
      const findings = await search(situation, samplerOf(situation), {
        version: '0.13.0',
        releases: ['0.12.0'],
      });
      const finding = findings.find((each) => each.measure === measure);
      if (finding === undefined) continue;
      t.log(`situation ${number}, ${describeSituation(situation)}: ${JSON.stringify(finding)}`);
      return t.pass();
    }
    t.fail(`none of ${SITUATIONS} situations shows it`);
  });
