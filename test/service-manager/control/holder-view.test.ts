// When a command takes a holder that reports nothing to have started.

import test from 'ava';
import { hasStarted, type View } from '#service-manager/control/holder-view.ts';

const silent = (ttlMs: number, remainingMs: number, forMs: number) =>
  ({ holder: { ttlMs, remainingMs }, record: null, forMs }) as View;

test('a silent holder has started only once it has renewed its lease, unless that takes over a minute', (t) => {
  t.false(hasStarted(silent(30_000, 20_000, 10_000)));
  t.true(hasStarted(silent(30_000, 28_000, 10_000)));
  t.true(hasStarted(silent(3_600_000, 3_539_000, 61_000)));
});
