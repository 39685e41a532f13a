import test from 'ava';
import { FairShares } from '#core/server/service/writes/fair-shares.ts';

test('FairShares: a single sender may fill 15/16 of the table, each further sender leaves room for the next, and usage expires', (t) => {
  const shares = new FairShares(160_000, 600_000);
  let used = 0;
  const fill = (sender: string): number => {
    const before = used;
    for (; shares.admits(sender, used, 0); used++) shares.charge(sender, 1, 0);
    return used - before;
  };
  t.is(fill('import'), 150_000);
  for (let other = 0; other < 10; other++) t.true(fill(`other ${other}`) >= 50);
  t.false(shares.admits('import', used, 599_999));
  t.true(shares.admits('import', used, 660_000));
});
