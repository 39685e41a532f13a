// The endpoint over an in-memory network: handshake, encryption, coalescing, restarts and rejected datagrams.

import test from 'ava';
import { utf8, utf8Text } from '#core/base/bytes.ts';
import {
  DATAGRAM_BYTES_ACCEPTED,
  DATAGRAM_BYTES_LOOPBACK,
  DATAGRAM_BYTES_MAX,
  MESSAGE_BYTES_MAX,
} from '#core/base/limits.ts';
import { Prng } from '#core/base/prng.ts';
import { nodeCrypto } from '#core/node/crypto.ts';
import { encodeHeader, HEADER_BYTES } from '#core/wire/frame.ts';
import { clientKeyRing, newClusterKey, serverKeyRing } from '#core/wire/keys.ts';
import { mutated } from '../support/arbitrary.ts';
import {
  CLIENT_ADDRESS,
  CLUSTER_ID,
  CLUSTER_KEY,
  pair,
  party,
  record,
  SERVER_ADDRESS,
} from '../support/endpoints.ts';
import { scale } from '../support/scale.ts';

for (const insecure of [false, true]) {
  const kind = insecure ? 'insecure' : 'sealed';

  test(`Endpoint.send: ${kind}: performs the handshake, delivers, and the reply comes back to the sender`, (t) => {
    const { clock, network, client, server } = pair({ seed: 1, insecure });
    server.endpoint.onMessage((from, message) => {
      t.is(from.keyClass, insecure ? 'insecure' : 'client');
      t.is(from.boot, client.endpoint.boot);
      t.is(from.address, CLIENT_ADDRESS);
      t.is(utf8Text(message), 'ping');
      server.endpoint.reply(from, utf8('pong'));
    });
    const passed = record(network);
    let delivered = 0;
    t.true(client.endpoint.send(server.address, utf8('ping'), () => delivered++));
    clock.advance(50);
    t.deepEqual(client.texts(), ['pong']);
    t.is(client.received[0]!.from.boot, server.endpoint.boot);
    t.is(delivered, 1);
    t.is(passed.length, 4, 'hello, its reply, ping, pong');
    t.true(passed[1]!.datagram.length <= passed[0]!.datagram.length);
    t.is(clock.timers, 0, 'an idle endpoint has no timer');
  });

  test(`Endpoint: ${kind}: refuses a datagram with a flipped bit or random bytes, counts the reason, and delivers nothing`, (t) => {
    const { clock, network, client, server } = pair({ seed: 2, insecure });
    const passed = record(network);
    client.endpoint.send(server.address, utf8('ping'));
    clock.advance(50);
    const [hello, , data] = passed.map(({ datagram }) => datagram) as [Uint8Array, Uint8Array, Uint8Array];
    t.is(server.received.length, 1);
    const prng = new Prng(2);
    let sent = 0;
    const refused = () =>
      Object.values(server.endpoint.counters.refused).reduce((sum, count) => sum + count, 0);
    for (const whole of [hello, data]) {
      for (let bit = 0; bit < whole.length * 8; bit++) {
        const wrong = whole.slice();
        wrong[bit >>> 3] = (wrong[bit >>> 3] as number) ^ (1 << (bit & 7));
        network.send(wrong, CLIENT_ADDRESS, SERVER_ADDRESS);
        sent++;
        clock.advance(1);
      }
    }
    for (let round = 0; round < scale(50_000); round++) {
      const wrong = mutated(prng, data);
      if (wrong.length === hello.length || wrong.length === data.length) continue;
      network.send(wrong, CLIENT_ADDRESS, SERVER_ADDRESS);
      sent++;
      clock.advance(1);
    }
    t.is(refused(), sent);
    t.is(server.received.length, 1);
    const names = Object.keys(server.endpoint.counters.refused);
    t.true(names.length < 20, 'senders cannot add reason labels');
    client.endpoint.send(server.address, utf8('still there'));
    clock.advance(50);
    t.deepEqual(server.texts(), ['ping', 'still there']);
  });

  test(`Endpoint: ${kind}: a replayed datagram is refused, in and beyond the window`, (t) => {
    const { clock, network, client, server } = pair({ seed: 3, insecure });
    const passed = record(network);
    client.endpoint.send(server.address, utf8('first'));
    clock.advance(50);
    const first = passed[2]!.datagram;
    const replay = () => {
      network.send(first, CLIENT_ADDRESS, SERVER_ADDRESS);
      clock.advance(1);
    };
    replay();
    for (let count = 0; count < 2_000; count++) {
      client.endpoint.send(server.address, utf8('more'));
      clock.advance(1);
    }
    replay();
    t.is(server.endpoint.counters.refused.replay, 2);
    t.is(server.received.length, 2_001);
  });
}

