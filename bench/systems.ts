// The systems under test: servers on loopback with real disks, and their load generators.

import { type ChildProcess, execFileSync } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { bundleProgram } from '../deploy/build/bundle.ts';
import { connectWithCounters } from './client.ts';
import { ETCD_LOAD, ETCD_SERVER } from './etcd.ts';
import { freePorts, sleep, start, stderrTail, stdoutLines, stop, withTimeout } from './processes.ts';
import { type Program, SEPARATE_SYNCS, withSlowSyncs } from './slow-syncs.ts';
import type { LoadRequest, Result, Target, Workload } from './works.ts';

const resolvePath = (name: string): string => fileURLToPath(new URL(name, import.meta.url));
const ENTRY = resolvePath('../bin/main.js');

/** A system and its client library. etcd is measured with both its Go and its Node client. */
export type SystemName = 'bramble' | 'etcd (Go)' | 'etcd (Node)';

export class Cluster {
  readonly addresses: readonly string[];
  readonly keyFile: string | null;
  readonly members: ChildProcess[];
  readonly generators = new Map<SystemName, LoadGenerator>();
  readonly #program: (index: number) => Program;
  readonly #findLeader: () => Promise<number>;

  constructor(options: {
    addresses: readonly string[];
    keyFile: string | null;
    program: (index: number) => Program;
    findLeader: () => Promise<number>;
  }) {
    this.addresses = options.addresses;
    this.keyFile = options.keyFile;
    this.#program = options.program;
    this.#findLeader = options.findLeader;
    this.members = options.addresses.map((_, index) => this.#start(index));
  }

  #start(index: number): ChildProcess {
    const { command, args } = this.#program(index);
    return start(command, args);
  }

  /** Waits until one member leads and all others follow, and returns the leader. */
  async leader(): Promise<number> {
    const until = performance.now() + 60_000;
    while (performance.now() < until) {
      const index = await this.#findLeader().catch(() => -1);
      if (index >= 0) return index;
      await sleep(50);
    }
    const output = this.members.map(stderrTail).join('\n').trim();
    throw new Error(`no leader with all followers within 60 s; stderr: ${output}`);
  }

  async restart(index: number): Promise<void> {
    const member = this.members[index];
    if (member !== undefined) await stop(member);
    this.members[index] = this.#start(index);
  }

  /** Ends the load generators. Once this resolves, their sessions are gone from the cluster. */
  async stopGenerators(): Promise<void> {
    const shutdowns = [...this.generators.values()].map((generator) => generator.end());
    this.generators.clear();
    await Promise.all(shutdowns);
  }

  async stop(signal: NodeJS.Signals = 'SIGKILL'): Promise<void> {
    const generatorKills = [...this.generators.values()].map((generator) => generator.kill());
    await Promise.all([...generatorKills, ...this.members.map((member) => stop(member, signal))]);
  }
}

async function awaitLeaderOrStop(cluster: Cluster): Promise<Cluster> {
  try {
    await cluster.leader();
    return cluster;
  } catch (error) {
    await cluster.stop();
    throw error;
  }
}

const bundlePath = (programs: string): string => join(programs, 'main.js');

/** Bundles the server as in a release. A server that runs from source would keep the TypeScript parser in memory. */
export async function buildBramble(programs: string): Promise<void> {
  writeFileSync(bundlePath(programs), await bundleProgram({ version: 'bench', commit: '' }, {}, true));
}

interface BrambleOptions {
  /** The folder into which `buildBramble` wrote the bundle. If absent, the servers run from source. */
  readonly programs?: string;
  readonly servers?: number;
  /** Flags for Node. */
  readonly flags?: readonly string[];
  /** The delay added to each synced write. */
  readonly syncMs?: number;
}

/** Starts a bramble cluster with encryption enabled. */
export async function startBramble(
  folder: string,
  { programs, servers = 3, flags = [], syncMs = 0 }: BrambleOptions = {},
): Promise<Cluster> {
  const entry = programs === undefined ? ENTRY : bundlePath(programs);
  mkdirSync(folder, { recursive: true });
  const addresses = (await freePorts(servers)).map((port) => `127.0.0.1:${port}`);
  const peers = addresses.map((address, index) => `n${index + 1}=${address}`).join(',');
  const keyFile = join(folder, 'cluster.key');
  execFileSync(process.execPath, [ENTRY, 'key', 'new', keyFile], { stdio: 'ignore' });
  const program = (index: number): Program => {
    const node = `n${index + 1}`;
    const nodeFlags = ['--node', node, '--listen', addresses[index] ?? '', '--data', join(folder, node)];
    const server = [entry, 'server', ...nodeFlags, '--peers', peers, '--key-file', keyFile];
    const plainProgram = { command: process.execPath, args: [...flags, ...server] };
    if (syncMs === 0) return plainProgram;
    return withSlowSyncs(
      { ...plainProgram, args: ['--import', SEPARATE_SYNCS, ...plainProgram.args] },
      syncMs,
    );
  };
  const findLeader = async (): Promise<number> => {
    const { client } = await connectWithCounters(addresses, keyFile, 3_000);
    try {
      const { leader, members } = await client.status();
      const isHealthy =
        members.length === servers && members.every((member) => member.voter && member.reachable);
      return leader === null || !isHealthy ? -1 : Number(leader.slice(1)) - 1;
    } finally {
      await client.close();
    }
  };
  const cluster = new Cluster({ addresses, keyFile, program, findLeader });
  return awaitLeaderOrStop(cluster);
}

