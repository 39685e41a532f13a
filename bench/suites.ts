// The rows of a run, in order. Within the comparison the most important come first, in case the time runs out.

import { setTimeout as sleep } from 'node:timers/promises';
import { IDLE_AFTER_MS, RENEWAL_JOIN_MS_MIN, TTL_DEFAULT_MS, TTL_MAX_MS } from '#core/base/limits.ts';
import type { Cluster } from './cluster.ts';
import { type DiskOptions, disksUnavailableReason } from './disks.ts';
import { formatNumber } from './format.ts';
import { gigabitUnavailableReason, LOOPBACK, withGigabitLinks } from './network.ts';
import { measureNodeCost } from './node-cost.ts';
import {
  fillWithRecords,
  Holder,
  measureBackup,
  measureFailover,
  measureIdle,
  measureMemory,
  measureNodeMemory,
  measureStartup,
  whileHolding,
} from './probes.ts';
import { median, type Sample, type SystemName } from './results.ts';
import { measureColdRound, measureDiskRound, measureRound, measureTrickleRound } from './rounds.ts';
import type { Run } from './run.ts';
import { slowSyncsUnavailableReason } from './slow-syncs.ts';
import {
  BUSY_WORKERS,
  CARD_APPENDS,
  CARD_BYTES_PER_SECOND,
  COLD_APPENDS,
  EMPTY_JOBS,
  GATEWAY_JOBS,
  GATEWAY_WORKLOADS,
  GIGABIT_APPENDS,
  GIGABIT_SCAN,
  HEADLINE_WORKLOADS,
  IDLE_WATCHES,
  LARGE_APPENDS,
  LARGE_APPENDS_ON_LOOPBACK,
  LARGE_SCAN,
  LONE_APPENDS,
  type NamedWorkload,
  PACED_APPENDS,
  SHARED_WORKLOADS,
  SLOW_DISK_WORKLOADS,
  SLOW_SYNC_MS,
  SMALL_SCAN,
  TRICKLES,
  WATCHED_PUT,
  WEAR_WORKLOADS,
  workload,
} from './workloads.ts';

const ALL: readonly SystemName[] = ['bramble', 'etcd', 'etcd with TLS', 'NATS'];
export const WITHOUT_TLS: readonly SystemName[] = ['bramble', 'etcd', 'NATS'];
/** NATS has no HTTP gateway and no sessions, and its load generator has no watches. */
const WITH_ETCD: readonly SystemName[] = ['bramble', 'etcd'];
/** etcd has no work queue. */
const WITH_NATS: readonly SystemName[] = ['bramble', 'NATS'];
const BRAMBLE: readonly SystemName[] = ['bramble'];
/** After this time without requests, bramble has slowed its heartbeats. */
const IDLE_MS = IDLE_AFTER_MS + 1_500;
/** How long a light load runs before it is measured, so that V8's work after a start does not count. */
const TRICKLE_SETTLE_SECONDS = 120;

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
  let rest: Promise<void> | undefined;
  await run.compare(
    { id: 'memory-rested', title: 'memory 40 s after load', systems: ALL },
    async (cluster) => {
      rest ??= sleep(run.options.small ? 0 : 40_000);
      await rest;
      return measureMemory(cluster);
    },
  );
  await compareWorkloads(run, SHARED_WORKLOADS, WITHOUT_TLS);
  await compareWorkloads(run, GATEWAY_WORKLOADS, WITH_ETCD);
  await run.resetClusters();
  const { rounds, seconds } = run.results;
  await run.compare({ ...COLD_APPENDS, systems: WITHOUT_TLS, rounds, isCold: true }, (cluster) =>
    measureColdRound(cluster, COLD_APPENDS.workload, seconds),
  );
  await homeRows(run);
  await bulkRows(run);
  await queueRows(run);
  for (const each of [IDLE_WATCHES, WATCHED_PUT]) {
    // A load generator keeps its watches open.
    await run.resetClusters();
    await compareWorkloads(run, [each], WITH_ETCD);
  }
  await slowSyncRows(run);
  await run.resetClusters();
  const { small } = run.options;
  await run.compare(
    { id: 'failover', title: 'leader killed to next write', systems: WITHOUT_TLS },
    (cluster) => measureFailover(cluster, small ? 1 : 9),
  );
  await run.compare(
    { id: 'failover-idle', title: 'idle leader killed to next write', systems: WITHOUT_TLS },
    (cluster) => measureFailover(cluster, rounds, IDLE_MS),
  );
  await run.resetClusters();
  const sessions = small ? 100 : 10_000;
  const title = `memory with ${formatNumber(sessions)} sessions`;
  await run.compare({ id: 'memory-sessions', title, systems: WITH_ETCD }, (cluster) =>
    whileHolding(cluster, `sessions ${sessions}`, () => measureMemory(cluster)),
  );
  await heldLocksRow(run, 'grow-locks', { ttlMs: TTL_MAX_MS, label: '1 h' });
  await heldLocksRow(run, 'grow-locks-renewed', { ttlMs: 10_000, label: '10 s' });
  await run.resetClusters();
}

