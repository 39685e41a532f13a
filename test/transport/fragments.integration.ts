// Messages that need many datagrams, over a seeded network that loses, duplicates, delays and corrupts them.

import test from 'ava';
import { equalBytes } from '#core/base/bytes.ts';
import { REASSEMBLY_IDLE_MS, RESEND_MIN_MS, TRANSFER_STALL_MS } from '#core/base/limits.ts';
import { Prng } from '#core/base/prng.ts';
import { pair } from '../support/endpoints.ts';
import { scale } from '../support/scale.ts';

const MEBIBYTE = 1_048_576;

for (const insecure of [false, true]) {
  test(`Endpoint.send: 1 MiB at 20 % loss in each direction arrives once and intact (${insecure ? 'insecure' : 'encrypted'})`, (t) => {
    for (let seed = 0; seed < scale(20); seed++) {
      const { clock, client, server } = pair({ seed, insecure, loss: 0.2, delayMs: [1, 4] });
      const message = new Prng(seed).bytes(MEBIBYTE);
      let delivered = 0;
      t.true(client.endpoint.send(server.address, message, () => delivered++));
      clock.advanceUntil(() => delivered === 1, 60_000);
      clock.advance(30_000);
      t.is(server.received.length, 1);
      t.true(equalBytes(server.received[0]!.message, message));
      t.true(client.endpoint.counters.fragmentsResent > 0);
      t.is(clock.timers, 0, 'nothing is left to do');
    }
  });
}

test('Endpoint.reply: 1 MiB under loss, duplicates, reordering and corruption arrives once and intact', (t) => {
  for (let seed = 100; seed < 100 + scale(20); seed++) {
    const { clock, client, server } = pair({
      seed,
      loss: 0.1,
      duplicate: 0.1,
      corrupt: 0.05,
      delayMs: [0, 30],
    });
    const message = new Prng(seed).bytes(MEBIBYTE);
    server.endpoint.onMessage((from) => server.endpoint.reply(from, message));
    t.true(client.endpoint.send(server.address, Uint8Array.of(1)));
    for (let tries = 0; tries < 20 && client.received.length === 0; tries++) {
      clock.advance(10_000);
      if (server.endpoint.counters.messagesReceived === 0)
        client.endpoint.send(server.address, Uint8Array.of(1));
    }
    t.is(client.received.length, 1);
    t.true(equalBytes(client.received[0]!.message, message));
  }
});

test('Endpoint.send: many messages at once, large and small, all arrive intact under loss', (t) => {
  const { clock, client, server } = pair({ seed: 7, loss: 0.1, delayMs: [1, 3] });
  const prng = new Prng(7);
  const sizes = Array.from({ length: 200 }, () => prng.pick([2_000, 5_000, 20_000, 60_000]));
  let delivered = 0;
  for (const [at, size] of sizes.entries()) {
    t.true(client.endpoint.send(server.address, new Uint8Array(size).fill(at), () => delivered++));
  }
  clock.advanceUntil(() => delivered === sizes.length, 300_000);
  const arrived = new Map(server.received.map(({ message }) => [message[0] as number, message]));
  t.is(server.received.length, sizes.length);
  for (const [at, size] of sizes.entries()) {
    t.is(arrived.get(at)?.length, size);
    t.true(arrived.get(at)?.every((byte) => byte === at));
  }
});

test('Endpoint.send: a transfer without any acknowledgement times out after TRANSFER_SILENT_MS and is counted', (t) => {
  const { clock, network, client, server } = pair({ seed: 8, delayMs: [1, 1] });
  client.endpoint.send(server.address, Uint8Array.of(1));
  clock.advance(100);
  network.filter = () => false;
  const settled: boolean[] = [];
  client.endpoint.send(server.address, new Uint8Array(50_000), (isDelivered) => settled.push(isDelivered));
  clock.advance(TRANSFER_STALL_MS - 1);
  t.is(client.endpoint.counters.dropped.unreachable, 0);
  clock.advance(1_000);
  t.is(client.endpoint.counters.dropped.unreachable, 1);
  t.deepEqual(settled, [false]);
  t.is(clock.timers, 0, 'and nothing is sent any more');
});

