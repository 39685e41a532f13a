// The rows of a run, in order. Within the comparison the most important come first, in case the time runs out.

import { setTimeout as sleep } from 'node:timers/promises';
import { TTL_MAX_MS } from '#core/base/limits.ts';
import { measureEcho, measureSyncedWrites, measureThreeWriters } from './baselines.ts';
import type { Cluster } from './cluster.ts';
import { formatNumber } from './format.ts';
import { measurePacketLoss } from './loss.ts';
import {
  measureFailover,
  measureIdle,
  measureMemory,
  measureNodeMemory,
  measureStartup,
  whileHolding,
} from './probes.ts';
import { profileWorkload } from './profile.ts';
import { median, type Sample, type Series, type SystemName } from './results.ts';
import { measureRound } from './rounds.ts';
import type { Run } from './run.ts';
import { slowSyncsUnavailableReason } from './slow-syncs.ts';
import {
  GATEWAY_WORKLOADS,
  HEADLINE_WORKLOADS,
  IDLE_WATCHES,
  LARGE_APPENDS,
  type NamedWorkload,
  SHARED_WORKLOADS,
  SLOW_DISK_WORKLOADS,
  SLOW_SYNC_MS,
  WATCHED_PUT,
  workload,
} from './workloads.ts';

const ALL: readonly SystemName[] = ['bramble', 'etcd', 'etcd with TLS'];
const WITHOUT_TLS: readonly SystemName[] = ['bramble', 'etcd'];
const BRAMBLE: readonly SystemName[] = ['bramble'];

async function compareWorkloads(
  run: Run,
  workloads: readonly NamedWorkload[],
  systems: readonly SystemName[],
): Promise<void> {
  const { rounds, seconds } = run.results;
  for (const { id, title, workload: each } of workloads) {
    await run.compare({ id, title, systems, rounds }, (cluster) => measureRound(cluster, each, seconds));
  }
}

/** Takes one sample for each round. */
async function repeat(run: Run, measure: () => Promise<Sample> | Sample): Promise<Sample[]> {
  const samples: Sample[] = [];
  while (samples.length < run.results.rounds) samples.push(await measure());
  return samples;
}

export async function headlineSuite(run: Run): Promise<void> {
  await run.compare({ id: 'memory-fresh', title: 'memory at start', systems: ALL }, measureMemory);
  await compareWorkloads(run, HEADLINE_WORKLOADS, ALL);
  await run.compare({ id: 'memory-loaded', title: 'memory after load', systems: ALL }, measureMemory);
}

/** The rest of the manual's table. It starts with the clusters that `headlineSuite` has warmed up. */
export async function comparisonSuite(run: Run): Promise<void> {
  await compareWorkloads(run, [...SHARED_WORKLOADS, ...GATEWAY_WORKLOADS, LARGE_APPENDS], WITHOUT_TLS);
  for (const each of [IDLE_WATCHES, WATCHED_PUT]) {
    // A load generator keeps its watches open.
    await run.resetClusters();
    await compareWorkloads(run, [each], WITHOUT_TLS);
  }
  await slowSyncRows(run);
  await idleRows(run);
  const { small } = run.options;
  await run.compare(
    { id: 'failover', title: 'leader killed to next write', systems: WITHOUT_TLS },
    (cluster) => measureFailover(cluster, small ? 1 : 9),
  );
  await run.resetClusters();
  const sessions = small ? 100 : 10_000;
  const title = `memory with ${formatNumber(sessions)} sessions`;
  await run.compare({ id: 'memory-sessions', title, systems: WITHOUT_TLS }, (cluster) =>
    whileHolding(cluster, `sessions ${sessions}`, () => measureMemory(cluster)),
  );
  await heldLocksRow(run, 'grow-locks', { ttlMs: TTL_MAX_MS, label: '1 h' });
  await heldLocksRow(run, 'grow-locks-renewed', { ttlMs: 10_000, label: '10 s' });
}

async function slowSyncRows(run: Run): Promise<void> {
  await run.resetClusters({ syncMs: SLOW_SYNC_MS });
  const { rounds, seconds } = run.results;
  const unavailableReason = slowSyncsUnavailableReason();
  for (const { id, title, workload: each } of SLOW_DISK_WORKLOADS) {
    const measure = async (cluster: Cluster): Promise<Sample> => {
      const sample = await measureRound(cluster, each, seconds);
      // separate-syncs.ts depends on how the storage layer writes.
      if ((sample.p50Ms ?? 0) < SLOW_SYNC_MS) throw new Error('the syncs were not delayed');
      return sample;
    };
    if (unavailableReason === null) await run.compare({ id, title, systems: WITHOUT_TLS, rounds }, measure);
    else run.skip(id, title, unavailableReason);
  }
}

