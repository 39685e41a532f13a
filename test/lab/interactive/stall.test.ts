import test from 'ava';
import type { ClusterView } from '../../../agent/api.ts';
import { StallMeter } from '../../../lab/interactive/stall.ts';
import { clusterView, faultView, nodeView } from '../../support/cluster-view.ts';

test('StallMeter: measures the longest gap between writes, from a fault’s start to the first write after its end', (t) => {
  const standstill = new StallMeter();
  for (const atMs of [4_900, 5_000]) standstill.recordWrite(atMs);
  t.is(standstill.longestMs, null, 'no fault yet');
  standstill.observe(clusterView({ faults: [faultView({ id: 'a' })] }), 5_000);
  for (const atMs of [5_100, 5_900, 6_000]) standstill.recordWrite(atMs);
  t.is(standstill.longestMs, 800);
  standstill.observe(clusterView({ faults: [] }), 6_000);
  t.is(standstill.last, null, 'no write since the fault was over');
  t.deepEqual([standstill.ongoingMs(6_200), standstill.ongoingMs(7_400)], [null, 1_400]);
  standstill.recordWrite(7_500);
  t.is(standstill.longestMs, 1_500);
  t.deepEqual(standstill.last, { ms: 1_500, faults: ['a'], what: 'n1 cut off from n2' });
  standstill.recordWrite(7_700);
  t.is(standstill.longestMs, 1_500, 'a later gap is not attributed to the fault');
  standstill.observe(clusterView({ faults: [faultView({ id: 'b' })] }), 7_800);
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
  meter.recordWrite(6_100);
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

/** Runs 25 s with a write every 100 ms outside the stall, and a view every second unless `viewAt` returns null. */
function measure([fromS, toS]: readonly [number, number], viewAt: (second: number) => ClusterView | null) {
  const meter = new StallMeter();
  const results = new Set<StallMeter['last']>();
  for (let atMs = 0; atMs <= 25_000; atMs += 100) {
    const view = atMs % 1_000 === 0 ? viewAt(atMs / 1_000) : null;
    if (view !== null) meter.observe(view, atMs);
    if (atMs <= fromS * 1_000 || atMs >= toS * 1_000) meter.recordWrite(atMs);
    results.add(meter.last);
  }
  return [...results].flatMap((result) => (result === null ? [] : `${result.ms}: ${result.what}`));
}

test('StallMeter: reports a stall once, even if no agent observed the cluster meanwhile', (t) => {
  const blind = (term: number) => (second: number) =>
    second < 2 ? clusterView() : second < 18 ? null : clusterView({ term });
  t.deepEqual(measure([3, 12.8], blind(4)), ['9800: leader lost']);
  t.deepEqual(measure([3, 12.8], blind(3)), ['9800: cause unknown']);
});

test('StallMeter: names only the causes that can explain a stall', (t) => {
  const during = (faults: ClusterView['faults'], outage: ClusterView) => (second: number) => ({
    ...(second >= 8 && second < 13 ? outage : clusterView()),
    faults: second < 17 ? faults : [],
  });
  const delay = faultView({ kind: 'delay', delayMs: 10, node: 'n2', peer: 'n3' });
  const frozen = 'n2 not responding, n3 not responding, leader lost';
  t.deepEqual(measure([7, 13], during([delay], withoutMajority)), [`6000: ${frozen}`]);
  t.deepEqual(measure([7, 13], during([{ ...delay, kind: 'partition' }], withoutMajority)), [
    `6000: ${frozen}`,
  ]);
  t.deepEqual(measure([7, 13], during([delay], clusterView())), ['6000: cause unknown']);
  t.deepEqual(measure([7, 7], during([delay], clusterView())), ['100: n2 ↔ n3 delayed by 10 ms']);
  t.deepEqual(measure([7, 9], during([{ ...delay, delayMs: 400 }], clusterView())), [
    '2000: n2 ↔ n3 delayed by 400 ms',
  ]);
  const kill = faultView({ id: 'k', kind: 'kill', node: 'n2', peer: null });
  t.deepEqual(measure([7, 13], during([delay, kill], withoutMajority)), [
    '6000: n2 killed, n3 not responding',
  ]);
  const lostAgent = nodeView('n3', { role: 'unknown', health: 'agent not responding' });
  t.deepEqual(measure([7, 7], during([], clusterView({ nodes: [nodeView('n1'), lostAgent] }))), []);
});

test('StallMeter: a server that starts after the first write is no outage', (t) => {
  const meter = new StallMeter();
  const nodes = [nodeView('n1'), nodeView('n2'), nodeView('n3', { role: 'unknown' })];
  meter.recordWrite(0);
  meter.observe(clusterView({ nodes }), 50);
  for (let atMs = 100; atMs <= 8_000; atMs += 100) {
    meter.observe(clusterView(), atMs);
    meter.recordWrite(atMs);
  }
  t.is(meter.last, null);
});
