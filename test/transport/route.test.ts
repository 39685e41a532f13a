// What a server sends to an address that may be forged. Without keys, a datagram can claim any sender.

import test from 'ava';
import { unhex } from '#core/base/bytes.ts';
import { DATAGRAM_BYTES_MAX } from '#core/base/limits.ts';
import { encodeHeader, HINT_BYTES, nonceOf } from '#core/wire/frame.ts';
import { encodePathFrame } from '#core/wire/path-frames.ts';
import { seal } from '#core/wire/seal.ts';
import { pair, party, record, SERVER_ADDRESS } from '../support/endpoints.ts';
import { encodeAckFrame, encodeMessageFrame } from '../support/frames.ts';

const VICTIM = '10.0.0.66:53';
/** A path check, which may follow a large datagram, is no larger than the smallest request. */
const CHECK_BYTES = 42;

/** An insecure server that responds to each message with 52 kB, and handcrafted datagrams for it. */
function verboseServer(seed: number) {
  const all = pair({ seed, insecure: true, delayMs: [1, 1] });
  const { server, clock, network } = all;
  server.endpoint.onMessage((from) => server.endpoint.reply(from, new Uint8Array(52_000)));
  const hint = (unhex(server.endpoint.boot) as Uint8Array).subarray(0, HINT_BYTES);
  let counter = 1_000;
  const say = (boot: Uint8Array, plaintext: Uint8Array): void => {
    const header = encodeHeader({ kind: 'data', keyClass: 'insecure', boot, counter: ++counter, hint });
    const datagram = seal({ aead: null, header, nonce: nonceOf(header), plaintext });
    network.send(datagram, VICTIM, SERVER_ADDRESS);
    clock.advance(60_000);
  };
  const toVictim = record(network);
  const sizes = () => toVictim.filter(({ to }) => to === VICTIM).map(({ datagram }) => datagram.length);
  return { ...all, say, sizes, sent: () => sizes().filter((size) => size > CHECK_BYTES) };
}

test('Endpoint.reply: insecure: an address that acknowledges nothing gets one datagram for each of its own', (t) => {
  const { say, sent } = verboseServer(1);
  const boot = new Uint8Array(16).fill(1);
  say(boot, encodeMessageFrame(Uint8Array.of(1)));
  t.is(sent().length, 1);
  // An attacker can easily guess message ids that count up from 0.
  for (let id = 0; id < 100; id++) say(boot, encodeAckFrame({ id, base: 45, bitmap: new Uint8Array(0) }));
  say(boot, encodeMessageFrame(Uint8Array.of(1)));
  t.true(sent().length <= 102);
  t.true(sent().every((size) => size <= DATAGRAM_BYTES_MAX));
});

test('Endpoint.reply: insecure: a forged path report triggers only one large datagram and one check', (t) => {
  const { say, sent, sizes } = verboseServer(4);
  const boot = new Uint8Array(16).fill(1);
  say(boot, encodeMessageFrame(Uint8Array.of(1)));
  const report = encodePathFrame({ type: 'report', sentBytes: DATAGRAM_BYTES_MAX, receivedBytes: 0 });
  for (let count = 0; count < 4; count++) say(boot, report);
  t.is(sent().length, 5);
  t.true(sizes().length <= 10);
});

test('Endpoint.reply: insecure: a client gets its complete response, but a spoofed new address does not', (t) => {
  const { clock, client, say, sent } = verboseServer(2);
  const boot = unhex(client.endpoint.boot) as Uint8Array;
  client.endpoint.send(SERVER_ADDRESS, Uint8Array.of(1));
  clock.advance(100);
  t.is(client.received[0]?.message.length, 52_000);
  say(boot, encodeMessageFrame(Uint8Array.of(1)));
  t.is(sent().length, 1);
});

for (const insecure of [true, false]) {
  test(`Endpoint.send: ${insecure ? 'insecure' : 'keyed'}: a large message reaches a server that alternates between two source addresses`, (t) => {
    const { clock, network, entropy, server } = pair({ seed: 3, insecure, delayMs: [1, 1] });
    const socket = network.bind('10.0.0.2:7700');
    let isOwnMessage = false;
    // As behind NAT: acknowledgements come from the address that was contacted, the server's own messages from another.
    const send = socket.send.bind(socket);
    socket.send = (datagram, to) =>
      isOwnMessage ? network.send(datagram, '10.0.0.3:40000', to) : send(datagram, to);
    const common = { network, clock, entropy, insecure, role: 'server' } as const;
    const other = party({ ...common, address: '10.0.0.4:7700', more: { socket } });
    other.endpoint.send(SERVER_ADDRESS, Uint8Array.of(1));
    clock.advance(100);
    server.endpoint.send(socket.address, new Uint8Array(500_000));
    for (let round = 0; round < 200 && other.received.length === 0; round++) {
      isOwnMessage = true;
      other.endpoint.send(SERVER_ADDRESS, Uint8Array.of(1));
      other.endpoint.flush();
      isOwnMessage = false;
      clock.advance(5);
    }
    t.is(other.received[0]?.message.length, 500_000);
  });
}
