// Measures one round of a workload: its rate, latency and slowest sync, and the CPU time or disk writes per operation.

import type { Cluster } from './cluster.ts';
import { drain, sync } from './disks.ts';
import { datagramsSent, readUsage, threadNanoseconds, type Usage } from './processes.ts';
import type { Sample } from './results.ts';
import { slowestSyncMs } from './syncs.ts';
import type { Workload } from './workloads.ts';

const sum = (values: readonly number[]): number => values.reduce((total, value) => total + value, 0);

/** The length of a warm-up's intervals, as a share of a round. */
export const WARM_UP_INTERVAL_SHARE = 1 / 2;

/** A workload's first round in a cluster follows a warm-up, and reports how long that took. */
export async function measureRound(cluster: Cluster, workload: Workload, seconds: number): Promise<Sample> {
  const warmUpSeconds = await cluster.warmUp(workload, WARM_UP_INTERVAL_SHARE * seconds);
  const sample = await measure(cluster, workload, { seconds });
  return warmUpSeconds === null ? sample : { ...sample, warmUpSeconds };
}

/** Measures from each client's second operation on. The cluster must be new. */
export function measureColdRound(cluster: Cluster, workload: Workload, seconds: number): Promise<Sample> {
  return measure(cluster, workload, { seconds, warmUpSeconds: 0 });
}

/** Measures a light load after it has run for `settleSeconds`. Its CPU time is too short for the kernel's ticks. */
export async function measureTrickleRound(
  cluster: Cluster,
  workload: Workload,
  { seconds, settleSeconds }: Record<'seconds' | 'settleSeconds', number>,
): Promise<Sample> {
  const readings: { readonly cpuMs: number; readonly at: number }[] = [];
  const onBoundary = (): void =>
    void readings.push({ cpuMs: sum(cluster.members.map(threadNanoseconds)) / 1e6, at: performance.now() });
  const { operations, p50Ms } = await cluster.runRound(workload, seconds, onBoundary, settleSeconds);
  const [before, after] = readings;
  if (operations === 0 || !before || !after) throw new Error(`no operation completed within ${seconds} s`);
  return { p50Ms, serversPercent: (100 * (after.cpuMs - before.cpuMs)) / (after.at - before.at) };
}

/**
 * Measures a cluster with disks of its own. A server may leave writes in the page cache, so the round lasts until they
 * have reached the devices. Otherwise, a short round would exceed the rate that the disks can sustain.
 */
export async function measureDiskRound(
  cluster: Cluster,
  workload: Workload,
  seconds: number,
): Promise<Sample> {
  const { disks } = cluster;
  const meanWrittenBytes = (): number => sum(disks.map(({ writtenBytes }) => writtenBytes)) / disks.length;
  // The disk decides these figures, so a short warm-up suffices.
  if ((await cluster.warmUp(workload, seconds / 8)) !== null) await drain(disks);
  const [bytesBefore, startedAt] = [meanWrittenBytes(), performance.now()];
  const { allOperations } = await cluster.runRound(workload, seconds, () => {}, 0);
  await sync(disks);
  const perSecond = (1_000 * allOperations) / (performance.now() - startedAt);
  await drain(disks);
  const deviceBytes = (meanWrittenBytes() - bytesBefore) / allOperations;
  if (workload.type !== 'append') return { perSecond, deviceBytes };
  return {
    perSecond,
    megabytesPerSecond: (perSecond * workload.sizeBytes) / 1e6,
    deviceBytes,
    deviceBytesPerByte: deviceBytes / workload.sizeBytes,
  };
}

async function measure(
  cluster: Cluster,
  workload: Workload,
  { seconds, warmUpSeconds }: { readonly seconds: number; readonly warmUpSeconds?: number },
): Promise<Sample> {
  const { members } = cluster;
  const leader = await cluster.leader();
  const readings: Usage[][] = [];
  const sent: number[] = [];
  const onBoundary = (): void => {
    sent.push(datagramsSent([process, ...(cluster.network.name === 'bridge' ? members : [])]));
    const gateway = workload.connection === 'gateway' ? cluster.gatewayProcess : null;
    readings.push([...members, ...(gateway === null ? [] : [gateway])].map(readUsage));
  };
  const syncsBefore = await cluster.readSyncs();
  const result = await cluster.runRound(workload, seconds, onBoundary, warmUpSeconds);
  const syncMs = slowestSyncMs(syncsBefore, await cluster.readSyncs());
  const { operations, perSecond, p50Ms, p99Ms, datagrams } = result;
  if (operations === 0) throw new Error(`no operation completed within ${seconds} s`);
  const [before = [], after = []] = readings;
  const deltas = (field: keyof Usage): number[] =>
    after.map((end, index) => end[field] - (before[index]?.[field] ?? 0));
  const cpu = deltas('cpuSeconds');
  const followerCpu = cpu.slice(0, members.length).filter((_, index) => index !== leader);
  const wakeUps = deltas('wakeUps').slice(0, members.length);
  const gatewayCpu = cpu[members.length];
  const microseconds = (cpuSeconds: number): number => (cpuSeconds * 1e6) / operations;
  return {
    perSecond,
    p50Ms,
    p99Ms,
    ...(syncMs === null ? {} : { slowestSyncMs: syncMs }),
    leaderMicroseconds: microseconds(cpu[leader] ?? 0),
    followerMicroseconds: microseconds(sum(followerCpu) / followerCpu.length),
    ...(gatewayCpu === undefined ? {} : { gatewayMicroseconds: microseconds(gatewayCpu) }),
    leaderWakeUps: (wakeUps[leader] ?? 0) / operations,
    followerWakeUps: (sum(wakeUps) - (wakeUps[leader] ?? 0)) / followerCpu.length / operations,
    clientMicroseconds: microseconds(result.cpuSeconds),
    perCoreSecond: operations / Math.max(0.01, sum(cpu) + result.cpuSeconds),
    ...(workload.type === 'append' || workload.type === 'scan'
      ? { megabytesPerSecond: (perSecond * workload.sizeBytes) / 1e6 }
      : {}),
    ...(workload.jobMs ? { busyPercent: (100 * workload.jobMs) / result.meanMs } : {}),
    ...(datagrams
      ? { perDatagram: operations / datagrams, datagrams: ((sent[1] ?? 0) - (sent[0] ?? 0)) / operations }
      : {}),
  };
}
