// The systems that are measured: servers on loopback with real disks, and what drives them.

import { type ChildProcess, execFileSync } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { bundleProgram } from '../deploy/build/bundle.ts';
import { connectCounted } from './client.ts';
import { ETCD_LOAD, ETCD_SERVER } from './etcd.ts';
import { freePorts, lastWords, linesOf, pause, start, stop, within } from './processes.ts';
import { type Program, SEPARATE_SYNCS, withSlowSyncs } from './slow-syncs.ts';
import type { Order, Result, Target, Work } from './works.ts';

const here = (name: string): string => fileURLToPath(new URL(name, import.meta.url));
const ENTRY = here('../bin/main.js');

/** A way to drive a cluster: etcd has two, its own client and the one that Node programs use. */
export type SystemName = 'bramble' | 'etcd (Go)' | 'etcd (Node)';

export class Cluster {
  readonly addresses: readonly string[];
  readonly keyFile: string | null;
  readonly members: ChildProcess[];
  readonly generators = new Map<SystemName, Generator>();
  readonly #program: (index: number) => Program;
  readonly #leads: () => Promise<number>;

  constructor(options: {
    addresses: readonly string[];
    keyFile: string | null;
    program: (index: number) => Program;
    leads: () => Promise<number>;
  }) {
    this.addresses = options.addresses;
    this.keyFile = options.keyFile;
    this.#program = options.program;
    this.#leads = options.leads;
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
      const index = await this.#leads().catch(() => -1);
      if (index >= 0) return index;
      await pause(50);
    }
    const said = this.members.map(lastWords).join('\n').trim();
    throw new Error(`no leader with all followers within 60 s; they said: ${said}`);
  }

  async restart(index: number): Promise<void> {
    const member = this.members[index];
    if (member !== undefined) await stop(member);
    this.members[index] = this.#start(index);
  }

  /** Ends the load generators. Once this resolves, their sessions are gone from the cluster. */
  async rest(): Promise<void> {
    const ending = [...this.generators.values()].map((generator) => generator.end());
    this.generators.clear();
    await Promise.all(ending);
  }

  async stop(signal: NodeJS.Signals = 'SIGKILL'): Promise<void> {
    const loading = [...this.generators.values()].map((generator) => generator.kill());
    await Promise.all([...loading, ...this.members.map((member) => stop(member, signal))]);
  }
}

async function ready(cluster: Cluster): Promise<Cluster> {
  try {
    await cluster.leader();
    return cluster;
  } catch (error) {
    await cluster.stop();
    throw error;
  }
}

const bundled = (programs: string): string => join(programs, 'main.js');

/** Builds the program as it is shipped. If it ran from its sources, Node's compiler would stay in memory. */
export async function buildBramble(programs: string): Promise<void> {
  writeFileSync(bundled(programs), await bundleProgram({ version: 'bench', commit: '' }, {}, true));
}

interface BrambleOptions {
  /** The folder that buildBramble was given; without it the servers run from the sources. */
  readonly programs?: string;
  readonly servers?: number;
  /** Flags for Node. */
  readonly flags?: readonly string[];
  /** How long each synced write is held up. */
  readonly syncMs?: number;
}

/** Starts a bramble cluster whose datagrams are sealed. */
export async function startBramble(
  folder: string,
  { programs, servers = 3, flags = [], syncMs = 0 }: BrambleOptions = {},
): Promise<Cluster> {
  const entry = programs === undefined ? ENTRY : bundled(programs);
  mkdirSync(folder, { recursive: true });
  const addresses = (await freePorts(servers)).map((port) => `127.0.0.1:${port}`);
  const peers = addresses.map((address, index) => `n${index + 1}=${address}`).join(',');
  const keyFile = join(folder, 'cluster.key');
  execFileSync(process.execPath, [ENTRY, 'key', 'new', keyFile], { stdio: 'ignore' });
  const program = (index: number): Program => {
    const node = `n${index + 1}`;
    const where = ['--node', node, '--listen', addresses[index] ?? '', '--data', join(folder, node)];
    const server = [entry, 'server', ...where, '--peers', peers, '--key-file', keyFile];
    const fast = { command: process.execPath, args: [...flags, ...server] };
    if (syncMs === 0) return fast;
    return withSlowSyncs({ ...fast, args: ['--import', SEPARATE_SYNCS, ...fast.args] }, syncMs);
  };
  const leads = async (): Promise<number> => {
    const { client } = await connectCounted(addresses, keyFile, 3_000);
    try {
      const { leader, members } = await client.status();
      const isWhole =
        members.length === servers && members.every((member) => member.voter && member.reachable);
      return leader === null || !isWhole ? -1 : Number(leader.slice(1)) - 1;
    } finally {
      await client.close();
    }
  };
  const cluster = new Cluster({ addresses, keyFile, program, leads });
  return ready(cluster);
}

