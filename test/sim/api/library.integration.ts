// Fixed seeds of the API simulation find no violation and cover every public call and option of the library.

import test from 'ava';
import { Coverage } from './reach.ts';

test('api simulation: fixed seeds find no violation and cover every call and option of the library', async (t) => {
  const reach = new Coverage();
  const missing = (): string[] => [...reach.offered].filter((name) => !reach.reached.has(name));
  const seeds = await reach.run(missing, { seedsMin: 100, seedsMax: 600 });
  t.deepEqual(missing(), [], 'add these to sim/api/operations');
  t.true(reach.offered.has('client.kv.put ttlMs') && reach.offered.has('handle.reenter'));
  t.log(`${reach.offered.size} calls and options in ${seeds} seeds`);
});
