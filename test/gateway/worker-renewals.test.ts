// The renewals that the claims of a queue's worker imply.

import test from 'ava';
import { WorkerRenewals } from '../../gateway/state/worker-renewals.ts';
import { ManualClock } from '../support/manual-clock.ts';

/** The number of renewals after these claims, and a minute later. */
async function countRenewals(claims: number, remainingMs: number): Promise<number[]> {
  const clock = new ManualClock();
  const renewals = new WorkerRenewals(clock);
  let count = 0;
  const renew = async () => ({ lease: 'a', lock: 'b', token: ++count, ttlMs: 10_000, remainingMs });
  for (let claim = 0; claim < claims; claim++) await renewals.renewSoon('a', renew);
  const atOnce = count;
  clock.advance(60_000);
  return [atOnce, count];
}

test('quick claims share a renewal, and one more follows the last of them', async (t) => {
  t.deepEqual(await countRenewals(1, 9_000), [1, 1]);
  t.deepEqual(await countRenewals(50, 9_000), [1, 2]);
});

test('each claim renews a lease that has little time left', async (t) => {
  t.deepEqual(await countRenewals(3, 500), [3, 3]);
});
