// A fault shows in the metrics while it lasts, and as 0 for a while. Its counters never decrease.

import test from 'ava';
import type { FaultView } from '../../../agent/api.ts';
import { FaultValues } from '../../../agent/metrics/fault-values.ts';
import { clusterView, delayParts, nodeView } from '../../support/cluster-view.ts';

const fault = (change: Partial<FaultView> = {}): FaultView => ({
  id: 'n1-aaaaa',
  kind: 'delay',
  node: 'n1',
  peer: 'n2',
  direction: 'out',
  delayMs: 40,
  hand: 'tc',
  expiresInMs: 5_000,
  packets: 3,
  ...change,
});

function scrape(values: FaultValues, name: string, atMs = 0): Record<string, number> {
  const found = values.scrape(atMs).filter((value) => value.name === name);
  return Object.fromEntries(found.map(({ labels, value }) => [Object.values(labels).join(' '), value]));
}

test('FaultValues: a fault that ended is 0 for every scraper, and later gone', (t) => {
  const values = new FaultValues();
  values.observe([fault({ expiresInMs: 60_000 })], 19_000);
  values.observe([], 20_000);
  for (const atMs of [20_000, 20_001, 20_002, 30_000])
    t.deepEqual(scrape(values, 'bramble_fault_active', atMs), { 'delay n2 out tc': 0 });
  values.observe([], 40_000);
  t.deepEqual(scrape(values, 'bramble_fault_active', 40_000), {});
});

test('FaultValues: every scraper sees a fault that began and ended between two of its scrapes', (t) => {
  const values = new FaultValues();
  values.observe([fault()], 0);
  values.observe([], 1_000);
  const seen = [1_000, 1_001, 5_000, 6_000].map((atMs) => scrape(values, 'bramble_fault_active', atMs));
  t.deepEqual(seen.flatMap(Object.values), [1, 1, 1, 0]);
});

test('FaultValues: a fault counts only towards the peers that it affects', (t) => {
  const values = new FaultValues();
  values.observe([fault({ peer: null, idle: 'no route' })], 0);
  t.deepEqual(scrape(values, 'bramble_fault_active'), { 'delay all out tc': 0 });
  t.deepEqual(scrape(values, 'bramble_fault_delay_seconds'), {});
  values.observe([fault({ peer: null, idle: 'no route', affects: ['n3'] })], 0);
  t.deepEqual(scrape(values, 'bramble_fault_active'), { 'delay all out tc': 0, 'delay n3 out tc': 1 });
  t.deepEqual(scrape(values, 'bramble_fault_delay_seconds'), { n3: 0.04 });
});

test('FaultValues: the count of affected datagrams adds up over faults of the same kind and peer', (t) => {
  const values = new FaultValues();
  for (const packets of [3, 10]) values.observe([fault({ packets })], 0);
  values.observe([], 0);
  values.observe([fault({ id: 'n1-bbbbb', packets: 4 })], 0);
  t.deepEqual(scrape(values, 'bramble_fault_packets_total'), { 'delay n2': 14 });
});

test('FaultValues: reports the delay and the loss towards each peer, and no peer for a disk fault', (t) => {
  const values = new FaultValues();
  values.observe(
    [
      fault(),
      fault({ id: 'b', kind: 'loss', peer: null, percent: 50 }),
      fault({ id: 'c', kind: 'slow-disk', peer: null, hand: 'disk', packets: null }),
    ],
    0,
  );
  t.deepEqual(scrape(values, 'bramble_fault_delay_seconds'), { n2: 0.04 });
  t.deepEqual(scrape(values, 'bramble_fault_loss_ratio'), { all: 0.5 });
  t.true('slow-disk none out disk' in scrape(values, 'bramble_fault_active'));
});

test('FaultValues: an outgoing cut shows as total loss, and an incoming cut shows no loss', (t) => {
  const values = new FaultValues();
  const cut = { kind: 'partition', hand: 'nft' } as const;
  values.observe([fault({ ...cut, direction: 'in', peer: 'n3' }), fault({ ...cut, id: 'b' })], 0);
  t.deepEqual(scrape(values, 'bramble_fault_loss_ratio'), { n2: 1 });
  t.deepEqual(Object.values(scrape(values, 'bramble_fault_expires_seconds')), [5, 5]);
});

test('FaultValues: when two faults have the same labels, the active one is reported', (t) => {
  const values = new FaultValues();
  const active = () => scrape(values, 'bramble_fault_active', 7_000);
  values.observe([fault()], 0);
  active();
  values.observe([fault({ id: 'b' })], 0);
  t.deepEqual(active(), { 'delay n2 out tc': 1 });
  values.observe([fault()], 0);
  t.deepEqual(active(), { 'delay n2 out tc': 1 }, 'whichever of them it is');
});

test('FaultValues: a part exports the whole fault, which is incomplete once another part stays missing', (t) => {
  const [own, other, first] = delayParts();
  const nodes = ['n1', 'n2', 'n3'].map((id) => nodeView(id, { agent: 'http://agent' }));
  const values = new FaultValues();
  const stateAt = (atMs: number, faults: readonly FaultView[]) => {
    values.observe([own], atMs, () => clusterView({ nodes, faults }));
    return scrape(values, 'bramble_fault_requested_state', atMs);
  };
  t.deepEqual(stateAt(0, []), { 'delay n3 all both tc': 1 }, 'the other parts are starting');
  t.deepEqual(stateAt(9_000, [other, first]), { 'delay n3 all both tc': 1 });
  t.deepEqual(scrape(values, 'bramble_fault_requested_delay_seconds'), { 'n3 all both': 0.04 });
  t.deepEqual(scrape(values, 'bramble_fault_active'), { 'delay n3 out tc': 1 });
  t.deepEqual(stateAt(10_000, [other]), { 'delay n3 all both tc': 1 });
  t.deepEqual(stateAt(15_000, [other]), { 'delay n3 all both tc': 2 });
  values.observe([], 16_000);
  t.deepEqual(scrape(values, 'bramble_fault_requested_state', 16_000), { 'delay n3 all both tc': 0 });
});

test('FaultValues: names the clients, and both sides of a partition', (t) => {
  const values = new FaultValues();
  const split = { id: 'split-a', sides: [['n1'], ['n2', 'n3']] } as const;
  const cut = { kind: 'partition', direction: 'both', hand: 'nft', split } as const;
  const lost = fault({ kind: 'loss', percent: 30, peer: 'its clients', clients: true });
  values.observe([lost, fault({ ...cut, id: 'b' }), fault({ ...cut, id: 'c', peer: 'n3' })], 0);
  t.deepEqual(scrape(values, 'bramble_fault_requested_loss_ratio'), {
    'n1 clients out': 0.3,
    'n1 n2, n3 both': 1,
  });
});