/** What a cluster of Raspberry Pis meets: a single writer, cold code and SD cards. */
async function homeRows(run: Run): Promise<void> {
  const { rounds, seconds } = run.results;
  await run.resetClusters();
  await compareWorkloads(run, [LONE_APPENDS], WITHOUT_TLS);
  await run.resetClusters();
  await run.compare({ ...PACED_APPENDS, systems: WITHOUT_TLS, rounds, isCold: true }, (cluster) =>
    measureColdRound(cluster, PACED_APPENDS.workload, 2 * seconds),
  );
  await trickleRows(run);
  await diskRows(run, [CARD_APPENDS], { disk: { bytesPerSecond: CARD_BYTES_PER_SECOND }, seconds });
  // The bytes per operation vary much less than a rate.
  await diskRows(run, WEAR_WORKLOADS, { disk: {}, seconds: seconds / 2 });
}

async function trickleRows(run: Run): Promise<void> {
  const { rounds, seconds } = run.results;
  await run.resetClusters();
  for (const { id, title, workload: each } of TRICKLES) {
    const settled = new Set<Cluster>();
    await run.compare({ id, title, systems: WITHOUT_TLS, rounds, isConcurrent: true }, (cluster) => {
      const settleSeconds = settled.has(cluster) || run.options.small ? 0 : TRICKLE_SETTLE_SECONDS;
      settled.add(cluster);
      return measureTrickleRound(cluster, each, { seconds: Math.max(3, 5 * seconds), settleSeconds });
    });
  }
}

async function diskRows(
  run: Run,
  workloads: readonly NamedWorkload[],
  { disk, seconds }: { readonly disk: DiskOptions; readonly seconds: number },
): Promise<void> {
  await run.resetClusters({ disk });
  const unavailableReason = disksUnavailableReason(disk);
  for (const { id, title, workload: each } of workloads) {
    const row = { id, title, systems: WITHOUT_TLS, rounds: run.results.rounds };
    if (unavailableReason === null)
      await run.compare(row, (cluster) => measureDiskRound(cluster, each, seconds));
    else run.skip(id, title, unavailableReason);
  }
  await run.resetClusters();
}

