// Idle state must cost nothing. Each kind of it fills a simulated cluster, and V8's block counters measure the steps that
// the three servers take for each kind of request and for idle time. Loops inside V8's built-ins are not counted.

import { Session } from 'node:inspector';
import test from 'ava';
import * as limits from '#core/base/limits.ts';
import type { Client } from '#core/client/client.ts';
import type { Life } from '#sim/world/events.ts';
import { isSearch } from '../support/scale.ts';

const inspector = new Session();
inspector.connect();
inspector.post('Profiler.enable');
inspector.post('Profiler.startPreciseCoverage', { callCount: true, detailed: true });
// Only code that is compiled from now on counts its blocks.
const { Cluster, simulated } = await import('../support/simulated.ts');

/** The steps of the servers since the last call. */
function takeSteps(): number {
  let steps = 0;
  inspector.post('Profiler.takePreciseCoverage', (_, { result }) => {
    for (const { url, functions } of result)
      if (/\/core\/(server|raft|state-machine|base\/(deadlines|churn))/.test(url))
        for (const { ranges } of functions) for (const { count } of ranges) steps += count;
  });
  return steps;
}

const HOUR_MS = limits.TTL_MAX_MS;
const HELD = { ttlMs: HOUR_MS, autoRenew: false };
/** What the measured requests need of each table. */
const SPARE = 100;

interface Kind {
  readonly limit: number;
  readonly perClient?: number;
  /** The leader's metric that counts this state. */
  readonly metric: string;
  add(client: Client, name: string): unknown;
}

const KINDS: Record<string, Kind> = {
  watches: {
    limit: limits.LONG_POLLS_MAX,
    metric: 'parked_reads',
    add: (client, name) => void client.kv.watch(name, { since: 0 }).next(),
  },
  'log followers': {
    limit: limits.LONG_POLLS_MAX,
    metric: 'parked_reads',
    add: (client) => void client.tail('file_0', { follow: true }).next(),
  },
  'waiters for one lock': {
    limit: limits.WAITERS_PER_LOCK_MAX,
    metric: 'waiters',
    add: (client) => void client.lock('taken', HELD),
  },
  'locks with a waiter': {
    limit: limits.HOLDERS_MAX / 2,
    metric: 'waiters',
    add: (client, name) => client.lock(name, HELD).then(() => void client.lock(name, HELD)),
  },
  'held locks': {
    limit: limits.HOLDERS_MAX,
    metric: 'grants',
    add: (client, name) => client.lock(name, HELD),
  },
  'ephemeral keys': {
    limit: limits.KEYS_MAX,
    metric: 'keys',
    add: async (client, name) =>
      client.kv.put(name, 'x', { lock: await client.lock(name, HELD), bound: true }),
  },
  leases: {
    limit: limits.LEASES_MAX,
    metric: 'grants',
    add: (client, name) => client.leases.acquire(name, { ttlMs: HOUR_MS }),
  },
  sessions: {
    limit: limits.SESSIONS_MAX,
    perClient: 1,
    metric: 'sessions',
    add: (client) => client.kv.put('shared', 'x'),
  },
  'keys with a TTL': {
    limit: limits.KEYS_MAX,
    metric: 'keys',
    add: (client, name) => client.kv.put(name, 'x', { ttlMs: HOUR_MS }),
  },
  'logs with retention': {
    limit: limits.LOGS_MAX,
    metric: 'logs',
    add: async (client, name) => {
      await client.logs.create(name, { keep: { ageMs: HOUR_MS, bytes: 1_048_576 } });
      await client.append(name, 'record');
    },
  },
};

const pause = ({ clock }: Client, ms: number) => new Promise<void>((resolve) => clock.after(ms, resolve));

const WORK: Record<string, (client: Client) => Promise<unknown>> = {
  put: (client) => client.kv.put('key', 'value'),
  'put with a TTL': (client) => client.kv.put('key', 'value', { ttlMs: HOUR_MS }),
  get: (client) => client.kv.get('key'),
  listing: (client) => client.kv.page('key'),
  transaction: (client) => client.kv.add('counter', 1),
  append: (client) => client.append('log', 'record'),
  read: (client) => client.read('log'),
  'lock cycle': async (client) => (await client.lock('lock')).release({ durable: true }),
  'lease cycle': async ({ leases }) => {
    const { lease } = await leases.acquire('lease');
    await leases.renew(lease);
    await leases.release(lease);
  },
  status: (client) => client.status(),
  'idle time': (client) => pause(client, 250),
};
const REPEATS = 8;

/** The steps of each kind of work, and how much idle state the leader still had afterwards. */
function measure({ add, metric, perClient = 250 }: Kind, count: number) {
  // Almost no simulated time passes during the fill, so nothing expires before it is measured.
  const cluster = new Cluster(1, {
    latencyMs: [0.001, 0.001],
    syncMs: [0.001, 0.001],
    snapshotAfterEntries: 1e7,
  });
  const run = (work: (client: Client) => Promise<unknown>): Life =>
    cluster.run((client, life) => work(client).then(() => life), HOUR_MS);
  run(async (client) => {
    await client.logs.create('log');
    // A lock that is renewed and wanted makes the leader check for expired leases while it is idle.
    await client.lock('taken');
    void client.lock('taken');
  });
  for (let first = 0; first < count; first += perClient) {
    const names = Array.from({ length: Math.min(perClient, count - first) }, (_, at) => `idle-${first + at}`);
    // The client stops afterwards, since its retransmissions and keep-alives would be requests.
    run(async (client) => {
      await Promise.all(names.map((name) => add(client, name)));
      await pause(client, 0.1);
    }).dead = true;
  }
  cluster.advance(4_000);
  const steps: Record<string, number> = {};
  run(async (client) => {
    for (const [name, work] of Object.entries(WORK)) {
      await work(client);
      takeSteps();
      for (let repeat = 0; repeat < REPEATS; repeat++) await work(client);
      steps[name] = takeSteps();
    }
  });
  return {
    steps,
    filled: cluster.leader?.server?.status().metrics.find(({ name }) => name === metric)?.value ?? 0,
  };
}

let empty: Record<string, number> | null = null;
for (const [title, kind] of Object.entries(KINDS)) {
  const count = Math.min(isSearch ? Number.POSITIVE_INFINITY : 1_000, kind.limit - SPARE);
  test.serial(`${count} idle ${title} at most double the work of any request and of idle time`, async (t) => {
    t.timeout(1_200_000);
    empty ??= (await simulated(() => measure(kind, 0))).steps;
    const { steps, filled } = await simulated(() => measure(kind, count));
    const ratios = Object.entries(empty).map(
      ([work, base]) => [work, (steps[work] as number) / base] as const,
    );
    t.log(ratios.map(([work, ratio]) => `${work} ${ratio.toFixed(2)}`).join(', '));
    t.true(filled >= count, `the leader has only ${filled}`);
    t.deepEqual(
      ratios.filter(([, ratio]) => !(ratio <= 2)),
      [],
    );
  });
}
