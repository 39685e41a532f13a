// A busy process on a fast link does not shrink the windows, but a link that has become slow does.

import test from 'ava';
import { QUEUE_DELAY_MS } from '#core/base/limits.ts';
import { ethernet } from '../support/ip-fragments.ts';

test('Endpoint.send: a receiver that often responds late on a fast link keeps getting large datagrams', (t) => {
  const { send, network } = ethernet({ seed: 2 });
  send(20);
  let datagrams = 0;
  for (let count = 0; count < 40; count++) {
    const oneWayMs = count % 5 === 4 ? 0.1 : 25;
    network.latencyMs = [oneWayMs, oneWayMs];
    datagrams += send(1).datagrams;
  }
  t.true(datagrams <= 40 * 4, String(datagrams));
});

test('Endpoint.send: a fast link that becomes slow gets a short queue and ordinary datagrams again', (t) => {
  const { send, network, clock } = ethernet({ seed: 3 });
  send(20);
  for (const link of network.links.values()) Object.assign(link, { bytesPerMs: 1_250 });
  const settledAt = clock.now() + 2_000;
  const settled = { delayMs: 0, datagramBytes: 0 };
  network.onSent = ({ length }, _route, arrivesAt) => {
    if (clock.now() < settledAt) return;
    settled.delayMs = Math.max(settled.delayMs, (arrivesAt ?? 0) - clock.now());
    settled.datagramBytes = Math.max(settled.datagramBytes, length);
  };
  send(44);
  t.true(settled.datagramBytes > 1_000 && settled.datagramBytes < 1_500, String(settled.datagramBytes));
  t.true(settled.delayMs < 3 * QUEUE_DELAY_MS, String(settled.delayMs));
});
