// A hostile sender that has a key: it sends authentic datagrams full of malformed, false and random frames.

import test from 'ava';
import { concatBytes, unhex, utf8 } from '#core/base/bytes.ts';
import { MESSAGE_BYTES_MAX, REASSEMBLY_BYTES_PER_SENDER } from '#core/base/limits.ts';
import { Prng } from '#core/base/prng.ts';
import { nodeCrypto } from '#core/node/crypto.ts';
import { encodeHello } from '#core/wire/hello.ts';
import { clientKeyRing } from '#core/wire/keys.ts';
import { mutated } from '../support/arbitrary.ts';
import { CLUSTER_ID, CLUSTER_KEY, pair, party } from '../support/endpoints.ts';
import { encodeAckFrame, encodeFragmentFrame, encodeMessageFrame } from '../support/frames.ts';
import { Sender } from '../support/hostile.ts';
import { same } from '../support/same.ts';
import { scale } from '../support/scale.ts';

const EVIL_ADDRESS = '10.6.6.6:6';

/** Returns a function that seals any plaintext for the server, as a client that has the client key. */
function sealer(serverBoot: string, prng: Prng): (plaintext: Uint8Array) => Uint8Array {
  const classKey = clientKeyRing(nodeCrypto, CLUSTER_KEY).classKeys.get('client')![0]!;
  const cluster = { clusterId: CLUSTER_ID, serverBoot: unhex(serverBoot)! };
  const sender = new Sender({ ...cluster, keyClass: 'client', classKey, helloAead: null }, prng);
  return (plaintext) => sender.seal(plaintext);
}

test('Endpoint: authentic datagrams of random, false and mutated frames are refused and do no harm', (t) => {
  const { clock, network, entropy, client, server, say } = pair({ seed: 1 });
  const sealed = sealer(server.endpoint.boot, entropy);
  const prng = new Prng(2);
  // The server responds to every message, so that the hostile acknowledgements have transfers to refer to.
  server.endpoint.onMessage((from, message) => {
    server.received.push({ from, message });
    if (message.length < 100) server.endpoint.reply(from, new Uint8Array(20_000));
  });
  const number = () =>
    prng.pick([0, 1, 2, 3, 4, 7, 700, 1_000, 9_000, MESSAGE_BYTES_MAX, 2 ** 32, 2 ** 53 - 1]);
  const frame = () => {
    switch (prng.between(0, 4)) {
      case 0:
        return encodeMessageFrame(prng.bytes(prng.between(1, 300)));
      case 1:
        return encodeAckFrame({ id: number(), base: number(), bitmap: prng.bytes(prng.between(0, 33)) });
      case 2:
        return encodeFragmentFrame({
          id: number(),
          index: number(),
          count: number(),
          size: number(),
          part: prng.bytes(prng.pick([0, 1, 300, 500])),
        });
      default:
        return prng.bytes(prng.between(1, 100));
    }
  };
  for (let round = 0; round < scale(50_000); round++) {
    const plaintext = concatBytes([frame(), frame()]);
    const datagram = sealed(prng.chance(0.5) ? mutated(prng, plaintext) : plaintext);
    network.send(datagram, EVIL_ADDRESS, server.address);
    if (round % 10 === 0) clock.advance(1);
  }
  const { refused } = server.endpoint.counters;
  t.true((refused.frame ?? 0) > 0);
  t.true((refused.fragment ?? 0) > 0);
  clock.advance(100);
  server.received.length = 0;
  say(client, 'good', 100);
  t.deepEqual(server.texts(), ['good']);
});

test('Endpoint: a sender that never finishes its messages hits its own limit, and other senders are not affected', (t) => {
  const { clock, network, entropy, client, server } = pair({ seed: 3, delayMs: [1, 1] });
  const sealed = sealer(server.endpoint.boot, entropy);
  const count = 1_024;
  const part = new Uint8Array(Math.ceil(MESSAGE_BYTES_MAX / count));
  const begun = 1_000;
  for (let id = 1; id <= begun; id++) {
    const frame = encodeFragmentFrame({ id, index: 0, count, size: MESSAGE_BYTES_MAX, part });
    network.send(sealed(frame), EVIL_ADDRESS, server.address);
  }
  clock.advance(100);
  const kept = Math.floor(REASSEMBLY_BYTES_PER_SENDER / MESSAGE_BYTES_MAX);
  t.is(server.endpoint.counters.dropped['reassembly-full'], begun - kept);
  const large = new Prng(4).bytes(500_000);
  client.endpoint.send(server.address, large);
  clock.advance(5_000);
  same(t, server.received.at(-1)?.message, large);
  clock.advance(20_000);
  t.is(server.endpoint.counters.dropped['reassembly-idle'], kept);
});

for (const greedy of ['client', 'observer'] as const) {
  test(`Endpoint: a greedy ${greedy} that acknowledges nothing does not block traffic between servers`, (t) => {
    const { clock, network, entropy, client, server } = pair({ seed: 3 });
    const common = { network, clock, entropy };
    const peer = party({ ...common, address: '10.0.0.2:7700', role: 'server' });
    const keys = clientKeyRing(nodeCrypto, CLUSTER_KEY, greedy);
    server.endpoint.onMessage((from) => {
      for (const size of [MESSAGE_BYTES_MAX, 30_000, 2_000])
        while (server.endpoint.reply(from, new Uint8Array(size)));
    });
    // The greedy senders receive the hello reply with the server's boot id, but no larger datagram.
    network.filter = ({ to, datagram }) => !to.startsWith('10.6.6.6') || datagram.length < 500;
    for (let host = 1; host <= 8; host++) {
      const address = `10.6.6.6:${host}`;
      const { endpoint } = party({ ...common, address, role: 'client', more: { keys } });
      endpoint.send(server.address, utf8('!'));
      clock.advance(1);
    }
    const large = new Uint8Array(7_000);
    server.endpoint.send(peer.address, large);
    clock.advance(100);
    t.is(peer.received[0]?.message.length, large.length);
    if (greedy === 'client') return;
    server.endpoint.onMessage((from, message) => server.endpoint.reply(from, message));
    client.endpoint.send(server.address, large);
    clock.advance(100);
    t.is(client.received[0]?.message.length, large.length);
  });
}

test('Endpoint: ignores a hello that is shorter than its reply would be', (t) => {
  const { clock, network, server } = pair({ seed: 5, insecure: true });
  const body = { challenge: new Uint8Array(1), clusterId: new Uint8Array(1) };
  const fields = {
    keyClass: 'insecure',
    aead: null,
    boot: new Uint8Array(16),
    nonce: new Uint8Array(12),
  } as const;
  network.send(encodeHello({ kind: 'hello-request', ...fields, body }), EVIL_ADDRESS, server.address);
  clock.advance(10);
  t.is(server.endpoint.counters.refused.seal, 1);
  t.is(server.endpoint.counters.datagramsSent, 0);
});

test('Endpoint: a sender that reflects a server’s own hello cannot impersonate the other server', (t) => {
  const { clock, network, entropy, server } = pair({ seed: 4 });
  const peer = party({ network, clock, entropy, address: '10.0.0.2:7700', role: 'server' });
  // While the peer is briefly busy, a sender without a key reflects the server's hello.
  let isBusy = true;
  network.filter = ({ datagram, from, to }) => {
    if (!isBusy || from !== server.address || to !== peer.address) return true;
    network.send(datagram, peer.address, server.address);
    return false;
  };
  server.endpoint.send(peer.address, utf8('append'));
  clock.advance(10);
  isBusy = false;
  clock.advance(200);
  t.deepEqual(peer.texts(), ['append']);
});
