// An endpoint limits its state and its send queues for remotes. These tests check which remotes it evicts, and the
// consequences.

import test from 'ava';
import { utf8 } from '#core/base/bytes.ts';
import {
  CLIENT_DORMANT_AFTER_MS,
  DERIVATIONS_PER_SECOND_MAX,
  DESTINATIONS_MAX,
  HANDSHAKE_TIMEOUT_MS,
  HELLO_INTERVAL_MIN_MS,
  MESSAGE_BYTES_MAX,
  REASSEMBLY_BYTES_TOTAL,
  SEND_QUEUE_BYTES_PER_REMOTE,
  SEND_QUEUE_BYTES_TOTAL,
  SEND_QUEUE_MESSAGES_PER_REMOTE,
} from '#core/base/limits.ts';
import { nodeCrypto } from '#core/node/crypto.ts';
import type { Channel } from '#core/transport/channel.ts';
import { Channels } from '#core/transport/channels.ts';
import { encodeHeader } from '#core/wire/frame.ts';
import { pair, party, record, SERVER_ADDRESS } from '../support/endpoints.ts';
import { ManualClock } from '../support/manual-clock.ts';

test('Endpoint.send: while a remote is unresponsive, messages queue up to a limit, and further ones are dropped with a reason', (t) => {
  const { clock, client } = pair({ seed: 13 });
  const nowhere = '10.9.9.9:1';
  t.true(client.endpoint.send(nowhere, utf8('x')));
  clock.advance(HANDSHAKE_TIMEOUT_MS + 2_000);
  t.is(client.endpoint.counters.dropped.unreachable, 1);
  t.is(clock.timers, 0);
  let accepted = 0;
  while (client.endpoint.send(nowhere, new Uint8Array(1_000_000))) accepted++;
  t.is(accepted, Math.floor(SEND_QUEUE_BYTES_PER_REMOTE / 1_000_000));
  t.is(client.endpoint.counters.dropped['send-queue-full'], 1);
  for (const other of ['10.9.9.9:2', '10.9.9.9:3', '10.9.9.9:4', '10.9.9.9:5'])
    while (client.endpoint.send(other, new Uint8Array(1_000_000))) accepted++;
  t.is(accepted, Math.floor(SEND_QUEUE_BYTES_TOTAL / 1_000_000), 'the total is limited too');
  clock.advance(HANDSHAKE_TIMEOUT_MS + 2_000);
  while (client.endpoint.send(nowhere, new Uint8Array(1_000_000))) accepted--;
  for (const other of ['10.9.9.9:2', '10.9.9.9:3', '10.9.9.9:4', '10.9.9.9:5'])
    while (client.endpoint.send(other, new Uint8Array(1_000_000))) accepted--;
  t.is(accepted, 0, 'and as many again when those were dropped');
});

test('Endpoint.send: the number of small messages that wait is limited too', (t) => {
  const { client } = pair({ seed: 13 });
  let accepted = 0;
  while (client.endpoint.send('10.9.9.9:1', new Uint8Array(1_000))) accepted++;
  t.is(accepted, SEND_QUEUE_MESSAGES_PER_REMOTE);
});

test("Endpoint.send: the queues for known servers share one limit, and a server's restart frees its part", (t) => {
  const { clock, network, entropy, client } = pair({ seed: 28, delayMs: [1, 1] });
  const addresses = [1, 2, 3, 4, 5].map((number) => `10.0.2.${number}:7700`);
  const start = () => addresses.map((address) => party({ network, clock, entropy, address, role: 'server' }));
  let servers = start();
  for (const address of addresses) client.endpoint.send(address, utf8('a'));
  clock.advance(50);
  const message = new Uint8Array(1_000_000);
  for (let round = 0; round < 2; round++) {
    for (const { endpoint } of servers) void endpoint.close();
    let accepted = 0;
    for (const address of addresses) while (client.endpoint.send(address, message)) accepted++;
    t.is(accepted, Math.floor(SEND_QUEUE_BYTES_TOTAL / message.length));
    servers = start();
    for (const address of addresses) client.endpoint.suspect(address);
    clock.advance(200);
  }
});

