// A whole server loses power while a batch is being written. At every byte: test/storage/power-cut.soak.ts.

import test from 'ava';
import { withWholeServer } from '../support/whole-server.ts';
import { cutPowerAtBytes, resumeAfterPowerCut } from './power-cut.ts';

test('server: a power cut inside a batch leaves exactly what was acknowledged', async (t) => {
  await withWholeServer((whole) => cutPowerAtBytes(t, whole, 80));
});

for (const part of [0, 0.5]) {
  test(`client: requests in a batch of which ${part * 100} % was written are executed once by the next server`, async (t) => {
    await withWholeServer((whole) => resumeAfterPowerCut(t, whole, part));
  });
}
