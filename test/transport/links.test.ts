// Tests the counting of lost datagrams from the gaps in their counters.

import test from 'ava';
import { Prng } from '#core/base/prng.ts';
import { Links, LossDetector } from '#core/transport/links.ts';
import { ReplayWindow } from '#core/wire/replay-window.ts';

/** Returns how many datagrams count as lost when these counters arrive in this order. */
function lostAmong(counters: Iterable<number>): number {
  const seen = new ReplayWindow();
  const gaps = new LossDetector();
  let lost = 0;
  for (const counter of counters) {
    if (!seen.fresh(counter)) continue;
    lost += gaps.countLost(counter, seen);
    seen.mark(counter);
  }
  return lost;
}

const range = (from: number, to: number): number[] => Array.from({ length: to - from }, (_, at) => from + at);

test('Gaps: counts no loss if all datagrams arrive, whatever their first number', (t) => {
  t.is(lostAmong(range(1, 500)), 0);
  t.is(lostAmong(range(70_000, 70_500)), 0);
});

test('Gaps: each missing number counts once, as soon as it is late', (t) => {
  const without = range(1, 500).filter((counter) => counter % 10 !== 0);
  // Those among the last 32 may still come.
  t.is(lostAmong(without), 46);
});

test('Gaps: a reordered datagram does not count as lost', (t) => {
  const prng = new Prng(3);
  const shuffled = range(1, 1_000).sort((a, b) => a - b);
  for (let at = 0; at + 20 < shuffled.length; at += 20) {
    const part = shuffled.slice(at, at + 20).sort(() => prng.fraction() - 0.5);
    shuffled.splice(at, 20, ...part);
  }
  t.is(lostAmong(shuffled), 0);
});

test('Gaps: an outage longer than the window is counted in full', (t) => {
  t.is(lostAmong([...range(1, 100), ...range(5_100, 5_200)]), 5_000);
});

test('Links: only watched addresses have counters, and their number is limited', (t) => {
  const links = new Links();
  t.is(links.get('10.0.0.2:7700'), undefined);
  const counters = links.watch('10.0.0.2:7700');
  t.is(links.get('10.0.0.2:7700'), counters);
  t.is(links.watch('10.0.0.2:7700'), counters);
  for (let at = 0; at < 1_000; at++) links.watch(`10.0.1.${at}:7700`);
  t.is(links.get('10.0.1.999:7700'), undefined);
});

test('Links: a peer’s second address shares its counters, until the peer sends from another', (t) => {
  const links = new Links();
  const counters = links.watch('10.0.0.2:7700');
  links.watch('10.0.0.2:7700', '10.0.0.12:7700');
  t.is(links.get('10.0.0.12:7700'), counters);
  links.watch('10.0.0.2:7700', '10.0.0.22:7700');
  t.is(links.get('10.0.0.12:7700'), undefined);
  t.not(links.watch('10.0.0.22:7700'), counters, 'a new member has that address');
  t.not(links.get('10.0.0.22:7700'), counters);
});
