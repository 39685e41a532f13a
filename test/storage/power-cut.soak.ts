// A whole server loses power at every byte of the batch after its last completed sync.

import test from 'ava';
import { withWholeServer } from '../support/whole-server.ts';
import { cutPowerAtBytes } from './power-cut.ts';

test('server: a power cut at every byte after the last sync leaves exactly what was acknowledged', async (t) => {
  t.timeout(600_000);
  await withWholeServer((whole) => cutPowerAtBytes(t, whole, 1));
});
