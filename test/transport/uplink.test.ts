// A server that sends bulk data through one slow port: the delay that it causes there, and the rate that it reaches.

import test from 'ava';
import { SmoothedTime } from '#core/base/smoothing.ts';
import { QUEUE_DELAY_MS } from '#core/base/timeouts.ts';
import { Uplink } from '#core/transport/uplink.ts';
import { type Party, pair, SERVER_ADDRESS } from '../support/endpoints.ts';
import { ManualClock } from '../support/manual-clock.ts';

const PACKET_BYTES = 1_500;
const PAGE_BYTES = 40_000;

function port(options: { megabits: number; queuePackets?: number; hasIpFragments?: boolean }) {
  const { megabits, queuePackets = 1_000, hasIpFragments = true } = options;
  const more = hasIpFragments ? { isLocal: () => true } : {};
  const scene = pair({ seed: 1, delayMs: [0.2, 0.2], server: more, client: more });
  const { clock, network, server } = scene;
  const bytesPerMs = 125 * megabits;
  const link = { delayMs: 0, loss: 0, bytesPerMs, queueMs: (queuePackets * PACKET_BYTES) / bytesPerMs };
  server.endpoint.onMessage((from) => {
    const next = (): void => void server.endpoint.reply(from, new Uint8Array(PAGE_BYTES), next);
    next();
  });
  /** From now on, the server sends this client one page after the other. */
  const read = ({ address, endpoint }: Party, path = link): void => {
    network.links.set(`${SERVER_ADDRESS}>${address}`, path);
    endpoint.send(SERVER_ADDRESS, Uint8Array.of(1));
  };
  /** Returns the share of the port's rate that a client receives, and the longest delay of a datagram. */
  const measure = (forMs: number, readers: readonly Party[]) => {
    const receivedBytes = () =>
      readers.reduce((sum, { endpoint }) => sum + endpoint.counters.bytesReceived, 0);
    const before = receivedBytes();
    let delayMs = 0;
    network.onSent = (_datagram, _route, arrivesAt) => {
      delayMs = Math.max(delayMs, (arrivesAt ?? 0) - clock.now());
    };
    clock.advance(forMs);
    return { share: (receivedBytes() - before) / (forMs * bytesPerMs), delayMs };
  };
  return { ...scene, link, read, measure };
}

for (const count of [1, 4, 32]) {
  test(`Uplink: ${count} readers fill a slow port, but not its queue, and each gets its share`, (t) => {
    const { addClients, read, measure } = port({ megabits: 10 });
    const readers = addClients(count);
    for (const reader of readers) read(reader);
    const { share, delayMs } = measure(1_500, readers);
    t.true(share > 0.9, `${share} of the rate`);
    t.true(delayMs < 4 * QUEUE_DELAY_MS, `${delayMs} ms`);
    t.true(readers.every(({ received }) => received.length > 0));
  });
}

test('Uplink: readers that arrive one after the other do not mistake the queue for distance', (t) => {
  const { addClients, read, measure } = port({ megabits: 5 });
  for (const reader of addClients(12)) {
    read(reader);
    t.true(measure(200, []).delayMs < 5 * QUEUE_DELAY_MS);
  }
});

test('Uplink: a dead reader and one behind a slower link do not hold up another', (t) => {
  const { addClients, network, link, read, measure } = port({ megabits: 10 });
  const [dead, slow, fast] = addClients(3) as [Party, Party, Party];
  read(dead);
  read(slow, { ...link, bytesPerMs: 60 });
  measure(100, []);
  network.block([dead.address], [SERVER_ADDRESS]);
  read(fast);
  t.true(measure(1_000, [fast]).share > 0.7);
});

test('Uplink: the rate recovers when the path itself has become longer', (t) => {
  const { client, link, read, measure } = port({ megabits: 2 });
  read(client);
  measure(500, []);
  link.delayMs = 100;
  measure(3_000, []);
  t.true(measure(2_000, [client]).share > 0.5);
});

test('BulkPath: through a shallow queue, large datagrams reach 80 % of the rate of small ones', (t) => {
  const [large, small] = [true, false].map((hasIpFragments) => {
    const { client, read, measure } = port({ megabits: 300, queuePackets: 36, hasIpFragments });
    read(client);
    measure(500, []);
    const before = client.received.length;
    measure(500, []);
    return client.received.length - before;
  }) as [number, number];
  t.true(large >= 0.8 * small, `${large} against ${small} pages`);
});

test('Uplink: a reader that declines its messages does not make the queue seem empty', (t) => {
  const { addClients, read, measure } = port({ megabits: 10 });
  const [declining, ...readers] = addClients(4) as [Party, ...Party[]];
  declining.endpoint.onFirstFragment(() => false);
  for (const reader of [declining, ...readers]) read(reader);
  const { delayMs } = measure(2_000, readers);
  t.true(delayMs < 4 * QUEUE_DELAY_MS, `${delayMs} ms`);
});

test('Uplink: far more readers than the window has fragments do not fill the queue', (t) => {
  const { addClients, read, measure } = port({ megabits: 10 });
  for (const reader of addClients(150)) read(reader);
  const { delayMs } = measure(500, []);
  t.true(delayMs < 4 * QUEUE_DELAY_MS, `${delayMs} ms`);
});

test('Uplink: the late arrival of an overtaken fragment does not make the queue seem empty', (t) => {
  const uplink = new Uplink(new ManualClock(), () => {});
  while (uplink.queuedCount < 30) uplink.sent(0);
  // A follower acknowledges fragment 10, while the others wait for 300 ms at the clients' link.
  uplink.acknowledged(10);
  uplink.acknowledged(1, { baseline: new SmoothedTime(), roundTripMs: 300, ahead: 0 });
  uplink.acknowledgedCopy(2, 29, 100);
  t.is(uplink.queuedCount, 20);
  uplink.acknowledgedCopy(3, 30, 300);
  t.is(uplink.queuedCount, 0);
});
