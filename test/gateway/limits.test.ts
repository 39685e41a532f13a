// The gateway's time-based and size-based decisions.

import test from 'ava';
import { LeaseAcquires } from '../../gateway/state/lease-acquires.ts';
import { LeaseStreams } from '../../gateway/state/lease-streams.ts';
import { Listings } from '../../gateway/state/listings.ts';
import { ManualClock } from '../support/manual-clock.ts';

test('LeaseStreams: a connection that is seen closed after a stall may have broken at its start', (t) => {
  const clock = new ManualClock();
  let stalledMs = 0;
  const now = (): number => clock.now() + stalledMs;
  const streams = new LeaseStreams({
    now,
    after: (ms, run) => clock.after(ms, run),
    soon: (run) => clock.soon(run),
  });
  clock.advance(5_000);
  const start = now();
  t.is(streams.earliestDisconnectAt(), start);
  stalledMs = 8_000;
  clock.advance(200);
  t.is(streams.earliestDisconnectAt(), start);
  clock.advance(1_000);
  t.is(streams.earliestDisconnectAt(), now());
});

test('LeaseStreams: a suspend of the machine counts as a stall, but the rounding of the uptime does not', (t) => {
  let sleptMs = 0;
  const clock = Object.assign(new ManualClock(), { sleptMs: () => sleptMs });
  const streams = new LeaseStreams(clock);
  const uncertainMs = () => streams.now() - streams.earliestDisconnectAt();
  for (sleptMs of [900, 0, 900, 0]) {
    clock.advance(100);
    t.is(uncertainMs(), 0);
  }
  sleptMs = 60_000;
  clock.advance(200);
  t.is(uncertainMs(), 60_200);
  clock.advance(1_000);
  t.is(uncertainMs(), 0);
});

test('LeaseStreams: only the newest stream of a lease may release it', (t) => {
  const streams = new LeaseStreams(new ManualClock());
  const [older, newer] = [streams.attach('a'), streams.attach('a')];
  t.deepEqual([older(), newer()], [false, true]);
});

test('Listings: over the budget, only the oldest listing and small ones continue', (t) => {
  const listings = new Listings();
  const [oldest, newer] = [new AbortController(), new AbortController()];
  listings.account(oldest.signal, 200e6);
  listings.account(newer.signal, 1e3);
  t.throws(() => listings.account(newer.signal, 1e6), { message: /Too many large listings/ });
  oldest.abort();
  t.notThrows(() => listings.account(newer.signal, 200e6));
});

test('LeaseAcquires: a release waits for an abandoned acquire, and not for one whose client waits', async (t) => {
  const acquires = new LeaseAcquires();
  const abandoned = Promise.withResolvers<void>();
  const order: string[] = [];
  void acquires.track('a', () => false, new Promise(() => {}));
  void acquires.track('a', () => true, abandoned.promise);
  const released = acquires.waitForAbandoned('a').then(() => order.push('release'));
  await new Promise(setImmediate);
  order.push('acquire');
  abandoned.resolve();
  await released;
  t.deepEqual(order, ['acquire', 'release']);
});
