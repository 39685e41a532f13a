import test from 'ava';
import { StallMeter } from '../../../lab/interactive/stall.ts';
import { faultView } from '../../support/cluster-view.ts';

test('StallMeter: measures the longest gap between writes, from a fault’s start to the first write after its end', (t) => {
  const standstill = new StallMeter();
  for (const atMs of [0, 5_000]) standstill.recordWrite(atMs);
  t.is(standstill.longestMs, null, 'no fault yet');
  standstill.observe([faultView({ id: 'a' })]);
  for (const atMs of [5_100, 5_900, 6_000]) standstill.recordWrite(atMs);
  t.is(standstill.longestMs, 800);
  standstill.observe([]);
  t.is(standstill.last, null, 'no write since the fault was over');
  t.deepEqual([standstill.ongoingMs(6_200), standstill.ongoingMs(7_400)], [null, 1_400]);
  standstill.recordWrite(7_500);
  t.is(standstill.longestMs, 1_500);
  t.deepEqual(standstill.last, { ms: 1_500, faults: ['a'], what: 'n1 cut off from n2' });
  standstill.recordWrite(20_000);
  t.is(standstill.longestMs, 1_500, 'a later gap is not attributed to the fault');
  standstill.observe([faultView({ id: 'b' })]);
  t.is(standstill.longestMs, null);
});

test('StallMeter: faults count as one if they overlap or have no write between them', (t) => {
  const standstill = new StallMeter();
  standstill.recordWrite(0);
  standstill.observe([faultView({ id: 'a' }), faultView({ id: 'b' })]);
  standstill.observe([faultView({ id: 'b' })]);
  standstill.recordWrite(900);
  standstill.observe([]);
  standstill.observe([faultView({ id: 'c', kind: 'kill', peer: null })]);
  standstill.recordWrite(1_000);
  standstill.observe([]);
  standstill.recordWrite(1_010);
  t.like(standstill.last, { ms: 900, faults: ['a', 'b', 'c'] });
});
