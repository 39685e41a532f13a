// The shaper simulates network faults inside the process. Each fault must affect only its own links.

import test from 'ava';
import { CLIENTS, type ServerFault } from '#core/base/faults.ts';
import { SHAPED_DATAGRAMS_MAX } from '#core/base/limits.ts';
import { Prng } from '#core/base/prng.ts';
import type { DatagramSocket } from '#core/transport/interface.ts';
import { Shaper } from '#core/transport/shaper.ts';
import { ManualClock } from '../support/manual-clock.ts';

const N2 = '10.0.0.2:7700';
const CLIENT = '10.0.0.9:40000';

interface Passed {
  readonly at: number;
  readonly number: number;
}

/** A shaper between two ends that record when each numbered datagram passes. */
function bench(...faults: Partial<ServerFault>[]) {
  const clock = new ManualClock(0);
  const sent: Passed[] = [];
  const received: Passed[] = [];
  let arrive: (datagram: Uint8Array, from: string) => void = () => {};
  const note = (list: Passed[]) => (datagram: Uint8Array) => {
    list.push({ at: clock.now(), number: new DataView(datagram.buffer, datagram.byteOffset).getUint32(0) });
  };
  const socket: DatagramSocket = {
    address: '10.0.0.1:7700',
    send: note(sent),
    onDatagram: (handler) => {
      arrive = handler;
    },
    close: async () => {},
  };
  const shaper = new Shaper(socket, clock, new Prng(7));
  shaper.onDatagram(note(received));
  const none = {
    peer: null,
    direction: 'both',
    delayMs: 0,
    jitterMs: 0,
    percent: 0,
    kilobitsPerSecond: 0,
  } as const;
  const rules = faults.map((fault) => ({
    fault: { kind: 'delay', ...none, ...fault } as ServerFault,
    hits: 0,
  }));
  shaper.shape(rules, (address) => (address === N2 ? 'n2' : CLIENTS));
  const datagram = (number: number, size = 100): Uint8Array => {
    const bytes = new Uint8Array(size);
    new DataView(bytes.buffer).setUint32(0, number);
    return bytes;
  };
  return {
    clock,
    shaper,
    sent,
    received,
    rules,
    out: (count: number, to = N2, size = 100) => {
      for (let number = 0; number < count; number++) shaper.send(datagram(number, size), to);
    },
    in: (count: number, from = N2) => {
      for (let number = 0; number < count; number++) arrive(datagram(number), from);
    },
  };
}

test('Shaper: without faults everything passes at once', (t) => {
  const { out, in: arrive, sent, received, clock } = bench();
  out(5);
  arrive(5);
  t.is(sent.length, 5);
  t.is(received.length, 5);
  t.is(clock.timers, 0);
});

test('Shaper: a one-way partition blocks only that direction, and no client traffic', (t) => {
  const {
    out,
    in: arrive,
    sent,
    received,
    rules,
  } = bench({ kind: 'partition', peer: 'n2', direction: 'out' });
  out(5);
  arrive(5);
  t.deepEqual([sent.length, received.length, rules[0]?.hits], [0, 5, 5]);
  out(5, CLIENT);
  t.is(sent.length, 5);
});

test('Shaper: a fault for clients affects no peer, and one for all peers affects no client', (t) => {
  for (const [peer, spared] of [
    [CLIENTS, N2],
    [null, CLIENT],
  ] as const) {
    const { out, sent } = bench({ kind: 'loss', percent: 100, peer, direction: 'out' });
    out(5, spared === N2 ? CLIENT : N2);
    t.is(sent.length, 0);
    out(5, spared);
    t.is(sent.length, 5);
  }
});

test('Shaper: a fault towards another server does not affect this link', (t) => {
  const { out, sent } = bench({ kind: 'partition', peer: 'n3' });
  out(5);
  t.is(sent.length, 5);
});

test('Shaper: a delay keeps the order, and leaves no timer behind', (t) => {
  const { out, sent, clock } = bench({ kind: 'delay', delayMs: 40, direction: 'out' });
  out(3);
  clock.advance(39);
  t.is(sent.length, 0);
  clock.advance(1);
  t.deepEqual(
    sent,
    [0, 1, 2].map((number) => ({ at: 40, number })),
  );
  t.is(clock.timers, 0);
});

test('Shaper: jitter stays within its bounds', (t) => {
  const { out, sent, clock } = bench({ kind: 'delay', delayMs: 40, jitterMs: 10 });
  out(500);
  clock.advance(100);
  const times = sent.map(({ at }) => at);
  t.is(times.length, 500);
  t.true(Math.min(...times) >= 30 && Math.max(...times) <= 50);
  t.true(Math.max(...times) - Math.min(...times) > 15, 'it is spread');
});

for (const [kind, least, most] of [
  ['loss', 700, 900],
  ['duplicate', 1_100, 1_300],
] as const) {
  test(`Shaper: ${kind} at a rate of one fifth affects about a fifth of the datagrams`, (t) => {
    const { out, sent, rules } = bench({ kind, percent: 20 });
    out(1_000);
    t.true(sent.length > least && sent.length < most, `${sent.length} of 1000 passed`);
    t.is(rules[0]?.hits, Math.abs(1_000 - sent.length));
  });
}

test('Shaper: reorder lets some datagrams overtake others, and loses none', (t) => {
  const { out, sent, clock } = bench({ kind: 'reorder', percent: 25 });
  out(100);
  clock.advance(20);
  const order = sent.map(({ number }) => number);
  t.is(order.length, 100);
  t.notDeepEqual(
    order,
    [...order].sort((a, b) => a - b),
  );
});

test('Shaper: a rate limit applies to each direction and each peer separately', (t) => {
  const { out, in: arrive, sent, received, clock } = bench({ kind: 'rate', kilobitsPerSecond: 80 });
  out(2);
  arrive(2);
  clock.advance(20);
  t.deepEqual(
    [sent, received].map((list) => list.map(({ at }) => at)),
    [
      [10, 20],
      [10, 20],
    ],
  );
});

test('Shaper: a rate limit spreads datagrams over the time that their bits take, and drops what waits too long', (t) => {
  const { out, sent, clock } = bench({ kind: 'rate', kilobitsPerSecond: 80 });
  out(100, N2, 1_000); // 100 ms each
  clock.advance(350);
  t.is(sent.length, 3);
  clock.advance(10_000);
  t.true(sent.length < 10, `${sent.length} passed`);
});

test('Shaper: its queue is bounded, and it passes nothing after close', async (t) => {
  const { out, sent, clock, shaper } = bench({ kind: 'delay', delayMs: 1_000 });
  out(SHAPED_DATAGRAMS_MAX + 5);
  clock.advance(1_000);
  t.is(sent.length, SHAPED_DATAGRAMS_MAX);
  out(1);
  await shaper.close();
  clock.advance(2_000);
  t.is(sent.length, SHAPED_DATAGRAMS_MAX);
  t.is(clock.timers, 0);
});
