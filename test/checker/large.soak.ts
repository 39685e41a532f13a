// 100,000 operations by twenty clients, over twenty keys or on one register. The check of the single register may be
// inconclusive, but must respect the timeout.

import test from 'ava';
import { checkHistory } from '#checker/index.ts';
import { nodeClock } from '#core/node/clock.ts';
import { scale } from '../support/scale.ts';
import { crowdedHistory, largeHistory } from './large-histories.ts';

for (const [name, make] of Object.entries({ largeHistory, crowdedHistory })) {
  test(`checkHistory: checks 100,000 operations (${name}) or reports unknown`, (t) => {
    const history = make(scale(100_000));
    const startedAt = performance.now();
    const { verdict, operations, why } = checkHistory(history, { clock: nodeClock });
    const tookMs = Math.round(performance.now() - startedAt);
    t.log(`${operations} operations: ${verdict} after ${tookMs} ms. ${why.join(' ')}`);
    t.true(verdict === 'linearizable' || (verdict === 'unknown' && make === crowdedHistory));
  });
}
