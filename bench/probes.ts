// Measurements other than throughput: failover time, idle cost, memory, backups and start-up time.

import { type ChildProcess, execFileSync } from 'node:child_process';
import { rmSync, statSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Cluster, listeningAddress } from './cluster.ts';
import {
  nextLine,
  type Program,
  readUsage,
  start,
  stderrTail,
  stdoutLines,
  stop,
  threadNanoseconds,
  withTimeout,
} from './processes.ts';
import { median, type Sample } from './results.ts';
import { workload } from './workloads.ts';

/**
 * Measures the time from SIGKILL of the leader to the first acknowledged write that started after it. The writer pauses
 * for `idleMs` before each kill.
 */
export async function measureFailover(cluster: Cluster, kills: number, idleMs = 0): Promise<Sample[]> {
  const writer = cluster.startClient('watch');
  const samples: Sample[] = [];
  let waiting: { readonly since: number; resolve(outageMs: number): void } | null = null;
  stdoutLines(writer).on('line', (line) => {
    const [startedAt = 0, acknowledgedAt = 0] = line.split(' ').map(Number);
    if (waiting !== null && startedAt >= waiting.since) waiting.resolve(acknowledgedAt - waiting.since);
  });
  const nextWrite = (): Promise<number> => {
    const write = new Promise<number>((resolve) => {
      waiting = { since: Date.now(), resolve };
    });
    return withTimeout(30, 'the next write', write);
  };
  try {
    // The writer's own startup must not count as an outage.
    await nextWrite();
    for (let kill = 0; kill < kills; kill++) {
      const leader = await cluster.leader();
      // Let the previously killed member catch up, so that it can win the next election.
      if (idleMs > 0) writer.kill(cluster.name === 'bramble' ? 'SIGTSTP' : 'SIGSTOP');
      await sleep(Math.max(1_000, idleMs));
      cluster.members[leader]?.kill('SIGKILL');
      writer.kill('SIGCONT');
      samples.push({ outageMs: await nextWrite() });
      await cluster.restart(leader);
    }
    await cluster.leader();
    return samples;
  } finally {
    await stop(writer, 'SIGTERM');
  }
}

/** Measures the CPU use and disk writes of a cluster without clients. */
export async function measureIdle(cluster: Cluster, seconds: number): Promise<Sample> {
  const leader = await cluster.leader();
  const read = () =>
    cluster.members.map((member) => ({
      cpu: threadNanoseconds(member),
      bytes: readUsage(member).writtenBytes,
      wakeUps: readUsage(member).wakeUps,
    }));
  // The search for the leader is itself a client.
  await sleep(seconds * 100);
  const [before, startedAt] = [read(), performance.now()];
  await sleep(seconds * 1_000);
  const [after, elapsedMs] = [read(), performance.now() - startedAt];
  const perMs = (field: 'cpu' | 'bytes' | 'wakeUps'): number[] =>
    after.map((end, index) => (end[field] - (before[index]?.[field] ?? 0)) / elapsedMs);
  const percents = perMs('cpu').map((nanoseconds) => nanoseconds / 10_000);
  return {
    leaderPercent: percents[leader] as number,
    followerPercent: median(percents.filter((_, index) => index !== leader)),
    leaderWakeUps: 1_000 * (perMs('wakeUps')[leader] as number),
    followerWakeUps: 1_000 * median(perMs('wakeUps').filter((_, index) => index !== leader)),
    bytesPerMinute: 60_000 * Math.max(...perMs('bytes')),
  };
}

/** The total memory of these processes. */
function memoryOf(...processes: ChildProcess[]): Sample {
  const usages = processes.map(readUsage);
  const total = (field: 'privateBytes' | 'residentBytes'): number =>
    usages.reduce((sum, each) => sum + each[field], 0) / 1_048_576;
  return { privateMebibytes: total('privateBytes'), residentMebibytes: total('residentBytes') };
}

/** Returns one sample for each server. */
export async function measureMemory(cluster: Cluster): Promise<Sample[]> {
  return cluster.members.map((member) => memoryOf(member));
}

