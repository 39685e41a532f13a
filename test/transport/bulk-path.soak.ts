// IP fragments may only ever be a gain: compares the transport with that of the previous release on bad paths.

import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import test from 'ava';
import { RESEND_MIN_MS } from '#core/base/limits.ts';
import type { createEndpoint } from '#core/transport/endpoint.ts';
import { ethernet, type Path } from '../support/ip-fragments.ts';
import { previousReleaseFolder } from '../support/releases.ts';

const { createEndpoint: create } = (await import(
  pathToFileURL(join(previousReleaseFolder(), 'core/transport/endpoint.ts')).href
)) as { createEndpoint: typeof createEndpoint };
const PREVIOUS = { create, isLocal: () => true };
const UNFRAGMENTED = { create, isLocal: () => false };
const SEEDS = [1, 2, 3];
const RECORDS = 24;
/** Allows for the few probes. */
const TOLERANCE = 1.02;

const PATHS: Record<string, Partial<Path>> = {
  'a healthy path': {},
  'a path that drops IP fragments': { dropsFragments: true },
  'a path with 0.1 % loss': { loss: 0.001 },
  'a path with 1 % loss': { loss: 0.01 },
  'a path with 10 % loss': { loss: 0.1 },
  'a path with an MTU of 1,400': { packetBytesMax: 1_400 },
  'a path with an MTU of 1,000': { packetBytesMax: 1_000 },
};

function totalMs(options: Omit<Parameters<typeof ethernet>[0], 'seed'>): number {
  return SEEDS.reduce((sum, seed) => sum + ethernet({ ...options, seed }).send(RECORDS).ms, 0);
}

for (const [title, path] of Object.entries(PATHS)) {
  test(`on ${title}, large records are no slower than without IP fragments`, (t) => {
    const earlierMs = totalMs({ ...path, client: UNFRAGMENTED, server: UNFRAGMENTED });
    const currentMs = totalMs(path);
    t.log(`${currentMs} ms against ${earlierMs} ms`);
    t.true(currentMs <= TOLERANCE * earlierMs, `${currentMs} ms against ${earlierMs} ms`);
  });
}

test('an endpoint of the previous release receives large datagrams, and sends as fast as to its own release', (t) => {
  const { send, server } = ethernet({ seed: 1, server: PREVIOUS });
  send(10);
  t.true(send(20).datagrams <= 20 * 4);
  t.is(server.received.filter(({ message }) => !message.includes(0)).length, 30);
  const earlierMs = totalMs({ client: PREVIOUS, server: PREVIOUS });
  t.true(totalMs({ server: PREVIOUS }) <= TOLERANCE * earlierMs);
  t.true(totalMs({ client: PREVIOUS }) <= TOLERANCE * earlierMs);
});

/** After these records, a sender uses its largest datagrams. */
const HEALTHY_RECORDS = 100;

const CHANGES: Record<string, Partial<Path> & { bytesPerMs?: number }> = {
  'begins to drop IP fragments': { dropsFragments: true },
  'begins to lose 1 %': { loss: 0.01 },
  'drops to 10 Mbit/s': { bytesPerMs: 1_250 },
};

for (const [title, { bytesPerMs = 125_000, ...path }] of Object.entries(CHANGES)) {
  test(`on a link that ${title} under the largest datagrams, records take about as long as with the previous release`, (t) => {
    const changedMs = (client: typeof PREVIOUS | Omit<typeof PREVIOUS, 'create'>, seed: number): number => {
      const scene = ethernet({ seed, client, server: PREVIOUS });
      scene.send(HEALTHY_RECORDS);
      Object.assign(scene.path, path);
      for (const link of scene.network.links.values()) Object.assign(link, { bytesPerMs });
      const { ms } = scene.send(RECORDS);
      t.is(scene.server.received.length, HEALTHY_RECORDS + RECORDS);
      return ms;
    };
    const [earlierMs, currentMs] = [PREVIOUS, { isLocal: () => true }].map((client) =>
      SEEDS.reduce((sum, seed) => sum + changedMs(client, seed), 0),
    ) as [number, number];
    // By chance, one run may need a timeout more than the other.
    t.true(currentMs <= TOLERANCE * earlierMs + RESEND_MIN_MS, `${currentMs} ms against ${earlierMs} ms`);
  });
}
