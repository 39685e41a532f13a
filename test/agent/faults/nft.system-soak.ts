// Partitions by the kernel's nft: they can be one-way, they expire, and they never outlive their agent.

import test from 'ava';
import { KernelNetwork } from '../../support/kernel-network.ts';
import { eventually } from '../../support/processes.ts';
import { isSearch } from '../../support/scale.ts';
import { runSequence } from './sequences.ts';

const tables = (network: KernelNetwork): string => network.inside('nft', 'list', 'tables');

/** Servers send to each other four times a second, so a busy machine cannot explain a silence of this length. */
const CUT_MS = 4_000;

test('faults by nft: a one-way cut blocks only that direction, ends with its agent, and ends when its time is up', async (t) => {
  const network = await KernelNetwork.start(t, { subnet: 1 });
  const cut = { kind: 'partition', peer: 'n2', direction: 'out', ttlSeconds: 3_600 };
  const fault = await network.add(cut);
  t.like(fault, { kind: 'partition', peer: 'n2', direction: 'out', hand: 'nft' });
  t.regex(tables(network), /inet bramble_faults/);
  await eventually(async () => (await network.way(2, 1)).silentMs > CUT_MS, 'n2 receives nothing from n1');
  const packets = (await network.faults())[0]?.packets ?? 0;
  t.true(packets > 0, 'the kernel has counted what it dropped');
  t.true((await network.way(1, 2)).silentMs < CUT_MS, 'n1 hears n2');
  t.true((await network.way(3, 1)).silentMs < CUT_MS, 'n3 hears n1');
  t.log(`${packets} datagrams dropped`);
  await network.add({ ...cut, peer: 'n3' });
  const counted = (await network.faults()).find(({ id }) => id === fault.id)?.packets ?? 0;
  t.true(counted >= packets, 'the count keeps growing although the kernel resets its counters');
  await network.killAgent();
  await eventually(async () => (await network.way(2, 1)).silentMs < CUT_MS, 'the guard has healed it');
  await eventually(() => tables(network) === '', 'and nothing is left');

  await network.startAgent();
  t.is((await network.add({ ...cut, direction: 'both', ttlSeconds: 5 })).hand, 'nft');
  await eventually(async () => (await network.faults()).length === 0, 'the fault expires');
  await eventually(async () => (await network.way(1, 2)).silentMs < CUT_MS, 'the link works again');
  // If the kernel ended the cut first, the guard must still remove the empty table.
  await eventually(() => tables(network) === '', 'and nothing is left again');
  t.notRegex(network.agent?.stderr ?? '', /Cannot reconcile/, 'the guard needed one try');

  await network.add(cut);
  network.inside('nft', 'flush', 'ruleset');
  t.like(await network.faults(), [{ kind: 'partition', idle: undefined }]);
  t.regex(tables(network), /inet bramble_faults/, 'a firewall reload does not end it');
  t.notRegex(network.agent?.stderr ?? '', /fault guard exited/);
});

test('faults by nft: list, metrics and traffic agree after each step of a random sequence', async (t) => {
  await t.notThrowsAsync(runSequence(t, { backend: 'nft', subnet: 2, rounds: isSearch ? 3 : 1 }));
});