test('Endpoint.send: a lost last fragment is resent after a delay based on the latest round trip', (t) => {
  const { clock, network, client, server } = pair({ seed: 9, delayMs: [1, 1] });
  client.endpoint.send(server.address, Uint8Array.of(1));
  clock.advance(1_000);
  let sent = 0;
  network.filter = ({ to }) => to !== server.address || ++sent !== 4;
  client.endpoint.send(server.address, new Uint8Array(5_000));
  clock.advance(RESEND_MIN_MS + 10);
  t.is(server.received.length, 2);
  t.is(client.endpoint.counters.fragmentsResent, 1);
});

test('Endpoint.send: retransmissions are rare while nothing is acknowledged', (t) => {
  const { clock, network, client, server } = pair({ seed: 9, delayMs: [1, 1] });
  client.endpoint.send(server.address, Uint8Array.of(1));
  clock.advance(100);
  let sent = 0;
  network.filter = () => {
    sent++;
    return false;
  };
  client.endpoint.send(server.address, new Uint8Array(1_000_000));
  clock.advance(60_000);
  t.true(sent < 100, `${sent} datagrams sent without acknowledgement`);
});

test('Endpoint: each half-received message is dropped after REASSEMBLY_IDLE_MS and counted', (t) => {
  const { clock, network, client, server } = pair({ seed: 10, delayMs: [1, 1] });
  client.endpoint.send(server.address, Uint8Array.of(1));
  clock.advance(100);
  let passed = 0;
  network.filter = ({ to }) => to !== server.address || passed++ < 3;
  for (let count = 0; count < 2; count++) {
    client.endpoint.send(server.address, new Uint8Array(50_000));
    clock.advance(REASSEMBLY_IDLE_MS / 2);
    passed = 0;
  }
  clock.advance(REASSEMBLY_IDLE_MS + 20_000);
  t.is(server.endpoint.counters.dropped['reassembly-idle'], 2);
  t.is(server.received.length, 1);
  t.is(clock.timers, 0);
});

test('Endpoint: late duplicates of a finished message are acknowledged and not delivered again', (t) => {
  const { clock, network, client, server } = pair({ seed: 11, delayMs: [1, 1] });
  client.endpoint.send(server.address, Uint8Array.of(1));
  clock.advance(100);
  // The first acknowledgements are lost, so that the whole message is sent again.
  network.filter = ({ from }) => from !== server.address || client.endpoint.counters.fragmentsResent >= 4;
  let delivered = 0;
  client.endpoint.send(server.address, new Uint8Array(5_000), () => delivered++);
  clock.advance(5_000);
  t.is(delivered, 1);
  t.true(client.endpoint.counters.fragmentsResent >= 4);
  t.is(server.received.length, 2);
});

test('Endpoint.onFirstFragment: if the receiver declines a message, the sender stops after about one window and counts it as delivered', (t) => {
  const { clock, client, server } = pair({ seed: 12, delayMs: [1, 1] });
  const begun: number[] = [];
  server.endpoint.onFirstFragment((from, _id, start) => {
    t.is(from.boot, client.endpoint.boot);
    return begun.push(start[0] as number) > 1;
  });
  const over: boolean[] = [];
  for (const first of [1, 2]) {
    client.endpoint.send(server.address, new Uint8Array(MEBIBYTE).fill(first), (isDelivered) =>
      over.push(isDelivered),
    );
    clock.advance(20_000);
  }
  t.deepEqual(begun, [1, 2]);
  t.deepEqual(over, [true, true]);
  t.deepEqual(
    server.received.map(({ message }) => message[0]),
    [2],
  );
  t.true(client.endpoint.counters.bytesSent < 1.2 * MEBIBYTE);
  t.is(clock.timers, 0);
});

test('Endpoint.send: on a lossy link, each request of a burst arrives once, and none is left in doubt', (t) => {
  const count = 1_000;
  for (let seed = 0; seed < scale(60); seed++) {
    const { clock, client, server } = pair({ seed, insecure: true, loss: 0.15, delayMs: [0.2, 0.2] });
    let delivered = 0;
    let inDoubt = 0;
    const mayRepeat = () => {
      inDoubt++;
      return true;
    };
    for (let sent = 0; sent < count; sent++)
      client.endpoint.send(server.address, new Uint8Array(2_000), () => delivered++, mayRepeat);
    clock.advanceUntil(() => delivered === count, 60_000);
    t.deepEqual({ received: server.received.length, inDoubt }, { received: count, inDoubt: 0 });
  }
});