test('Endpoint: encrypted and insecure endpoints cannot communicate', (t) => {
  const sealed = pair({ seed: 4, client: { keys: null } });
  sealed.client.endpoint.send(SERVER_ADDRESS, utf8('x'));
  sealed.clock.advance(2_000);
  t.true((sealed.server.endpoint.counters.refused.class ?? 0) > 0);
  const insecure = pair({ seed: 4, server: { keys: null } });
  insecure.client.endpoint.send(SERVER_ADDRESS, utf8('x'));
  insecure.clock.advance(2_000);
  t.true((insecure.server.endpoint.counters.refused.class ?? 0) > 0);
  t.is(sealed.server.received.length + insecure.server.received.length, 0);
});

test('Endpoint: an endpoint with another cluster key cannot decrypt any datagram', (t) => {
  const keys = clientKeyRing(nodeCrypto, newClusterKey(new Prng(99)));
  const { client, server, say } = pair({ seed: 5, client: { keys } });
  say(client, 'x', 2_000);
  t.true((server.endpoint.counters.refused.seal ?? 0) > 0);
  t.is(server.received.length, 0);
});

test('Endpoint: a client ignores hellos, and datagrams from unknown boots', (t) => {
  const { clock, network, entropy, client, say } = pair({ seed: 6 });
  const other = party({ network, clock, entropy, address: '10.0.0.8:1', role: 'client' });
  other.endpoint.send(client.address, utf8('x'));
  clock.advance(500);
  t.true((client.endpoint.counters.refused.handshake ?? 0) > 0);
  say(client, 'x');
  const hint = Uint8Array.from(Buffer.from(client.endpoint.boot, 'hex')).subarray(0, 4);
  const forged = encodeHeader({
    kind: 'data',
    keyClass: 'client',
    boot: entropy.bytes(16),
    counter: 1,
    hint,
  });
  network.send(new Uint8Array([...forged, ...new Uint8Array(40)]), SERVER_ADDRESS, CLIENT_ADDRESS);
  clock.advance(50);
  t.is(client.endpoint.counters.refused['unknown-boot'], 1);
});

test('Endpoint: servers recognise each other as peers, and refuse a server of another cluster', (t) => {
  const { clock, network, entropy, server, say } = pair({ seed: 7 });
  const common = { network, clock, entropy, role: 'server' } as const;
  const peer = party({ ...common, address: '10.0.0.2:7700' });
  const stranger = party({ ...common, address: '10.0.0.3:7700', more: { clusterId: new Uint8Array(16) } });
  peer.endpoint.send(server.address, utf8('vote'));
  server.endpoint.send(peer.address, utf8('append'));
  say(stranger, 'hi', 500);
  t.deepEqual(server.texts(), ['vote']);
  t.deepEqual(peer.texts(), ['append']);
  t.is(server.received[0]!.from.keyClass, 'peer');
  t.true((stranger.endpoint.counters.refused['wrong-cluster'] ?? 0) > 0);
});