/** The rows that need new clusters without load. */
async function idleRows(run: Run): Promise<void> {
  await run.resetClusters();
  const { rounds, seconds } = run.results;
  const settled = new WeakSet<Cluster>();
  await run.compare({ id: 'idle', title: 'idle', systems: WITHOUT_TLS, rounds }, async (cluster) => {
    // A server that has just started is still compiling and collecting garbage.
    if (!settled.has(cluster)) await sleep(seconds * 2_500);
    settled.add(cluster);
    return measureIdle(cluster, seconds * 1.5);
  });
  await run.compare(
    { id: 'memory-node', title: 'memory of an idle server, agent and gateway', systems: BRAMBLE },
    (cluster) => measureNodeMemory(cluster, run.newFolder(), seconds * 15),
  );
  for (const [id, title, command] of [
    ['startup-put', '`bramble kv put`', ['kv put', 'startup', 'x']],
    ['startup-lock', '`bramble lock x -- true`', ['lock', 'x', '--', 'true']],
  ] as const) {
    await run.compare({ id, title, systems: BRAMBLE, rounds }, (cluster) =>
      measureStartup(cluster, command, run.options.small ? 1 : 5),
    );
  }
}

/** Measures one cluster before and after it holds the locks. Their background cost would distort a second cluster. */
async function heldLocksRow(run: Run, id: string, ttl: { ttlMs: number; label: string }): Promise<void> {
  await run.resetClusters();
  const count = run.options.small ? 1_000 : 100_000;
  const title = `lock cycles, 64 clients, ${formatNumber(count)} other locks held with a TTL of ${ttl.label}`;
  await run.compare({ id, title, systems: BRAMBLE }, async (cluster) => {
    const measure = () => repeat(run, () => measureRound(cluster, workload('lock', 64), run.results.seconds));
    // A baseline that V8 is still optimizing would flatter the rounds that follow it.
    await measureRound(cluster, workload('lock', 64), 3 * run.results.seconds);
    const baseline = median((await measure()).map(({ perSecond = 0 }) => perSecond));
    const samples = await whileHolding(cluster, `locks ${count} ${ttl.ttlMs}`, measure);
    return samples.map((sample) => ({
      ...sample,
      percentOfBaseline: (100 * (sample.perSecond ?? 0)) / baseline,
    }));
  });
}

/** Rows that help with tuning: the machine's baselines, packet loss, CPU profiles and scaling. */
export async function diagnosticSuite(run: Run): Promise<void> {
  const { seconds } = run.results;
  const { folder, small } = run.options;
  await run.resetClusters();
  const series = async (system: string, measure: () => Promise<Sample> | Sample): Promise<Series> => ({
    system,
    samples: await repeat(run, measure),
  });
  const echo = { seconds: seconds / 2, isEncrypted: true, inFlight: 64, perDatagram: 1 };
  await run.measure('echo', 'UDP echo between two processes', async () => [
    await series('plaintext, 64 in flight', () => measureEcho({ ...echo, isEncrypted: false })),
    await series('node:crypto, 64 in flight', () => measureEcho(echo)),
    await series('node:crypto, 8 per datagram', () => measureEcho({ ...echo, perDatagram: 8 })),
    await series('node:crypto, 1 in flight', () => measureEcho({ ...echo, inFlight: 1 })),
  ]);
  await run.measure('disk', 'synced writes', async () => [
    await series('100 B', () => measureSyncedWrites(folder, { size: 100, seconds: seconds / 4 })),
    await series('64 KiB', () => measureSyncedWrites(folder, { size: 65_536, seconds: seconds / 4 })),
    await series('three writers', () => measureThreeWriters(folder, seconds / 2)),
  ]);
  await run.measure('loss', 'append 100 B, 1 client, 5 % packet loss', () =>
    measurePacketLoss(run.options, { percent: 5, seconds: small ? 5 : 15 }),
  );
  for (const { id, title, workload: each } of [...HEADLINE_WORKLOADS, LARGE_APPENDS]) {
    await run.measure(`profile-${id}`, `CPU profile of ${title}`, () =>
      profileWorkload(run.newFolder(), each, seconds),
    );
  }
  await scalingRows(run);
}

async function scalingRows(run: Run): Promise<void> {
  const appends = (id: string, title: string, clients: number): NamedWorkload[] => [
    { id, title: `append 100 B, ${title}`, workload: workload('append', clients) },
  ];
  for (const clients of [4, 16, 256, 1_000]) {
    await compareWorkloads(
      run,
      appends(`grow-clients-append-${clients}`, `${clients} clients`, clients),
      WITHOUT_TLS,
    );
  }
  for (const servers of [5, 7]) {
    await run.resetClusters({ servers });
    await compareWorkloads(
      run,
      appends(`grow-servers-${servers}`, `64 clients, ${servers} servers`, 64),
      BRAMBLE,
    );
  }
  for (const megabytes of [1, run.options.small ? 10 : 1_000]) {
    await run.resetClusters();
    const title = `append 100 B, 16 clients, to a log of ${megabytes} MB`;
    await run.compare({ id: `grow-log-${megabytes}`, title, systems: BRAMBLE }, (cluster) =>
      whileHolding(cluster, `bytes ${megabytes * 1e6}`, () =>
        repeat(run, () => measureRound(cluster, workload('append', 16), run.results.seconds)),
      ),
    );
  }
}
