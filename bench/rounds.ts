// Runs one workload on several systems in alternating rounds, so that background load on the machine affects them all.

import { readUsage, type Usage } from './processes.ts';
import { type Figures, type Metric, summarize } from './results.ts';
import { runLoad, type SystemUnderTest } from './systems.ts';
import type { Workload } from './works.ts';

type Round = Partial<Record<Metric, number>>;

/** Runs one round of a workload on one system. Server resource usage is counted from the end of the warm-up. */
export async function runRound(system: SystemUnderTest, work: Workload, seconds: number): Promise<Round> {
  const { members } = system.cluster;
  const leader = await system.cluster.leader();
  const samples: Usage[][] = [];
  const result = await runLoad(system, { work, seconds }, () => samples.push(members.map(readUsage)));
  const [before = [], after = []] = samples;
  const operations = Math.max(1, result.operations);
  const cpuSecondsUsed = members.map(
    (_, index) => (after[index]?.cpuSeconds ?? 0) - (before[index]?.cpuSeconds ?? 0),
  );
  const writtenBytes = members.map(
    (_, index) => (after[index]?.writtenBytes ?? 0) - (before[index]?.writtenBytes ?? 0),
  );
  const sum = (values: readonly number[]): number => values.reduce((total, value) => total + value, 0);
  const followers = cpuSecondsUsed.filter((_, index) => index !== leader);
  const microsecondsPerOperation = (cpu: number): number => (cpu * 1e6) / operations;
  return {
    perSecond: result.perSecond,
    p50Ms: result.p50Ms,
    p99Ms: result.p99Ms,
    leaderMicroseconds: microsecondsPerOperation(cpuSecondsUsed[leader] ?? 0),
    followerMicroseconds: microsecondsPerOperation(sum(followers) / followers.length),
    serverMicroseconds: microsecondsPerOperation(sum(cpuSecondsUsed)),
    clientMicroseconds: microsecondsPerOperation(result.cpuSeconds),
    perCoreSecond: operations / Math.max(0.01, sum(cpuSecondsUsed) + result.cpuSeconds),
    bytesWritten: sum(writtenBytes) / members.length / operations,
    ...(work.type === 'append' ? { megabytesPerSecond: (result.perSecond * work.size) / 1e6 } : {}),
    ...(result.datagrams ? { perDatagram: operations / result.datagrams } : {}),
  };
}

/** Runs each system's `rounds` rounds and summarizes them. A system that fails skips its remaining rounds. */
export async function measure(
  systems: readonly (SystemUnderTest & { readonly rounds: number })[],
  work: Workload,
  seconds: number,
): Promise<{
  readonly figures: Figures[];
  readonly failures: readonly { system: SystemUnderTest; error: Error }[];
}> {
  const roundsBySystem = new Map<SystemUnderTest, Round[]>(systems.map((system) => [system, []]));
  const failures: { system: SystemUnderTest; error: Error }[] = [];
  for (let round = 0; round < Math.max(...systems.map((system) => system.rounds)); round++) {
    for (const system of systems) {
      if (round >= system.rounds || failures.some((failure) => failure.system === system)) continue;
      try {
        roundsBySystem.get(system)?.push(await runRound(system, work, seconds));
      } catch (error) {
        failures.push({ system, error: error as Error });
      }
    }
  }
  const figures = [...roundsBySystem]
    .filter(([, completedRounds]) => completedRounds.length > 0)
    .map(([{ name }, completedRounds]) => summarize(name, completedRounds));
  return { figures, failures };
}