test('Endpoint: during a key rotation, old and new keys interoperate in both directions', (t) => {
  const next = newClusterKey(new Prng(50));
  const both = serverKeyRing(nodeCrypto, next, CLUSTER_KEY);
  const { clock, network, entropy, client, server } = pair({ seed: 8, server: { keys: both } });
  const common = { network, clock, entropy, role: 'server' } as const;
  const old = party({ ...common, address: '10.0.0.2:7700' });
  const rotating = party({ ...common, address: '10.0.0.3:7700', more: { keys: both } });
  const fresh = party({
    ...common,
    address: '10.0.0.4:7700',
    more: { keys: serverKeyRing(nodeCrypto, next) },
  });
  server.endpoint.onMessage((from, message) => {
    server.received.push({ from, message });
    server.endpoint.reply(from, utf8('yes'));
  });
  for (const one of [client, old, rotating, fresh]) one.endpoint.send(server.address, utf8(one.address));
  for (const one of [old, rotating, fresh]) server.endpoint.send(one.address, utf8('hello'));
  clock.advance(3_000);
  t.is(server.received.length, 4);
  t.deepEqual(client.texts(), ['yes']);
  for (const one of [old, rotating, fresh]) t.deepEqual(one.texts().sort(), ['hello', 'yes']);
});

test('Endpoint: messages of one turn for one address share a datagram, up to its size', (t) => {
  const { clock, network, client, server, say } = pair({ seed: 9 });
  say(client, 'known');
  const passed = record(network);
  for (let count = 0; count < 10; count++) client.endpoint.send(server.address, utf8(`message ${count}`));
  clock.advance(50);
  t.is(passed.length, 1);
  t.is(server.received.length, 11);
  for (let count = 0; count < 10; count++) client.endpoint.send(server.address, new Uint8Array(350));
  clock.advance(50);
  t.is(passed.length, 1 + 4 + 2, 'three of 350 bytes fit one; a path check and its report follow');
  for (const { datagram } of passed) t.true(datagram.length <= DATAGRAM_BYTES_MAX);
});

test('Endpoint: after suspect, one hello reaches a restarted server, which gets no message meant for its earlier boot', (t) => {
  const { clock, network, entropy, client, server, say } = pair({ seed: 10, delayMs: [1, 1] });
  say(client, 'before', 1_000);
  void server.endpoint.close();
  const large = new Prng(10).bytes(200_000);
  const over: boolean[] = [];
  client.endpoint.send(SERVER_ADDRESS, large, (isDelivered) => void over.push(isDelivered));
  clock.advance(100);
  const restarted = party({ network, clock, entropy, address: SERVER_ADDRESS, role: 'server' });
  client.endpoint.send(SERVER_ADDRESS, utf8('lost'));
  clock.advance(10);
  t.is(restarted.received.length, 0);
  t.true((restarted.endpoint.counters.refused['wrong-boot'] ?? 0) > 0);
  client.endpoint.suspect(SERVER_ADDRESS);
  clock.advance(3);
  client.endpoint.send(SERVER_ADDRESS, utf8('after'));
  clock.advance(3);
  t.deepEqual(over, [false]);
  clock.advance(20_000);
  t.deepEqual(restarted.texts(), ['after']);
  t.is(clock.timers, 0);
});