/** Measures bramble's leader together with an agent and a gateway, after one scrape and `seconds` without requests. */
export async function measureNodeMemory(
  cluster: Cluster,
  agentFolder: string,
  seconds: number,
): Promise<Sample> {
  const leader = await cluster.leader();
  const gateway = await cluster.gatewayAddress();
  const server = ['--node', `n${leader + 1}`, '--server', cluster.target.servers[leader] as string];
  const agent = start(
    cluster.command(
      'agent',
      ...server,
      '--listen',
      '127.0.0.1:0',
      '--data',
      agentFolder,
      '--gateway',
      `http://${gateway}`,
    ),
  );
  try {
    await (await fetch(`http://${await listeningAddress(agent)}/metrics`)).text();
    await sleep(seconds * 1_000);
    return memoryOf(cluster.members[leader] as ChildProcess, agent, cluster.gatewayProcess as ChildProcess);
  } finally {
    await stop(agent, 'SIGTERM');
    await cluster.disconnectClients();
  }
}

const LARGE_RECORD_BYTES = 65_536;

/** Appends records of this total size, unless the cluster has them. */
export async function fillWithRecords(cluster: Cluster, sizeBytes: number): Promise<void> {
  const records = Math.ceil(sizeBytes / LARGE_RECORD_BYTES);
  await cluster.runRound(workload('scan', 1, { sizeBytes: LARGE_RECORD_BYTES, records }), 0.01);
}

/** Fills the cluster with records of this total size, unless it has them, and times a backup into a synced file. */
export async function measureBackup(cluster: Cluster, file: string, sizeBytes: number): Promise<Sample> {
  await fillWithRecords(cluster, sizeBytes);
  // The servers are still writing the records to their files.
  await sleep(1_000);
  const { command, args } = cluster.backupCommand(file);
  const startedAt = performance.now();
  execFileSync(command, args, { stdio: ['ignore', 'ignore', 'pipe'], timeout: 120_000 });
  const durationMs = performance.now() - startedAt;
  const { size } = statSync(file);
  rmSync(file);
  if (size < sizeBytes) throw new Error(`the backup has only ${size} of ${sizeBytes} bytes`);
  return { durationMs };
}

/** Runs a bramble command and `node -e 0` in turns, and compares their median durations. */
export function measureStartup(
  cluster: Cluster,
  [name, ...args]: readonly [string, ...string[]],
  runs: number,
): Sample {
  const durationMs = ({ command, args }: Program): number => {
    const startedAt = performance.now();
    execFileSync(command, args, { stdio: ['ignore', 'ignore', 'pipe'], timeout: 30_000 });
    return performance.now() - startedAt;
  };
  const program = cluster.command(name, '--servers', cluster.target.servers.join(), ...args);
  const pairs = Array.from({ length: runs }, () => ({
    bramble: durationMs(program),
    node: durationMs({ command: process.execPath, args: ['-e', '0'] }),
  }));
  const brambleMs = median(pairs.map(({ bramble }) => bramble));
  return { durationMs: brambleMs, timesNode: brambleMs / median(pairs.map(({ node }) => node)) };
}

/** Another process, which holds state in the cluster. hold.ts lists the commands. */
export class Holder {
  readonly #child: ChildProcess;
  readonly #ready: Promise<void>;

  constructor(cluster: Cluster, command: string, settleMs = 2_000) {
    this.#child = cluster.startClient('hold');
    this.#child.stdin?.write(`${command}\n`);
    this.#ready = nextLine(this.#child, `the holder of ${command}`, 120).then(() => sleep(settleMs));
  }

  /** Runs `measure` once the state is held. */
  async during<T>(measure: () => Promise<T>): Promise<T> {
    await this.#ready;
    const result = await measure();
    if (this.#child.exitCode !== null)
      throw new Error(`the holder process exited: ${stderrTail(this.#child)}`);
    return result;
  }

  stop(): Promise<void> {
    return stop(this.#child);
  }
}

export function whileHolding<T>(cluster: Cluster, command: string, measure: () => Promise<T>): Promise<T> {
  const holder = new Holder(cluster, command);
  return holder.during(measure).finally(() => holder.stop());
}