export async function startEtcd(
  folder: string,
  { syncMs = 0 }: { readonly syncMs?: number } = {},
): Promise<Cluster> {
  mkdirSync(folder, { recursive: true });
  const ports = await freePorts(6);
  const peerOf = (index: number): string => `http://127.0.0.1:${ports[index + 3]}`;
  const addresses = ports.slice(0, 3).map((port) => `127.0.0.1:${port}`);
  const program = (index: number): Program => {
    const flags = {
      name: `e${index}`,
      'data-dir': join(folder, `e${index}`),
      'listen-client-urls': `http://${addresses[index]}`,
      'advertise-client-urls': `http://${addresses[index]}`,
      'listen-peer-urls': peerOf(index),
      'initial-advertise-peer-urls': peerOf(index),
      'initial-cluster': [0, 1, 2].map((each) => `e${each}=${peerOf(each)}`).join(','),
      'log-level': 'error',
    };
    const args = Object.entries(flags).map(([flag, value]) => `--${flag}=${value}`);
    const fast = { command: ETCD_SERVER, args };
    return syncMs === 0 ? fast : withSlowSyncs(fast, syncMs);
  };
  const leads = async (): Promise<number> => {
    const said = await Promise.all(
      addresses.map(async (address) => (await fetch(`http://${address}/metrics`)).text()),
    );
    return said.findIndex((text) => /^etcd_server_is_leader 1$/m.test(text));
  };
  const cluster = new Cluster({ addresses, keyFile: null, program, leads });
  return ready(cluster);
}

/** The program that drives a system. The caller adds the Target, in JSON, as the last argument. */
function driver(name: SystemName, role: 'load' | 'watch' | 'hold'): Program {
  if (name === 'etcd (Go)') return { command: ETCD_LOAD, args: [role] };
  const args = [here(`./${role}.ts`), ...(name === 'etcd (Node)' ? ['--etcd3'] : [])];
  return { command: process.execPath, args };
}

export interface Driven {
  readonly name: SystemName;
  readonly cluster: Cluster;
}

/** Starts a program that goes on until it is stopped. */
export function drive({ name, cluster }: Driven, role: 'watch' | 'hold'): ChildProcess {
  const { command, args } = driver(name, role);
  const { addresses: servers, keyFile } = cluster;
  return start(command, [...args, JSON.stringify({ servers, keyFile } satisfies Target)]);
}

/**
 * A process that puts load on a cluster and lives as long as the cluster. Users' programs live long too, and in a new
 * process V8 is still compiling.
 */
class Generator {
  readonly #name: SystemName;
  readonly #child: ChildProcess;
  readonly #lines: AsyncIterator<string>;
  readonly #known = new Set<string>();

  constructor({ name, cluster }: Driven) {
    const { command, args } = driver(name, 'load');
    const { addresses: servers, keyFile } = cluster;
    this.#name = name;
    this.#child = start(command, [...args, JSON.stringify({ servers, keyFile } satisfies Target)]);
    this.#lines = linesOf(this.#child)[Symbol.asyncIterator]();
  }

  /**
   * The first workload of a kind gets a long warm-up: V8 compiles for 7 s, here and in the servers, and longer on slow
   * cores.
   */
  #warmUpSeconds({ type, shared, size }: Work, seconds: number): number {
    const kind = `${type} ${shared} ${size > 1_000}`;
    if (this.#known.has(kind)) return seconds / 10;
    this.#known.add(kind);
    if (seconds >= 3) return 14;
    return this.#known.size === 1 ? 7 : 2;
  }

  async run(work: Work, seconds: number, on: (moment: 'begin' | 'end') => void): Promise<Result> {
    const order: Order = { work, seconds, warmUpSeconds: this.#warmUpSeconds(work, seconds) };
    const reading = (async () => {
      for (;;) {
        const { value: line, done } = await this.#lines.next();
        if (done) throw new Error(`the load generator ended: ${lastWords(this.#child)}`);
        if (line === 'begin' || line === 'end') on(line);
        else if (line.startsWith('{')) return JSON.parse(line) as Result;
      }
    })();
    this.#child.stdin?.write(`${JSON.stringify(order)}\n`);
    return within(3 * seconds + 30, `${this.#name}, ${work.type}, ${work.clients} clients`, reading);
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

/** Runs one workload on a system. `on` is called when the measured time begins and when it ends. */
export async function load(
  system: Driven,
  { work, seconds }: { work: Work; seconds: number },
  on: (moment: 'begin' | 'end') => void = () => {},
): Promise<Result> {
  const { generators } = system.cluster;
  const generator = generators.get(system.name) ?? new Generator(system);
  generators.set(system.name, generator);
  try {
    return await generator.run(work, seconds, on);
  } catch (error) {
    generators.delete(system.name);
    await generator.kill();
    throw error;
  }
}
