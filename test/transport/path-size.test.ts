// Paths that silently drop large datagrams, as tunnels do when ICMP is filtered.

import test from 'ava';
import {
  DATAGRAM_BYTES_MAX,
  MTU_PROBE_TIMEOUT_MS,
  MTU_REPROBE_INTERVAL_MS,
  PATH_BYTES_PROBED,
} from '#core/base/limits.ts';
import { pair } from '../support/endpoints.ts';

const LARGEST = PATH_BYTES_PROBED[0] as number;

/** A client and a server on a path with a size limit. Records what the path drops. */
function narrow(options: { seed: number; carriesBytes: number; packetBytesMax?: number }) {
  const { seed, packetBytesMax = null } = options;
  const { client, server, ...rest } = pair({ seed, delayMs: [1, 1], client: { packetBytesMax } });
  const path = { carriesBytes: options.carriesBytes, lost: 0, largest: 0 };
  rest.network.filter = ({ datagram }) => {
    if (datagram.length > path.carriesBytes) path.lost++;
    else path.largest = Math.max(path.largest, datagram.length);
    return datagram.length <= path.carriesBytes;
  };
  const way = () => client.endpoint.pathInfo(server.address);
  /** Sends a message, and waits for its arrival. */
  const send = (size: number): void => {
    const { length } = server.received;
    client.endpoint.send(server.address, new Uint8Array(size).fill(1));
    rest.clock.advanceUntil(() => server.received.length > length, 20_000);
  };
  return { ...rest, client, server, path, way, send };
}

test('Endpoint.send: messages of every size cross a path that drops packets above 1,280 bytes', (t) => {
  const { clock, path, way, send, client, server } = narrow({ seed: 1, carriesBytes: DATAGRAM_BYTES_MAX });
  const sizes = [1, 1_000, 1_180, 1_181, 1_184, 1_232, 1_300, 1_400, 1_500, 5_000, 100_000];
  for (const size of sizes) {
    const before = path.lost;
    send(size);
    clock.advance(MTU_PROBE_TIMEOUT_MS);
    t.true(path.lost - before <= 1, 'only a probe is lost, and nothing with it');
  }
  t.deepEqual(
    server.received.map(({ message }) => message.length),
    sizes,
  );
  t.is(client.endpoint.counters.fragmentsResent, 0);
  t.is(way()?.datagramBytes, DATAGRAM_BYTES_MAX);
  t.is(way()?.lostBytes, Math.min(...PATH_BYTES_PROBED));
  const { lost } = path;
  for (let round = 0; round < 10; round++) send(5_000);
  t.is(path.lost, lost, 'the failed size is not retried');
  clock.advance(MTU_REPROBE_INTERVAL_MS);
  path.carriesBytes = LARGEST;
  send(5_000);
  clock.advance(MTU_PROBE_TIMEOUT_MS);
  send(5_000);
  t.is(path.largest, LARGEST);
  t.is(way()?.lostBytes, 0);
});

test('Endpoint.send: uses the full MTU of a larger path, and leaves no timer behind', (t) => {
  const { clock, path, way, send, client } = narrow({ seed: 2, carriesBytes: 65_535 });
  send(100);
  t.is(path.largest, 150, 'small messages need no probe');
  send(5_000);
  clock.advance(100);
  t.is(way()?.datagramBytes, LARGEST);
  send(100_000);
  t.is(path.largest, LARGEST);
  t.is(client.endpoint.counters.fragmentsResent, 0);
  clock.advance(15_000);
  t.is(clock.timers, 0);
});

test('Endpoint.send: a path that shrinks gets small datagrams again, and in-flight messages arrive', (t) => {
  const { clock, path, way, send, client } = narrow({ seed: 3, carriesBytes: LARGEST });
  send(5_000);
  clock.advance(100);
  t.is(way()?.datagramBytes, LARGEST);
  path.carriesBytes = DATAGRAM_BYTES_MAX;
  send(100_000);
  clock.advance(100);
  t.is(way()?.datagramBytes, DATAGRAM_BYTES_MAX);
  const { fragmentsResent } = client.endpoint.counters;
  send(100_000);
  t.is(client.endpoint.counters.fragmentsResent, fragmentsResent);
});

test("Endpoint.send: finds the datagram size of a WireGuard path, between Ethernet's and the minimum", (t) => {
  const { clock, way, send } = narrow({ seed: 4, carriesBytes: 1_380 });
  for (let round = 0; round < 10; round++) {
    send(5_000);
    clock.advance(MTU_PROBE_TIMEOUT_MS);
  }
  t.is(way()?.datagramBytes, 1_372);
  t.is(way()?.lostBytes, LARGEST);
});

test('Endpoint.send: never tries a size that a network interface of this machine would fragment', (t) => {
  const { clock, path, way, send } = narrow({ seed: 5, carriesBytes: 65_535, packetBytesMax: 1_420 });
  send(5_000);
  clock.advance(100);
  t.is(way()?.datagramBytes, 1_372);
  send(5_000);
  t.is(path.largest, 1_372);
});