test('Endpoint: when another cluster takes over an address, the client is notified and its old messages are not sent there', (t) => {
  const { clock, network, entropy, client, server } = pair({ seed: 12, delayMs: [1, 1] });
  const found: unknown[] = [];
  client.endpoint.onFound((...args) => void found.push(args));
  client.endpoint.send(SERVER_ADDRESS, utf8('before'));
  clock.advance(1_000);
  const joining = { address: '10.0.0.2:7700', role: 'server', more: { clusterId: null } } as const;
  party({ network, clock, entropy, ...joining });
  client.endpoint.send(joining.address, utf8('of no cluster yet'));
  clock.advance(1_000);
  t.deepEqual(found, []);
  void server.endpoint.close();
  let delivered: boolean | null = null;
  client.endpoint.send(SERVER_ADDRESS, new Prng(10).bytes(200_000), (isDelivered) => {
    delivered = isDelivered;
  });
  clock.advance(100);
  const common = { network, clock, entropy, role: 'server' } as const;
  const other = party({
    ...common,
    address: SERVER_ADDRESS,
    more: { clusterId: new Uint8Array(16).fill(5) },
  });
  client.endpoint.suspect(SERVER_ADDRESS);
  clock.advance(3);
  t.deepEqual(found, [[SERVER_ADDRESS, true, true]]);
  t.false(delivered);
  client.endpoint.send(SERVER_ADDRESS, utf8('after'));
  clock.advance(20_000);
  t.deepEqual(other.texts(), ['after']);
  t.is(clock.timers, 0);
});

test('Endpoint.suspect: changes nothing if the server did not restart, and does not speed up the hellos', (t) => {
  const { clock, network, client, server, say } = pair({ seed: 11, delayMs: [1, 1] });
  say(client, 'one', 1_000);
  const passed = record(network);
  for (let count = 0; count < 1_000; count++) {
    client.endpoint.suspect(server.address);
    clock.advance(1);
  }
  t.true(passed.length <= 2 * 11, `${passed.length} datagrams in a second of suspicion`);
  say(client, 'two', 1_000);
  t.deepEqual(server.texts(), ['one', 'two']);
  t.is(clock.timers, 0);
});

test('Endpoint.suspect: does nothing for an address that the endpoint never sent to', (t) => {
  const { clock, network, client } = pair({ seed: 12 });
  const passed = record(network);
  client.endpoint.suspect('10.9.9.9:1');
  clock.advance(1_000);
  t.is(passed.length, 0);
});

test('Endpoint.send: drops an empty message and one beyond MESSAGE_BYTES_MAX with a reason, and delivers the largest', (t) => {
  const { clock, client, server } = pair({ seed: 14 });
  t.false(client.endpoint.send(server.address, new Uint8Array(0)));
  t.false(client.endpoint.send(server.address, new Uint8Array(MESSAGE_BYTES_MAX + 1)));
  t.true(client.endpoint.send(server.address, new Uint8Array(MESSAGE_BYTES_MAX)));
  t.like(client.endpoint.counters.dropped, { empty: 1, 'too-large': 1 });
  clock.advanceUntil(() => server.received.length === 1, 60_000);
  t.is(server.received[0]!.message.length, MESSAGE_BYTES_MAX);
});

test('Endpoint.send: messages of every size near the datagram boundary arrive intact', (t) => {
  for (const datagramBytesMax of [DATAGRAM_BYTES_MAX, DATAGRAM_BYTES_LOOPBACK, DATAGRAM_BYTES_ACCEPTED]) {
    const step = datagramBytesMax === DATAGRAM_BYTES_ACCEPTED ? 7 : 1;
    const more = { datagramBytesMax };
    const { clock, network, client, server } = pair({ seed: 15, client: more, server: more });
    let largest = 0;
    network.filter = ({ datagram }) => {
      largest = Math.max(largest, datagram.length);
      return true;
    };
    const sizes: number[] = [];
    for (const edge of [datagramBytesMax, 2 * datagramBytesMax]) {
      for (let size = edge - 120; size <= edge + 20; size += step) sizes.push(size);
    }
    for (const size of sizes) client.endpoint.send(server.address, new Uint8Array(size).fill(size & 0xff));
    clock.advanceUntil(() => server.received.length === sizes.length, 60_000);
    const arrived = server.received.map(({ message }) => message.length).sort((a, b) => a - b);
    t.deepEqual(arrived, sizes);
    t.true(server.received.every(({ message }) => message.every((byte) => byte === (message.length & 0xff))));
    t.true(largest <= datagramBytesMax && largest > datagramBytesMax - 16);
  }
});