test("Remote.isBusy: is true from when the remote's queue is half full until the queue is delivered", (t) => {
  const { clock, client, server, say } = pair({ seed: 13 });
  say(client, 'x');
  const { from } = server.received[0]!;
  const half = SEND_QUEUE_BYTES_PER_REMOTE / 2;
  for (let sent = 0; sent <= half; sent += 1_000_000) {
    t.false(from.isBusy);
    server.endpoint.reply(from, new Uint8Array(1_000_000));
  }
  t.true(from.isBusy);
  const more = Math.floor(SEND_QUEUE_BYTES_PER_REMOTE / 1_000_000) - Math.floor(half / 1_000_000) - 1;
  for (let sent = 0; sent < more; sent++) t.true(server.endpoint.reply(from, new Uint8Array(1_000_000)));
  t.false(server.endpoint.reply(from, new Uint8Array(1_000_000)), 'the queue of this remote is full');
  clock.advance(60_000);
  t.false(from.isBusy);
});

test('Endpoint: any number of forged boot ids evicts no sender, and causes a bounded number of key derivations', (t) => {
  let derivations = 0;
  const crypto = {
    ...nodeCrypto,
    hkdf: (options: Parameters<typeof nodeCrypto.hkdf>[0]) => {
      derivations++;
      return nodeCrypto.hkdf(options);
    },
  };
  const { clock, network, entropy, client, server, say } = pair({
    seed: 18,
    server: { crypto, bootsMax: { peers: 2, others: 2 } },
  });
  say(client, 'a');
  const hint = Uint8Array.from(Buffer.from(server.endpoint.boot, 'hex')).subarray(0, 4);
  const before = derivations;
  const forgeries = 3 * DERIVATIONS_PER_SECOND_MAX;
  for (let count = 0; count < forgeries; count++) {
    const keyClass = count % 2 === 0 ? 'client' : 'peer';
    const header = encodeHeader({ kind: 'data', keyClass, boot: entropy.bytes(16), counter: 1, hint });
    network.send(new Uint8Array([...header, ...entropy.bytes(40)]), '10.6.6.6:6', SERVER_ADDRESS);
  }
  clock.advance(10);
  t.true(derivations - before <= DERIVATIONS_PER_SECOND_MAX + 100);
  t.true((server.endpoint.counters.refused.rate ?? 0) > DERIVATIONS_PER_SECOND_MAX);
  t.true(server.endpoint.reply(server.received[0]!.from, utf8('still known')));
  say(client, 'b');
  t.deepEqual(server.texts(), ['a', 'b']);
  t.deepEqual(client.texts(), ['still known']);
});

test('Endpoint: with too many clients, a server evicts the least recently used one, which can reconnect', (t) => {
  const { clock, network, entropy, server, addClients, say } = pair({
    seed: 19,
    server: { bootsMax: { peers: 2, others: 2 } },
  });
  const clients = addClients(3);
  const peer = party({ network, clock, entropy, address: '10.0.0.2:7700', role: 'server' });
  say(peer, 'peer');
  const passed = record(network);
  for (const client of clients) {
    // A replay by a third party does not count as use of the client's channel.
    for (const { datagram, from } of passed.filter(({ from }) => from === clients[0]!.address))
      network.send(datagram, from, SERVER_ADDRESS);
    clock.advance(50);
    say(client, 'a');
  }
  const [fromPeer, fromFirst, , fromThird] = server.received.map(({ from }) => from);
  t.false(server.endpoint.reply(fromFirst!, utf8('x')));
  t.is(server.endpoint.counters.dropped['remote-forgotten'], 1);
  t.true(server.endpoint.reply(fromThird!, utf8('x')));
  t.true(server.endpoint.reply(fromPeer!, utf8('x')));
  // Recorded datagrams of the client could be replayed, so the server accepts it only after a new hello.
  for (const { datagram, from } of passed.filter(({ from }) => from === clients[0]!.address))
    network.send(datagram, from, SERVER_ADDRESS);
  clock.advance(50);
  t.deepEqual(server.texts(), ['peer', 'a', 'a', 'a']);
  clients[0]!.endpoint.suspect(server.address);
  clock.advance(50);
  say(clients[0]!, 'b');
  t.true(server.endpoint.reply(fromFirst!, utf8('again')));
  clock.advance(50);
  t.deepEqual(clients[0]!.texts(), ['again']);
});

