// Paths that silently drop datagrams of the default size, such as a tunnel inside a tunnel.

import test from 'ava';
import { DATAGRAM_BYTES_MAX, MESSAGE_BYTES_MAX } from '#core/base/limits.ts';
import { CHECK_EVERY_MS, SEARCH_EVERY_MS } from '#core/base/timeouts.ts';
import { BASE_DATAGRAM_BYTES } from '#core/transport/black-hole.ts';
import type { Remote } from '#core/transport/interface.ts';
import { pair } from '../support/endpoints.ts';

const RETRY_MS = 250;

function start(options: Parameters<typeof pair>[0]) {
  const { client, server, clock, network } = pair({ delayMs: [1, 2], ...options });
  const path = {
    upBytes: Number.POSITIVE_INFINITY,
    downBytes: Number.POSITIVE_INFINITY,
    sizes: [] as number[],
  };
  network.filter = ({ datagram, to }) => {
    path.sizes.push(datagram.length);
    return datagram.length <= (to === server.address ? path.upBytes : path.downBytes);
  };
  server.endpoint.onMessage((from: Remote, message) => void server.endpoint.reply(from, message.slice()));
  let serial = 0;
  /** Retries like a client until the server has echoed the message. Returns the number of attempts. */
  const echo = (sizeBytes: number, retryMs = RETRY_MS): number => {
    const fill = ++serial & 0xff;
    const isBack = () =>
      client.received.some(({ message }) => message.length === sizeBytes && message.at(-1) === fill);
    client.received.length = 0;
    let attempts = 0;
    while (!isBack() && ++attempts < 100) {
      client.endpoint.send(server.address, new Uint8Array(sizeBytes).fill(fill));
      const until = clock.now() + retryMs;
      while (!isBack() && clock.now() < until) clock.advance(5);
    }
    return attempts;
  };
  const narrow = (bytes: number): void => {
    path.upBytes = bytes;
    path.downBytes = bytes;
  };
  return {
    client,
    server,
    clock,
    network,
    path,
    echo,
    narrow,
    way: () => client.endpoint.pathInfo(server.address),
  };
}

for (const insecure of [false, true]) {
  test(`576-byte packets carry messages of every size in both directions (insecure: ${insecure})`, (t) => {
    const { echo, narrow, way, client, server, clock } = start({ seed: 1, insecure });
    narrow(BASE_DATAGRAM_BYTES);
    t.true(echo(1_160) <= 3, 'each direction costs one retry');
    // Every size at which a message first needs two fragments, and samples of the rest.
    for (let size = 470; size < 1_300; size += size < 530 ? 1 : 37) t.is(echo(size), 1, `${size} bytes`);
    t.is(echo(insecure ? 50_000 : MESSAGE_BYTES_MAX, 5_000), 1);
    t.like(way(), { datagramBytes: BASE_DATAGRAM_BYTES, lostBytes: 768 });
    t.deepEqual(
      [client.endpoint.counters.refused.fragment ?? 0, server.endpoint.counters.refused.fragment ?? 0],
      [0, 0],
    );
    clock.advance(30_000);
    t.is(clock.timers, 0);
  });
}

test('a path MTU that shrinks while in use is detected, and the datagram size recovers when it grows', (t) => {
  const { echo, narrow, way, clock } = start({ seed: 2 });
  echo(5_000);
  for (const [carries, found] of [
    [1_212, 1_152],
    [1_000, 768],
    [548, 528],
  ] as const) {
    narrow(carries);
    t.true(echo(20_000, 5_000) === 1 && echo(1_180) <= 4);
    clock.advance(200);
    t.is(way()?.datagramBytes, found);
  }
  narrow(DATAGRAM_BYTES_MAX);
  clock.advance(SEARCH_EVERY_MS);
  echo(1);
  clock.advance(100);
  t.true((way()?.datagramBytes ?? 0) >= DATAGRAM_BYTES_MAX);
  t.is(echo(20_000, 5_000), 1);
});

test('messages that were queued under a small path MTU arrive after the MTU has grown', (t) => {
  const { echo, narrow, client, server, clock } = start({ seed: 3 });
  narrow(BASE_DATAGRAM_BYTES);
  echo(1_000);
  clock.advance(SEARCH_EVERY_MS + 1_000);
  narrow(DATAGRAM_BYTES_MAX);
  client.received.length = 0;
  for (let size = 480; size < 680; size++) client.endpoint.send(server.address, new Uint8Array(size));
  clock.advance(2_000);
  t.is(new Set(client.received.map(({ message }) => message.length)).size, 200);
});

test('coalesced small messages cross a path with a small MTU, and each direction has its own MTU', (t) => {
  const { client, server, clock, path, way } = start({ seed: 4 });
  path.downBytes = BASE_DATAGRAM_BYTES;
  for (let round = 0; round < 2; round++) {
    client.received.length = 0;
    for (let count = 0; count < 10; count++) client.endpoint.send(server.address, new Uint8Array(100));
    clock.advance(RETRY_MS);
  }
  t.is(client.received.length, 10);
  t.is(way()?.datagramBytes, DATAGRAM_BYTES_MAX);
});

test('a path of fixed size, such as a tunnel that ends on loopback, falls back as well', (t) => {
  const fixed = { datagramBytesMax: 8_192 };
  const { echo, narrow, way } = start({ seed: 5, client: fixed, server: fixed });
  narrow(1_300);
  t.true(echo(5_000) <= 3);
  t.like(way(), { datagramBytes: DATAGRAM_BYTES_MAX, lostBytes: 8_192 });
});

test('a small path MTU is detected despite 20 % packet loss', (t) => {
  for (let seed = 1; seed <= 20; seed++) {
    const { echo, narrow } = start({ seed, loss: 0.2 });
    narrow(BASE_DATAGRAM_BYTES);
    const attempts = echo(1_160);
    t.true(attempts <= 20, `seed ${seed}: ${attempts} attempts`);
  }
});

test('a normal path costs two small datagrams per check interval and direction', (t) => {
  const { echo, path, clock } = start({ seed: 6, delayMs: [1, 1] });
  echo(400);
  path.sizes.length = 0;
  for (let count = 0; count < 100; count++) echo(400);
  t.is(path.sizes.length, 200, 'small messages need no check');
  path.sizes.length = 0;
  const startedAt = clock.now();
  for (let count = 0; count < 300; count++) echo(1_000);
  const extra = path.sizes.filter((size) => size < 100).length;
  t.is(path.sizes.length - extra, 600);
  t.true(extra <= 4 * Math.ceil((clock.now() - startedAt) / CHECK_EVERY_MS));
});

test('packet loss, reordering and an outage do not reduce the size', (t) => {
  const { echo, way, network, clock, client, server } = start({ seed: 7, loss: 0.2, delayMs: [1, 20] });
  for (let count = 0; count < 200; count++) {
    echo(1_000);
    t.is(way()?.datagramBytes, DATAGRAM_BYTES_MAX);
  }
  network.conditions = { ...network.conditions, loss: 1 };
  client.endpoint.send(server.address, new Uint8Array(50_000));
  clock.advance(20_000);
  t.is(way()?.datagramBytes, DATAGRAM_BYTES_MAX);
});
