// A fault shows in the metrics while it lasts, and as 0 for two more scrapes. Its counters never decrease.

import test from 'ava';
import type { FaultView } from '../../../agent/api.ts';
import { FaultValues } from '../../../agent/metrics/fault-values.ts';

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

function scrape(values: FaultValues, name: string): Record<string, number> {
  const found = values.scrape().filter((value) => value.name === name);
  return Object.fromEntries(found.map(({ labels, value }) => [Object.values(labels).join(' '), value]));
}

test('FaultValues: a fault that ended is 0 in two scrapes and then gone', (t) => {
  const values = new FaultValues();
  const active = () => scrape(values, 'bramble_fault_active');
  values.observe([fault()], 0);
  t.deepEqual(active(), { 'delay n2 out tc': 1 });
  values.observe([], 0);
  t.deepEqual([active(), active(), active()], [{ 'delay n2 out tc': 0 }, { 'delay n2 out tc': 0 }, {}]);
});

test('FaultValues: a fault that began and ended between two scrapes shows as active once', (t) => {
  const values = new FaultValues();
  values.observe([fault()], 0);
  values.observe([], 0);
  t.deepEqual(scrape(values, 'bramble_fault_active'), { 'delay n2 out tc': 1 });
  t.deepEqual(scrape(values, 'bramble_fault_active'), { 'delay n2 out tc': 0 });
});

test('FaultValues: without scrapes, faults that are over for minutes are forgotten', (t) => {
  const values = new FaultValues();
  values.observe([fault()], 0);
  values.observe([fault({ id: 'n1-bbbbb', kind: 'loss' })], 600_000);
  values.observe([], 601_000);
  t.deepEqual(scrape(values, 'bramble_fault_active'), { 'loss n2 out tc': 1 });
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
  const active = () => scrape(values, 'bramble_fault_active');
  values.observe([fault()], 0);
  active();
  values.observe([fault({ id: 'b' })], 0);
  t.deepEqual(active(), { 'delay n2 out tc': 1 });
  values.observe([fault()], 0);
  t.deepEqual(active(), { 'delay n2 out tc': 1 }, 'whichever of them it is');
});