export async function startEtcd(
  folder: string,
  { syncMs = 0 }: { readonly syncMs?: number } = {},
): Promise<Cluster> {
  mkdirSync(folder, { recursive: true });
  const ports = await freePorts(6);
  const peerUrl = (index: number): string => `http://127.0.0.1:${ports[index + 3]}`;
  const addresses = ports.slice(0, 3).map((port) => `127.0.0.1:${port}`);
  const program = (index: number): Program => {
    const flags = {
      name: `e${index}`,
      'data-dir': join(folder, `e${index}`),
      'listen-client-urls': `http://${addresses[index]}`,
      'advertise-client-urls': `http://${addresses[index]}`,
      'listen-peer-urls': peerUrl(index),
      'initial-advertise-peer-urls': peerUrl(index),
      'initial-cluster': [0, 1, 2].map((each) => `e${each}=${peerUrl(each)}`).join(','),
      'log-level': 'error',
    };
    const args = Object.entries(flags).map(([flag, value]) => `--${flag}=${value}`);
    const plainProgram = { command: ETCD_SERVER, args };
    return syncMs === 0 ? plainProgram : withSlowSyncs(plainProgram, syncMs);
  };
  const findLeader = async (): Promise<number> => {
    const output = await Promise.all(
      addresses.map(async (address) => (await fetch(`http://${address}/metrics`)).text()),
    );
    return output.findIndex((text) => /^etcd_server_is_leader 1$/m.test(text));
  };
  const cluster = new Cluster({ addresses, keyFile: null, program, findLeader });
  return awaitLeaderOrStop(cluster);
}

/** The program that drives a system. The caller adds the Target, in JSON, as the last argument. */
function driverProgram(name: SystemName, role: 'load' | 'watch' | 'hold'): Program {
  if (name === 'etcd (Go)') return { command: ETCD_LOAD, args: [role] };
  const args = [resolvePath(`./${role}.ts`), ...(name === 'etcd (Node)' ? ['--etcd3'] : [])];
  return { command: process.execPath, args };
}

export interface SystemUnderTest {
  readonly name: SystemName;
  readonly cluster: Cluster;
}

/** Starts a helper process that runs until it is stopped. */
export function startHelper({ name, cluster }: SystemUnderTest, role: 'watch' | 'hold'): ChildProcess {
  const { command, args } = driverProgram(name, role);
  const { addresses: servers, keyFile } = cluster;
  return start(command, [...args, JSON.stringify({ servers, keyFile } satisfies Target)]);
}

/**
 * A load generator process that lives as long as the cluster. Like a long-running application, it is measured after V8
 * has finished optimizing its code.
 */
class LoadGenerator {
  readonly #name: SystemName;
  readonly #child: ChildProcess;
  readonly #lines: AsyncIterator<string>;
  readonly #warmedUp = new Set<string>();

  constructor({ name, cluster }: SystemUnderTest) {
    const { command, args } = driverProgram(name, 'load');
    const { addresses: servers, keyFile } = cluster;
    this.#name = name;
    this.#child = start(command, [...args, JSON.stringify({ servers, keyFile } satisfies Target)]);
    this.#lines = stdoutLines(this.#child)[Symbol.asyncIterator]();
  }

  /**
   * The first workload of each kind gets a long warm-up, because V8 needs about 7 s to optimize the code in the
   * generator and the servers, and longer on slow cores.
   */
  #warmUpSeconds({ type, shared, size }: Workload, seconds: number): number {
    const kind = `${type} ${shared} ${size > 1_000}`;
    if (this.#warmedUp.has(kind)) return seconds / 10;
    this.#warmedUp.add(kind);
    if (seconds >= 3) return 14;
    return this.#warmedUp.size === 1 ? 7 : 2;
  }

  async run(work: Workload, seconds: number, onPhase: (phase: 'begin' | 'end') => void): Promise<Result> {
    const request: LoadRequest = { work, seconds, warmUpSeconds: this.#warmUpSeconds(work, seconds) };
    const reading = (async () => {
      for (;;) {
        const { value: line, done } = await this.#lines.next();
        if (done) throw new Error(`the load generator exited: ${stderrTail(this.#child)}`);
        if (line === 'begin' || line === 'end') onPhase(line);
        else if (line.startsWith('{')) return JSON.parse(line) as Result;
      }
    })();
    this.#child.stdin?.write(`${JSON.stringify(request)}\n`);
    return withTimeout(3 * seconds + 30, `${this.#name}, ${work.type}, ${work.clients} clients`, reading);
  }

  /** Ends the process so that its sessions close at once, instead of expiring half a minute later. */
  async end(): Promise<void> {
    this.#child.stdin?.end();
    await stop(this.#child, null);
  }

  kill(): Promise<void> {
    return stop(this.#child);
  }
}

/** Runs one workload on a system. `onPhase` is called at the start and at the end of the measured interval. */
export async function runLoad(
  system: SystemUnderTest,
  { work, seconds }: { work: Workload; seconds: number },
  onPhase: (phase: 'begin' | 'end') => void = () => {},
): Promise<Result> {
  const { generators } = system.cluster;
  const generator = generators.get(system.name) ?? new LoadGenerator(system);
  generators.set(system.name, generator);
  try {
    return await generator.run(work, seconds, onPhase);
  } catch (error) {
    generators.delete(system.name);
    await generator.kill();
    throw error;
  }
}