test('Endpoint: a server drops the channel of a long-idle client, accepts the client again later, and refuses replays', (t) => {
  const { clock, network, server, addClients, say } = pair({ seed: 22, server: { bootsMax: { awake: 1 } } });
  const [first, second, third] = addClients(3);
  const passed = record(network);
  for (const text of ['a', 'b']) {
    say(first!, text, 0.6 * CLIENT_DORMANT_AFTER_MS);
  }
  const { from } = server.received[0]!;
  say(third!, 'others come');
  t.true(server.endpoint.reply(from, utf8('awake')), 'the client was active recently');
  clock.advance(CLIENT_DORMANT_AFTER_MS);
  say(second!, 'c');
  t.false(server.endpoint.reply(from, utf8('asleep')));
  for (const { datagram, from: sender } of passed.filter(({ to }) => to === SERVER_ADDRESS))
    network.send(datagram, sender, SERVER_ADDRESS);
  clock.advance(50);
  t.deepEqual(server.texts(), ['a', 'b', 'others come', 'c']);
  t.false(server.endpoint.reply(from, utf8('asleep')), 'a replay does not reopen the channel');
  say(first!, 'd');
  t.true(server.endpoint.reply(from, utf8('awake again')));
  clock.advance(50);
  t.deepEqual(server.texts(), ['a', 'b', 'others come', 'c', 'd']);
  t.deepEqual(first!.texts(), ['awake', 'awake again']);
});

test('Channels: the limit on the number of clients also bounds how many dormant ones are remembered', (t) => {
  const clock = new ManualClock();
  const channels = new Channels(clock, { others: 2, awake: 0 });
  const boots = ['1', '2', '3', '4', '5'];
  for (const boot of boots) {
    clock.advance(CLIENT_DORMANT_AFTER_MS);
    const remote = { keyClass: 'client', boot };
    channels.add({ remote, counter: 1, seenUpTo: 7, close: () => {} } as unknown as Channel);
  }
  t.deepEqual(
    boots.map((boot) => channels.seenUpTo('client', boot)),
    [0, 0, 7, 7, 0],
  );
});

test('Endpoint: evicting a client frees its partly received messages and its send queue', (t) => {
  const { clock, network, entropy, server, say } = pair({ seed: 29, server: { bootsMax: { others: 1 } } });
  const message = new Uint8Array(MESSAGE_BYTES_MAX);
  const clients = 2 + Math.max(REASSEMBLY_BYTES_TOTAL, SEND_QUEUE_BYTES_TOTAL) / (4 * MESSAGE_BYTES_MAX);
  for (let number = 1; number <= clients; number++) {
    const client = party({ network, clock, entropy, address: `10.0.1.${number}:1`, role: 'client' });
    say(client, 'a', 5);
    // One fragment of each message arrives, and nothing goes back.
    let passed = 0;
    network.filter = ({ to }) => to === SERVER_ADDRESS && passed++ < 4;
    const { from } = server.received.at(-1)!;
    for (let count = 0; count < 4; count++) {
      client.endpoint.send(server.address, message);
      t.true(server.endpoint.reply(from, message));
    }
    clock.advance(5);
    void client.endpoint.close();
    network.filter = () => true;
  }
  t.is(server.endpoint.counters.dropped['reassembly-full'], 0);
});

