// A running cluster of any system, with its load generators and its gateway.

import type { ChildProcess } from 'node:child_process';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { ETCD, NATS } from './baselines.ts';
import type { Disk } from './disks.ts';
import { Generator, type OnBoundary } from './generator.ts';
import type { Network } from './network.ts';
import { nextLine, type Program, start, stderrTail, stop } from './processes.ts';
import type { SystemName } from './results.ts';
import type { SyncHistogram } from './syncs.ts';
import { warmUp } from './warm-up.ts';
import type { RoundResult, Target, Workload } from './workloads.ts';

type ClientRole = 'load' | 'watch' | 'hold';

export interface ClusterOptions {
  readonly name: SystemName;
  readonly target: Target;
  readonly network: Network;
  /** One for each server, or none if they use the machine's disk. They are removed when the cluster stops. */
  readonly disks: readonly Disk[];
  readonly server: (index: number) => Program;
  /** Builds a `bramble` command line. Null for the other systems. */
  readonly command: ((...args: string[]) => Program) | null;
  /** Returns the leader's index, or -1 unless there is a leader and all members are up. */
  readonly findLeader: () => Promise<number>;
  /** Reads each server's histogram of syncs. Returns none if the system does not measure them. */
  readonly readSyncs: () => Promise<SyncHistogram[]>;
}

export class Cluster {
  readonly name: SystemName;
  readonly target: Target;
  readonly network: Network;
  readonly disks: readonly Disk[];
  readonly members: ChildProcess[];
  /** The library that encrypted the load generator's datagrams in the last round; null for the other systems. */
  cipher: string | null = null;
  readonly #options: ClusterOptions;
  readonly #generators = new Map<'node' | 'go', Generator>();
  /** The workloads, as JSON, with which the servers and the present load generators have warmed up. */
  readonly #warmWorkloads = new Set<string>();
  #gateway: { readonly child: ChildProcess; readonly address: Promise<string> } | null = null;

  /** Resolves once the cluster has a leader. */
  static async start(options: ClusterOptions): Promise<Cluster> {
    const cluster = new Cluster(options);
    try {
      await cluster.leader();
      return cluster;
    } catch (error) {
      await cluster.stop();
      throw error;
    }
  }

  constructor(options: ClusterOptions) {
    this.name = options.name;
    this.target = options.target;
    this.network = options.network;
    this.disks = options.disks;
    this.#options = options;
    this.members = options.target.servers.map((_, index) => this.#startServer(index));
  }

  #startServer(index: number): ChildProcess {
    return start(this.network.on(index, this.#options.server(index)));
  }

  /** Waits for a leader, and returns its index. */
  async leader(): Promise<number> {
    const deadline = performance.now() + 60_000;
    while (performance.now() < deadline) {
      const index = await this.#options.findLeader().catch(() => -1);
      if (index >= 0) return index;
      await sleep(50);
    }
    throw new Error(`no healthy cluster within 60 s: ${this.members.map(stderrTail).join('\n').trim()}`);
  }

  readSyncs(): Promise<SyncHistogram[]> {
    return this.#options.readSyncs();
  }

  async restart(index: number): Promise<void> {
    await stop(this.members[index] as ChildProcess);
    this.members[index] = this.#startServer(index);
  }

  /** Starts a client process. The caller must stop it. */
  startClient(
    role: ClientRole,
    runtime: 'node' | 'go' = this.name === 'bramble' ? 'node' : 'go',
  ): ChildProcess {
    const target = JSON.stringify(this.target);
    if (runtime === 'go') return start(this.#goClient(role));
    const script = fileURLToPath(new URL(`./${role}.ts`, import.meta.url));
    return start({ command: process.execPath, args: [script, target] });
  }

  #goClient(...args: string[]): Program {
    return {
      command: (this.name === 'NATS' ? NATS : ETCD).load,
      args: [...args, JSON.stringify(this.target)],
    };
  }

  /** The command that writes a backup to a file. */
  backupCommand(file: string): Program {
    if (this.name !== 'bramble') return this.#goClient('backup', file);
    return this.command('backup', file, '--servers', this.target.servers.join());
  }

  /** The gateway process, once a gateway workload has started it. */
  get gatewayProcess(): ChildProcess | null {
    return this.#gateway?.child ?? null;
  }

  /** A `bramble` command line with the cluster's key. */
  command(name: string, ...args: string[]): Program {
    const { command } = this.#options;
    if (command === null) throw new Error(`${this.name} has no command "${name}"`);
    return command(...name.split(' '), '--key-file', this.target.keyFile as string, ...args);
  }

  /** Starts bramble's gateway on first use. For etcd this is the leader, which needs no forwarding. */
  async gatewayAddress(): Promise<string> {
    const { servers } = this.target;
    if (this.#options.command === null) return servers[await this.leader()] as string;
    if (this.#gateway === null) {
      const child = start(
        this.command('gateway', '--listen', '127.0.0.1:0', '--servers', servers.join(), '--open'),
      );
      this.#gateway = { child, address: listeningAddress(child) };
    }
    return this.#gateway.address;
  }

  /** Runs a workload until its rate is steady. Resolves to the seconds that this took, or to null if it already was. */
  async warmUp(workload: Workload, intervalSeconds: number): Promise<number | null> {
    const key = JSON.stringify(workload);
    if (this.#warmWorkloads.has(key)) return null;
    this.#warmWorkloads.add(key);
    const measureRate = async () => (await this.runRound(workload, intervalSeconds, () => {}, 0)).perSecond;
    return intervalSeconds * (await warmUp(measureRate));
  }

  async runRound(
    workload: Workload,
    seconds: number,
    onBoundary: OnBoundary = () => {},
    warmUpSeconds = seconds / 8,
  ): Promise<RoundResult> {
    const gateway = workload.connection === 'gateway' ? await this.gatewayAddress() : null;
    const runtime = this.name === 'bramble' || gateway !== null ? 'node' : 'go';
    const generator = this.#generators.get(runtime) ?? new Generator(this.startClient('load', runtime));
    this.#generators.set(runtime, generator);
    const result = await generator.run({ workload, seconds, warmUpSeconds, gateway }, onBoundary);
    this.cipher = result.cipher ?? this.cipher;
    return result;
  }

  /** Stops the load generators and the gateway, and closes their sessions. */
  async disconnectClients(): Promise<void> {
    await Promise.all([...this.#generators.values()].map((generator) => generator.close()));
    this.#generators.clear();
    this.#warmWorkloads.clear();
    if (this.#gateway !== null) await stop(this.#gateway.child, 'SIGTERM');
    this.#gateway = null;
  }

  async stop(signal: NodeJS.Signals = 'SIGKILL'): Promise<void> {
    await Promise.all([...this.#generators.values()].map((generator) => generator.kill()));
    if (this.#gateway !== null) await stop(this.#gateway.child);
    await Promise.all(this.members.map((member) => stop(member, signal)));
    await Promise.all(this.disks.map((disk) => disk.remove()));
  }
}

/** The `host:port` that a daemon announces when it is ready. */
export async function listeningAddress(daemon: ChildProcess): Promise<string> {
  const { address } = JSON.parse(await nextLine(daemon, 'the daemon')) as { address: string };
  return address.replace('http://', '');
}
