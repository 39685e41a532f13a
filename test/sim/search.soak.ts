// No drawn situation may be worse than in the previous release, unless sim/search/costs.ts gives the cause.

import test from 'ava';
import { PREVIOUS, samplerOf, TODAY } from '#sim/cli/grid-results.ts';
import { search } from '#sim/search/search.ts';
import { drawSituation, FIRST_NUMBER_WITH_READERS } from '#sim/search/situations.ts';

const hundredFrom = (first: number): number[] => Array.from({ length: 100 }, (_, at) => first + at);
const hasReaders = (number: number): boolean => drawSituation(number).type === 'readers';

for (const number of [...hundredFrom(1_001), ...hundredFrom(FIRST_NUMBER_WITH_READERS).filter(hasReaders)])
  test.serial(`search: situation ${number} is no worse than in the previous release`, async (t) => {
    const situation = drawSituation(number);
    const findings = await search(situation, samplerOf(situation), {
      version: TODAY,
      release: PREVIOUS,
    });
    t.deepEqual(findings, [], `npm run sim:search -- --from ${number} --count 1 --all`);
  });
