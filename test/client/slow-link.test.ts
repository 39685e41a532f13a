// Reading a log over a slow, lossy link in simulated time. The server must not retransmit data that has arrived.

import test from 'ava';
import { PAGE_BYTES_MAX } from '#core/base/limits.ts';
import { Client } from '#core/client/client.ts';
import { decodeRequest, encodeResponse } from '#core/wire/client-codec.ts';
import { pair } from '../support/endpoints.ts';

const RECORD_BYTES = 1_024;
const RECORDS = 1_024;
/** 1 Mbit/s. */
const BYTES_PER_MS = 125;

/** A server with one log that responds to every read request, including duplicates. */
function reading(options: {
  seed: number;
  loss: number;
  queueMs: number;
  delayMs: readonly [number, number];
}) {
  const { seed, loss, delayMs, queueMs } = options;
  const line = { bytesPerMs: BYTES_PER_MS, queueMs };
  const { clock, entropy, client, server } = pair({ seed, loss, delayMs, line });
  const record = new Uint8Array(RECORD_BYTES);
  server.endpoint.onMessage((from, message) => {
    const decoded = decodeRequest(message);
    if (!decoded.ok || decoded.value.body.type !== 'read-log') return;
    const { request, attempt, body } = decoded.value;
    const count = Math.min(RECORDS - body.from, body.limit, PAGE_BYTES_MAX / RECORD_BYTES);
    const records = Array.from({ length: count }, () => record);
    const page = { type: 'records', from: body.from, count: RECORDS, records } as const;
    server.endpoint.reply(from, encodeResponse({ request, attempt, body: page }));
  });
  const program = new Client({ endpoint: client.endpoint, clock, entropy, servers: [server.address] });
  return { clock, program, server };
}

const PATHS = [
  { delayMs: [0, 1], queueMs: 20 },
  { delayMs: [10, 12], queueMs: 50 },
  { delayMs: [40, 60], queueMs: 200 },
] as const;

for (const path of PATHS) {
  const { delayMs, queueMs } = path;
  test(`Client.read: reading 1 MiB at 1 Mbit/s takes at most twice the ideal time, with 5 % loss, ${delayMs.join(' to ')} ms of delay and a ${queueMs} ms queue`, async (t) => {
    const { clock, program, server } = reading({ seed: 1, loss: 0.05, ...path });
    const lineMs = (RECORDS * RECORD_BYTES) / BYTES_PER_MS;
    let read = 0;
    void program.read('log', { limit: RECORDS }).then(({ records }) => {
      read = records.length;
    });
    while (read === 0 && clock.now() < 2 * lineMs) {
      clock.advance(20);
      // The clock is simulated, but the client's promises need a real turn of the event loop.
      await new Promise((resolve) => setImmediate(resolve));
    }
    t.is(read, RECORDS);
    const sent = server.endpoint.counters.bytesSent / (RECORDS * RECORD_BYTES);
    t.log(`${(clock.now() / lineMs).toFixed(2)} times the line's time, ${sent.toFixed(2)} times the bytes`);
    t.true(sent < 2, 'no page comes twice');
  });
}
