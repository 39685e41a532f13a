// Which earlier chains of a folder stay.

import test from 'ava';
import { VALUE_BYTES_MAX } from '#core/base/limits.ts';
import { keptByBudget, keptByRoom } from '#service-manager/folder/history-budget.ts';
import { CHAINS_MAX, type EarlierChain, FORMER_NAMES_MAX } from '#service-manager/folder/history-index.ts';

const MIB = 2 ** 20;
const chain = (storedMib: number, largestMib = 1) => ({
  storedBytes: storedMib * MIB,
  largestBytes: largestMib * MIB,
});
const small = (count: number) => Array.from({ length: count }, () => chain(4));

test('a chain stays until the later ones fill 64 MiB, or four times the largest version', (t) => {
  t.deepEqual(keptByBudget([], chain(1), null), []);
  t.is(keptByBudget(small(30), chain(1), null).length, 16);
  t.is(keptByBudget([chain(150, 50), chain(100, 50)], chain(99, 50), null).length, 2);
  t.is(keptByBudget([chain(150, 50), chain(100, 50)], chain(100, 50), null).length, 1);
});

test('deleting the files does not shrink the budget while a large version is kept', (t) => {
  t.is(keptByBudget([chain(50, 50), ...small(49)], chain(1), null).length, 50);
  t.is(keptByBudget([chain(50, 50), ...small(50)], chain(1), null).length, 16);
});

test('any budget but 0 keeps the newest earlier chain', (t) => {
  t.deepEqual(keptByBudget([chain(5), chain(6)], chain(100), 1), [chain(6)]);
  t.deepEqual(keptByBudget(small(2), chain(1), 0), []);
});

test('a short disk costs the oldest chains, and no more before the server has freed them', (t) => {
  const kept = keptByRoom([chain(30), chain(20), chain(10)], chain(5, 5), 80 * MIB);
  t.deepEqual(kept, [chain(20), chain(10)]);
  t.deepEqual(keptByRoom(kept, chain(5, 5), 80 * MIB), kept);
});

test('the longest index fits into a value', (t) => {
  const [text, max] = ['x'.repeat(64), Number.MAX_SAFE_INTEGER];
  const longest: EarlierChain = {
    side: 1,
    from: max,
    end: max,
    digest: text,
    startHash: text,
    storedBytes: max,
    largestBytes: max,
  };
  const index = { chains: Array(CHAINS_MAX).fill(longest), formerNames: Array(FORMER_NAMES_MAX).fill(text) };
  t.true(JSON.stringify(index).length < VALUE_BYTES_MAX);
});
