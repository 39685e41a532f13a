// IP fragments may only ever be a gain: compares the transport with that of earlier releases on bad paths.

import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import test from 'ava';
import { RESEND_MIN_MS } from '#core/base/limits.ts';
import type { createEndpoint } from '#core/transport/endpoint.ts';
import type { ReleaseCommit } from '#sim/release-list.ts';
import { ethernet, type Path } from '../support/ip-fragments.ts';
import { releaseFolder } from '../support/releases.ts';

async function endpointOf(commit: ReleaseCommit): Promise<{ create: typeof createEndpoint }> {
  const file = join(releaseFolder(commit), 'core/transport/endpoint.ts');
  return { create: (await import(pathToFileURL(file).href)).createEndpoint };
}

const RELEASES = { '0.9.0': await endpointOf('c07638f2'), '0.10.0': await endpointOf('ba92ad20') };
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
  test(`on ${title}, large records are no slower than with 0.10.0`, (t) => {
    const earlierMs = totalMs({ ...path, client: RELEASES['0.10.0'], server: RELEASES['0.10.0'] });
    const currentMs = totalMs(path);
    t.log(`${currentMs} ms against ${earlierMs} ms`);
    t.true(currentMs <= TOLERANCE * earlierMs, `${currentMs} ms against ${earlierMs} ms`);
  });
}

for (const [name, release] of Object.entries(RELEASES)) {
  test(`an endpoint of ${name} receives large datagrams, and sends as fast as to its own release`, (t) => {
    const { send, server } = ethernet({ seed: 1, server: release });
    send(10);
    t.true(send(20).datagrams <= 20 * 4);
    t.is(server.received.filter(({ message }) => !message.includes(0)).length, 30);
    const earlierMs = totalMs({ client: release, server: release });
    t.true(totalMs({ server: release }) <= TOLERANCE * earlierMs);
    t.true(totalMs({ client: release }) <= TOLERANCE * earlierMs);
  });
}

const PREVIOUS = { ...(await endpointOf('15d88021')), isLocal: () => true };
/** After these records, a sender uses its largest datagrams. */
const HEALTHY_RECORDS = 100;

const CHANGES: Record<string, Partial<Path> & { bytesPerMs?: number }> = {
  'begins to drop IP fragments': { dropsFragments: true },
  'begins to lose 1 %': { loss: 0.01 },
  'drops to 10 Mbit/s': { bytesPerMs: 1_250 },
};

for (const [title, { bytesPerMs = 125_000, ...path }] of Object.entries(CHANGES)) {
  test(`on a link that ${title} under the largest datagrams, records take about as long as with 0.14.0`, (t) => {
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

test('a receiver of 0.14.0 that wants no IP fragments gets only probes of the size that it ignores', (t) => {
  const { send } = ethernet({ seed: 1, server: { create: PREVIOUS.create } });
  t.true(send(2 * HEALTHY_RECORDS).fragmented <= 2);
});
