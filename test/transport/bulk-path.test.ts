// When fragments share datagrams that exceed the MTU.

import test from 'ava';
import { DATAGRAM_BYTES_MAX, RESEND_MIN_MS, SLOW_LINK_REMEMBERED_MS } from '#core/base/limits.ts';
import { isLocalAddress } from '#core/node/local-network.ts';
import { BULK_DATAGRAM_BYTES } from '#core/transport/bulk-path.ts';
import { ethernet, RECORD_BYTES } from '../support/ip-fragments.ts';

test('Endpoint.send: after a probe, a record of 64 KiB takes about three datagrams on the local network', (t) => {
  const { send, server } = ethernet({ seed: 1 });
  t.is(send(1).fragmented, 0);
  send(10);
  t.true(send(20).datagrams <= 20 * 4);
  t.true(server.received.every(({ message }) => message.length === RECORD_BYTES && !message.includes(0)));
  t.is(server.received.length, 31);
});

test('Endpoint.send: after a long run without loss and a second probe, a record of 64 KiB takes two datagrams', (t) => {
  const { send, server } = ethernet({ seed: 1 });
  send(100);
  t.true(send(20).datagrams <= 20 * 2);
  t.is(
    server.received.filter(({ message }) => message.length === RECORD_BYTES && !message.includes(0)).length,
    120,
  );
});

test('Endpoint.send: keeps the first size without a retransmission if the path drops the second', (t) => {
  const { send, client, network } = ethernet({ seed: 1 });
  const { filter } = network;
  let probes = 0;
  network.filter = (passing) => {
    const isTooLarge = passing.datagram.length > BULK_DATAGRAM_BYTES;
    probes += Number(isTooLarge);
    return !isTooLarge && filter!(passing);
  };
  send(200);
  t.true(send(20).datagrams <= 20 * 4);
  t.is(probes, 1);
  t.is(client.endpoint.counters.fragmentsResent, 0);
});

test('Endpoint.send: at the second size, messages take turns by datagram, and a large one does not block a small one', (t) => {
  const { send, client, server, clock } = ethernet({ seed: 1 });
  send(100);
  const before = server.endpoint.counters.datagramsReceived;
  const arrivals: [bytes: number, datagrams: number][] = [];
  server.endpoint.onMessage((_, { length }) =>
    arrivals.push([length, server.endpoint.counters.datagramsReceived - before]),
  );
  for (const bytes of [500_000, 500_000, 56_000]) client.endpoint.send(server.address, new Uint8Array(bytes));
  clock.advanceUntil(() => arrivals.length === 3, 1_000);
  const [bytes, datagrams] = arrivals[0]!;
  t.is(bytes, 56_000);
  t.true(datagrams <= 3);
  // Interleaved by fragment, the two would end in the same datagram.
  t.not(arrivals[1]![1], arrivals[2]![1]);
});

test('Endpoint.send: a distant address, and an endpoint with the setting off, get no data in IP fragments', (t) => {
  for (const client of [{}, { isLocal: () => false }])
    t.is(ethernet({ seed: 2, client }).send(20).fragmented, 0);
  const { send } = ethernet({ seed: 2, server: {} });
  t.is(send(20).fragmented, 1, 'only the probe, which the receiver ignores');
});

test('Endpoint.send: small messages never travel in IP fragments, and overtake queued bulk data', (t) => {
  const { send, client, server, clock, network, path } = ethernet({ seed: 3 });
  send(20);
  t.is(send(100, 1_000).fragmented, 0);
  clock.advance(10);
  server.received.length = 0;
  for (let count = 0; count < 4; count++) client.endpoint.send(server.address, new Uint8Array(1_000_000));
  clock.advance(2);
  path.dropsFragments = true;
  const { filter } = network;
  const sizes: number[] = [];
  network.filter = (passing) => {
    if (passing.from === client.address) sizes.push(passing.datagram.length);
    return filter!(passing);
  };
  client.endpoint.send(server.address, Uint8Array.of(7));
  clock.advanceUntil(() => server.received.length > 0, 1_000);
  t.deepEqual(server.received[0]?.message, Uint8Array.of(7));
  t.true(sizes[0]! <= DATAGRAM_BYTES_MAX);
});

test('Endpoint.send: falls back after one timeout if IP fragments stop arriving, and returns when they do', (t) => {
  const { send, path, client, clock } = ethernet({ seed: 4 });
  send(20);
  path.dropsFragments = true;
  t.true(send(4).ms < 2 * RESEND_MIN_MS);
  t.true(send(20).fragmented <= 1);
  t.is(client.endpoint.counters.dropped.unreachable, 0);
  path.dropsFragments = false;
  clock.advance(2_000);
  send(20);
  t.true(send(10).datagrams <= 10 * 4);
});

test('Endpoint.send: a receiver that is busy for a moment keeps its large datagrams', (t) => {
  const { send, client, server, clock, network } = ethernet({ seed: 5 });
  send(100);
  const { latencyMs } = network;
  for (let stall = 0; stall < 5; stall++) {
    const { fragmentsResent } = client.endpoint.counters;
    // The receiver reads the record only just after the sender's timeout.
    network.latencyMs = [RESEND_MIN_MS + 2, RESEND_MIN_MS + 2];
    client.endpoint.send(server.address, new Uint8Array(RECORD_BYTES));
    clock.advance(RESEND_MIN_MS - 1);
    network.latencyMs = [3.1, 3.1];
    clock.advance(2);
    network.latencyMs = latencyMs;
    clock.advance(SLOW_LINK_REMEMBERED_MS + 100);
    t.true(client.endpoint.counters.fragmentsResent > fragmentsResent, 'the sender has timed out');
    send(1);
    t.true(send(10).datagrams <= 10 * 3, `after stall ${stall}`);
  }
});

test('Endpoint.send: messages of two fragments time out only once if IP fragments stop arriving', (t) => {
  const { send, path } = ethernet({ seed: 6 });
  send(20);
  path.dropsFragments = true;
  let ms = 0;
  for (let count = 0; count < 20; count++) ms += send(1, 2_000).ms;
  t.true(ms < 2 * RESEND_MIN_MS, String(ms));
});

test('isLocalAddress: accepts this machine and its subnets, but no tunnel, distant address or name', (t) => {
  const entry = (cidr: string, mac: string) => {
    const address = cidr.split('/')[0]!;
    return { address, cidr, mac, family: address.includes(':') ? 'IPv6' : 'IPv4' };
  };
  const card = 'dc:a6:32:00:00:01';
  const interfaces = {
    eth0: [entry('192.168.1.11/24', card), entry('fe80::1/64', card)],
    wg0: [entry('10.8.0.1/24', '00:00:00:00:00:00')],
  };
  const isLocal = (address: string): boolean => isLocalAddress(address, () => interfaces as never);
  for (const address of ['192.168.1.12:7700', '10.8.0.1:7700', '[fe80::2%eth0]:7700'])
    t.true(isLocal(address), address);
  for (const address of ['192.168.2.12:7700', '10.8.0.2:7700', '[fd00::2]:7700', 'pi2.local:7700'])
    t.false(isLocal(address), address);
  t.false(isLocalAddress('192.168.1.12:7700', () => JSON.parse('forbidden')));
});
