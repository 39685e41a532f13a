// Counts the heap bytes that one operation allocates in its client, the leader and a follower. The cluster is simulated,
// so batches have the same sizes in every run. allocations.ts starts this process with the V8 flags that it needs.
// Argument: a commit, or nothing for this checkout. Output: `Allocations` as JSON.

import { getHeapStatistics } from 'node:v8';
import { CLIENT_BOOTS_MAX } from '#core/base/limits.ts';
import { Prng } from '#core/base/prng.ts';
import type { Client } from '#core/client/client.ts';
import { loadRelease } from '#sim/cli/releases.ts';
import { inMacrotask, settle } from '#sim/cli/run-seed.ts';
import { CURRENT_LIBRARY } from '#sim/world/client-library.ts';
import { SimulatedCluster } from '#sim/world/cluster.ts';
import { Events, Life } from '#sim/world/events.ts';
import type { Allocations } from './allocations.ts';

const CLIENTS = 64;
const WARM_UP_OPERATIONS = 4 * CLIENTS;
const OPERATIONS = 10 * CLIENTS;
/** A server needs this long for a datagram, so that requests form batches as they do under real load. */
const DATAGRAM_MS = 0.05;
const RECORD = new Uint8Array(100);

type Operation = (client: Client, index: number) => Promise<unknown>;

const WORKLOADS: Record<string, Operation> = {
  'lock cycle': async (client, index) => (await client.lock(`bench-${index}`)).release(),
  'append 100 B': (client) => client.append('bench', RECORD),
  'linearizable read': (client) => client.kv.get('bench'),
};

const [commit] = process.argv.slice(2);
const release = commit === undefined ? null : await loadRelease({ version: commit, commit });
const events = new Events(settle);
const cluster = new SimulatedCluster({
  events,
  prng: new Prng(1),
  size: 3,
  latencyMs: [0.1, 0.1],
  syncMs: [1, 1],
  bootsMax: CLIENT_BOOTS_MAX,
  onFailure: (_, error) => {
    throw error;
  },
});
const clientLife = new Life('client');
const step = () => events.step(Number.POSITIVE_INFINITY);
const heapBytes = (): number => getHeapStatistics().used_heap_size;

function complete(work: Promise<unknown>): void {
  let isDone = false;
  void work.then(() => (isDone = true));
  while (!isDone) step();
}

function connectClients(): Client[] {
  for (const server of cluster.servers) server.release = release;
  cluster.start();
  while (cluster.leader === null) step();
  const library = release?.library ?? CURRENT_LIBRARY;
  const connect = () => new library.Client(cluster.ports(clientLife, { library }));
  const clients = Array.from({ length: CLIENTS }, connect);
  complete(Promise.all(clients.map(({ kv }) => kv.put('bench', 'x'.repeat(100)))));
  complete((clients[0] as Client).logs.create('bench'));
  for (const { life } of cluster.servers) (life as Life).datagramMs = DATAGRAM_MS;
  return clients;
}

function measure(clients: readonly Client[], operation: Operation): Allocations[string] {
  let count = -WARM_UP_OPERATIONS;
  const loops = clients.map(async (client, index) => {
    for (; count < OPERATIONS; count++) await operation(client, index);
  });
  while (count < 0) step();
  globalThis.gc?.();
  const readingBytes = Math.min(...Array.from({ length: 100 }, () => -heapBytes() + heapBytes()));
  const totals = new Map<Life | null, number>();
  while (count < OPERATIONS) {
    const before = heapBytes();
    step();
    const bytes = heapBytes() - before - readingBytes;
    if (bytes < 0) throw new Error('Cannot count allocations: a garbage collection ran meanwhile');
    totals.set(events.latest, (totals.get(events.latest) ?? 0) + bytes);
  }
  complete(Promise.all(loops));
  const perOperation = (life: Life | null = null) => Math.round((totals.get(life) ?? 0) / OPERATIONS);
  return {
    client: perOperation(clientLife),
    leader: perOperation(cluster.leader?.life),
    follower: perOperation(cluster.servers.find((server) => server !== cluster.leader)?.life),
  };
}

await inMacrotask(() => {
  const clients = connectClients();
  const rows = Object.entries(WORKLOADS).map(([name, operation]) => [name, measure(clients, operation)]);
  process.stdout.write(`${JSON.stringify(Object.fromEntries(rows))}\n`);
});