/** Each row has new clusters, so that none is still busy with the data of an earlier row. */
async function bulkRows(run: Run): Promise<void> {
  const { small, network } = run.options;
  const scaled = (count = 0): number => (small ? count / 50 : count);
  const compareAlone = async (each: NamedWorkload): Promise<void> => {
    await run.resetClusters();
    const sized = { ...each.workload, records: scaled(each.workload.records) };
    await compareWorkloads(run, [{ ...each, workload: sized }], WITHOUT_TLS);
  };
  const unavailableReason = gigabitUnavailableReason(network);
  for (const each of [GIGABIT_APPENDS, GIGABIT_SCAN]) {
    if (unavailableReason === null) await withGigabitLinks(() => compareAlone(each));
    else run.skip(each.id, each.title, unavailableReason);
  }
  for (const each of [LARGE_APPENDS, SMALL_SCAN, LARGE_SCAN]) await compareAlone(each);
  await run.resetClusters({ network: LOOPBACK });
  if (network !== LOOPBACK) await compareWorkloads(run, [LARGE_APPENDS_ON_LOOPBACK], WITHOUT_TLS);
  await run.resetClusters();
  const title = `memory 40 s after ${scaled(60)} MB of appends`;
  await run.compare({ id: 'memory-bulk', title, systems: WITHOUT_TLS }, async (cluster) => {
    await fillWithRecords(cluster, scaled(60e6));
    await sleep(small ? 0 : 40_000);
    return measureMemory(cluster);
  });
  await run.resetClusters();
  const megabytes = scaled(200);
  const row = { id: 'backup', title: `backup of ${megabytes} MB`, systems: WITHOUT_TLS };
  await run.compare({ ...row, rounds: run.results.rounds }, (cluster) =>
    measureBackup(cluster, run.newFolder(), megabytes * 1e6),
  );
}

async function queueRows(run: Run): Promise<void> {
  await run.resetClusters();
  await compareWorkloads(run, EMPTY_JOBS, WITH_NATS);
  await compareWorkloads(run, [GATEWAY_JOBS], BRAMBLE);
  const { rounds, seconds } = run.results;
  // Every worker must finish a job in each round.
  await run.compare({ ...BUSY_WORKERS, systems: WITH_NATS, rounds }, (cluster) =>
    measureRound(cluster, BUSY_WORKERS.workload, Math.max(2, seconds)),
  );
}

async function nodeCostRow(run: Run): Promise<void> {
  const { rounds, seconds } = run.results;
  const [id, title] = ['idle-node', 'idle node with server, agent, gateway and a virtual address'];
  if (run.options.network === LOOPBACK) return run.skip(id, title, 'a virtual address needs the bridge');
  await run.compare({ id, title, systems: BRAMBLE }, (cluster) =>
    measureNodeCost(cluster, run.newFolder(), { settleSeconds: 45 * seconds, seconds: 6 * seconds, rounds }),
  );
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

/** The rows for clusters that have never had load. Start them early, since V8 keeps compiling for minutes. */
export async function idleSuite(run: Run): Promise<void> {
  const { rounds, seconds } = run.results;
  const measure = (cluster: Cluster): Promise<Sample> => measureIdle(cluster, seconds * 1.5);
  await run.compare({ id: 'idle', title: 'idle', systems: WITHOUT_TLS }, async (cluster) => {
    if (cluster.name === 'bramble') await sleep(IDLE_MS);
    return repeat(run, () => measure(cluster));
  });
  for (const [id, title, clients] of [
    ['idle-locks', 'one client holds ten locks,', 1],
    ['idle-holders', 'ten clients hold a lock each,', 10],
  ] as const) {
    const command = `locks 10 ${TTL_DEFAULT_MS} ${10 / clients}`;
    const holders = new Map<Cluster, Holder>();
    await run.compare({ id, title, systems: WITHOUT_TLS, rounds }, (cluster) => {
      // By then bramble's cluster is idle, and its holders renew together.
      const settleMs = 2_000 + (cluster.name === 'bramble' ? Math.max(IDLE_MS, RENEWAL_JOIN_MS_MIN) : 0);
      const holder = holders.get(cluster) ?? new Holder(cluster, command, settleMs);
      holders.set(cluster, holder);
      return holder.during(() => measure(cluster));
    });
    await Promise.all([...holders.values()].map((holder) => holder.stop()));
  }
  await run.compare(
    { id: 'memory-node', title: 'memory of an idle server, agent and gateway', systems: BRAMBLE },
    (cluster) => measureNodeMemory(cluster, run.newFolder(), seconds * 10),
  );
  await nodeCostRow(run);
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
    const baseline = median((await measure()).map(({ perSecond = 0 }) => perSecond));
    const samples = await whileHolding(cluster, `locks ${count} ${ttl.ttlMs} 1500`, measure);
    return samples.map((sample) => ({
      ...sample,
      percentOfBaseline: (100 * (sample.perSecond ?? 0)) / baseline,
    }));
  });
}