test('Endpoint: a large message does not block small ones', (t) => {
  const { clock, client, server, say } = pair({ seed: 16, delayMs: [5, 5] });
  say(client, 'known', 100);
  client.endpoint.send(server.address, new Uint8Array(MESSAGE_BYTES_MAX));
  clock.advance(50);
  say(client, 'quick', 6);
  t.deepEqual(server.texts(), ['known', 'quick']);
});

test('Endpoint: replies go to the source of the newest authentic datagram, not to the source of a replay', (t) => {
  const { clock, network, client, server, say } = pair({ seed: 17 });
  const passed = record(network);
  say(client, 'a');
  const { from } = server.received[0]!;
  network.send(passed[2]!.datagram, '10.6.6.6:6', SERVER_ADDRESS);
  clock.advance(50);
  t.is(from.address, CLIENT_ADDRESS);
  network.filter = ({ datagram, from: source, to }) => {
    if (source !== CLIENT_ADDRESS) return true;
    // The client has moved, so its datagrams come from another address.
    network.send(datagram, '10.0.0.77:7', to);
    return false;
  };
  say(client, 'b');
  t.is(from.address, '10.0.0.77:7');
  const late: Uint8Array[] = [];
  network.filter = ({ datagram }) => late.push(datagram) === 0;
  say(client, 'sent before it moved back');
  network.filter = () => true;
  say(client, 'c');
  network.send(late[0]!, '10.0.0.77:7', SERVER_ADDRESS);
  clock.advance(50);
  t.is(server.received.length, 4);
  t.is(from.address, CLIENT_ADDRESS);
});

test('Endpoint: refuses an old hello reply as stale', (t) => {
  const { clock, network, client, say } = pair({ seed: 22 });
  const passed = record(network);
  say(client, 'a');
  network.send(passed[1]!.datagram, SERVER_ADDRESS, CLIENT_ADDRESS);
  clock.advance(50);
  t.is(client.endpoint.counters.refused['handshake-stale'], 1);
});

test('Endpoint.close: stops its timers, refuses to send, and receives nothing more', async (t) => {
  const { clock, network, client, server } = pair({ seed: 23, delayMs: [1, 1] });
  client.endpoint.send(server.address, new Uint8Array(100_000));
  client.endpoint.send('10.9.9.9:1', utf8('x'));
  clock.advance(5);
  await client.endpoint.close();
  await server.endpoint.close();
  t.false(client.endpoint.send(server.address, utf8('x')));
  t.false(server.endpoint.reply({ boot: '', keyClass: 'client', address: '' }, utf8('x')));
  client.endpoint.suspect(server.address);
  const passed = record(network);
  clock.advance(60_000);
  t.is(passed.length, 0);
  t.is(clock.timers, 0);
});

test('Endpoint: the header is as documented', (t) => {
  const { network, client, server, say } = pair({ seed: 24 });
  const passed = record(network);
  say(client, 'a');
  const { datagram } = passed[2]!;
  t.deepEqual([...datagram.subarray(0, 4)], [0xb7, 0x4c, 1, 2]);
  t.is(Buffer.from(datagram.subarray(4, 20)).toString('hex'), client.endpoint.boot);
  t.is(Buffer.from(datagram.subarray(28, 32)).toString('hex'), server.endpoint.boot.slice(0, 8));
  t.true(datagram.length > HEADER_BYTES);
  t.is(CLUSTER_ID.length, 16);
});

test('Endpoint.close: still sends a small message that was queued in the same turn', (t) => {
  const { clock, client, server, say } = pair({ seed: 25 });
  say(client, 'a');
  client.endpoint.send(server.address, utf8('bye'));
  client.endpoint.send(server.address, new Uint8Array(50_000));
  void client.endpoint.close();
  clock.advance(50);
  t.deepEqual(server.texts(), ['a', 'bye']);
  t.is(client.endpoint.counters.dropped.closed, 1);
});