test('Endpoint: a server that evicted a client never reuses a counter for it', (t) => {
  const { clock, network, entropy, server, addClients } = pair({
    seed: 20,
    server: { bootsMax: { others: 2 } },
  });
  const clients = addClients(4);
  server.endpoint.onMessage((from) => server.endpoint.reply(from, utf8('x')));
  const seen = new Set<string>();
  let repeated = 0;
  network.filter = ({ datagram, from, to }) => {
    if (from !== SERVER_ADDRESS || datagram[3] !== 2) return true;
    // A different server boot id implies different keys.
    const key = `${to} ${datagram.subarray(4, 28).join()}`;
    if (seen.has(key)) repeated++;
    seen.add(key);
    return true;
  };
  // The order is random, so the server sometimes evicts a client with a low counter after one with a high counter.
  for (let count = 0; count < 100; count++) {
    const { endpoint } = entropy.pick(clients);
    endpoint.suspect(server.address);
    clock.advance(2 * HELLO_INTERVAL_MIN_MS);
    endpoint.send(server.address, utf8('a'));
    clock.advance(5);
  }
  t.is(repeated, 0);
  t.is(seen.size, 100);
  const taken = clients.reduce((sum, { received }) => sum + received.length, 0);
  t.is(taken, 100, 'the clients accept every datagram');
});

test('Endpoint: a server does not reuse the counter of a datagram that was still unsent when it evicted the client', (t) => {
  const { clock, server, addClients, say } = pair({ seed: 26, server: { bootsMax: { others: 1 } } });
  const [first, second] = addClients(2);
  say(first!, 'a');
  const { from } = server.received[0]!;
  // Slows the event loop, so that the second client arrives in the turn in which the server responds to the first.
  clock.soon = (callback) => void clock.after(1, callback);
  say(second!, 'b', 0.5);
  t.true(server.endpoint.reply(from, utf8('last')));
  clock.advance(0.5);
  t.false(server.endpoint.reply(from, utf8('forgotten')));
  first!.endpoint.suspect(server.address);
  clock.advance(50);
  say(first!, 'c');
  t.true(server.endpoint.reply(from, utf8('new')));
  clock.advance(50);
  t.deepEqual(first!.texts(), ['last', 'new']);
});

test('Endpoint.send: the number of destinations is bounded, and one in use is never evicted', (t) => {
  const { clock, client } = pair({ seed: 21 });
  for (let count = 0; count < DESTINATIONS_MAX; count++)
    t.true(client.endpoint.send(`10.1.0.${count}:1`, utf8('x')));
  t.false(client.endpoint.send('10.2.0.1:1', utf8('x')));
  t.is(client.endpoint.counters.dropped['too-many-destinations'], 1);
  clock.advance(HANDSHAKE_TIMEOUT_MS + 2_000);
  t.true(client.endpoint.send('10.2.0.1:1', utf8('x')));
});

test('Endpoint: a flood of forged hellos from one address does not keep a new client out', (t) => {
  const { clock, network, entropy, client, server, say } = pair({ seed: 26 });
  const passed = record(network);
  say(client, 'a');
  const hello = passed[0]!.datagram;
  for (let round = 0; round < 100; round++) {
    for (let count = 0; count < 50; count++) {
      const forged = hello.slice();
      forged.set(entropy.bytes(16), 60);
      network.send(forged, '10.6.6.6:6', SERVER_ADDRESS);
    }
    clock.advance(1);
  }
  t.true((server.endpoint.counters.refused.rate ?? 0) > 1_000);
  const late = party({ network, clock, entropy, address: '10.0.0.8:1', role: 'client' });
  say(late, 'b', 10);
  t.deepEqual(server.texts(), ['a', 'b']);
});
