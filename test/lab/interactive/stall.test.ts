import test from 'ava';
import { StallMeter } from '../../../lab/interactive/stall.ts';
import { clusterView, faultView, nodeView } from '../../support/cluster-view.ts';

test('StallMeter: measures the longest gap between writes, from a fault’s start to the first write after its end', (t) => {
  const standstill = new StallMeter();
  for (const atMs of [0, 5_000]) standstill.recordWrite(atMs);
  t.is(standstill.longestMs, null, 'no fault yet');
  standstill.observe(clusterView({ faults: [faultView({ id: 'a' })] }), 0);
  for (const atMs of [5_100, 5_900, 6_000]) standstill.recordWrite(atMs);
  t.is(standstill.longestMs, 800);
  standstill.observe(clusterView({ faults: [] }), 0);
  t.is(standstill.last, null, 'no write since the fault was over');
  t.deepEqual([standstill.ongoingMs(6_200), standstill.ongoingMs(7_400)], [null, 1_400]);
  standstill.recordWrite(7_500);
  t.is(standstill.longestMs, 1_500);
  t.deepEqual(standstill.last, { ms: 1_500, faults: ['a'], what: 'n1 cut off from n2' });
  standstill.recordWrite(20_000);
  t.is(standstill.longestMs, 1_500, 'a later gap is not attributed to the fault');
  standstill.observe(clusterView({ faults: [faultView({ id: 'b' })] }), 0);
  t.is(standstill.longestMs, null);
});

test('StallMeter: faults count as one if they overlap or have no write between them', (t) => {
  const standstill = new StallMeter();
  standstill.recordWrite(0);
  standstill.observe(clusterView({ faults: [faultView({ id: 'a' }), faultView({ id: 'b' })] }), 0);
  standstill.observe(clusterView({ faults: [faultView({ id: 'b' })] }), 0);
  standstill.recordWrite(900);
  standstill.observe(clusterView({ faults: [] }), 0);
  standstill.observe(clusterView({ faults: [faultView({ id: 'c', kind: 'kill', peer: null })] }), 0);
  standstill.recordWrite(1_000);
  standstill.observe(clusterView({ faults: [] }), 0);
  standstill.recordWrite(1_010);
  t.like(standstill.last, { ms: 900, faults: ['a', 'b', 'c'] });
});

const withoutMajority = clusterView({
  leader: null,
  nodes: [nodeView('n1'), ...['n2', 'n3'].map((id) => nodeView(id, { role: 'unknown' }))],
});

test('StallMeter: an outage that nobody injected replaces the last measurement, and its end is no further fault', (t) => {
  const meter = new StallMeter();
  meter.recordWrite(0);
  meter.observe(clusterView({ faults: [faultView()] }), 0);
  meter.observe(clusterView(), 50);
  meter.recordWrite(100);
  meter.observe(withoutMajority, 1_000);
  t.is(meter.longestMs, null);
  meter.observe(clusterView({ term: 4 }), 2_400);
  for (let atMs = 2_500; atMs <= 6_000; atMs += 100) meter.recordWrite(atMs);
  meter.observe(clusterView({ term: 4 }), 6_000);
  t.is(meter.longestMs, 2_400);
  t.like(meter.last, { ms: 2_400, what: 'n2 not responding, n3 not responding, leader lost' });
});

test('StallMeter: counts a stall that ended before the agents observed its cause, but not the cluster’s start', (t) => {
  const meter = new StallMeter();
  meter.observe(clusterView(), 0);
  meter.observe(withoutMajority, 0);
  meter.observe(clusterView(), 0);
  for (const atMs of [100, 200, 900, 1_000]) meter.recordWrite(atMs);
  t.is(meter.longestMs, null);
  meter.observe(clusterView({ leader: 'n2', term: 4 }), 1_100);
  t.is(meter.longestMs, 700);
});
