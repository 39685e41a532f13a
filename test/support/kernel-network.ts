// Three servers, each in its own network namespace with this one as their router, and one agent beside the first. For
// tc and nft faults, which need real interfaces.
//
// Used by tests on this machine's kernel, and by netem-guest.ts in user-mode Linux.

import { execFileSync } from 'node:child_process';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { ClusterView, FaultView } from '../../agent/api.ts';
import { connect } from '../../core/index.ts';
import { TOKEN } from './agents.ts';
import {
  ENTRY,
  eventually,
  type Running,
  startProgram,
  type Teardown,
  temporaryFolder,
} from './processes.ts';

// npm puts programs of packages before the system's, and one of them is called nft.
const env = { PATH: '/usr/sbin:/usr/bin:/sbin:/bin' };
const ip = (...args: string[]): string => execFileSync('ip', args, { encoding: 'utf8', stdio: 'pipe', env });

const PREFIX = 'bramble-k';
const NODES = [1, 2, 3];
const hostOf = (node: number): string => `10.77.${node}.1`;
const addressOf = (node: number): string => `${hostOf(node)}:7700`;
const PEERS = NODES.map((node) => `n${node}=${addressOf(node)}`).join(',');

function makeNetwork(t: Teardown): void {
  const remove = (): void => {
    for (const node of NODES) {
      try {
        ip('netns', 'del', `${PREFIX}${node}`);
      } catch {
        // It was not there.
      }
    }
  };
  remove();
  t.teardown(remove);
  for (const node of NODES) {
    const name = `${PREFIX}${node}`;
    ip('netns', 'add', name);
    ip('link', 'add', name, 'type', 'veth', 'peer', 'name', 'eth0', 'netns', name);
    ip('addr', 'add', `10.77.${node}.254/24`, 'dev', name);
    ip('link', 'set', name, 'up');
    writeFileSync(`/proc/sys/net/ipv4/conf/${name}/forwarding`, '1');
    ip('-n', name, 'addr', 'add', `${hostOf(node)}/24`, 'dev', 'eth0');
    ip('-n', name, 'link', 'set', 'lo', 'up');
    ip('-n', name, 'link', 'set', 'eth0', 'up');
    ip('-n', name, 'route', 'add', 'default', 'via', `10.77.${node}.254`);
  }
}

/**
 * Returns server `at`'s metrics for its link to `peer`: the time since the last datagram, the round-trip time, and the
 * numbers of lost, duplicated and reordered datagrams.
 */
export interface Way {
  readonly silentMs: number;
  readonly roundTripMs: number;
  readonly lost: number;
  readonly duplicated: number;
  readonly reordered: number;
}

export class KernelNetwork {
  readonly #t: Teardown;
  readonly #folder: string;
  agent: Running | null = null;

  private constructor(t: Teardown) {
    this.#t = t;
    this.#folder = temporaryFolder(t);
  }

  static async start(t: Teardown): Promise<KernelNetwork> {
    const network = new KernelNetwork(t);
    makeNetwork(t);
    const servers = NODES.map((node) => {
      const where = ['--listen', addressOf(node), '--data', join(network.#folder, `n${node}`)];
      return network.#start(node, ['server', '--node', `n${node}`, '--peers', PEERS, '--insecure', ...where]);
    });
    await Promise.all(servers.map((server) => server.line(/"event":"listening"/)));
    writeFileSync(join(network.#folder, 'token'), TOKEN);
    await network.startAgent();
    return network;
  }

  #start(node: number, args: readonly string[]): Running {
    const inside = ['netns', 'exec', `${PREFIX}${node}`, process.execPath, ENTRY, ...args];
    return startProgram(this.#t, 'ip', inside);
  }

  async startAgent(): Promise<void> {
    const where = [
      '--listen',
      `${hostOf(1)}:7710`,
      '--server',
      addressOf(1),
      '--data',
      join(this.#folder, 'agent'),
    ];
    const token = ['--token-file', join(this.#folder, 'token')];
    this.agent = this.#start(1, ['agent', '--node', 'n1', '--insecure', ...where, ...token]);
    await this.agent.line(/"event":"listening"/);
    // The agent cannot partition the other servers before it knows them.
    await eventually(async () => (await this.view()).leader !== null, 'the agent knows a leader');
  }

  async killAgent(): Promise<void> {
    // `ip netns exec` has become the agent itself.
    this.agent?.kill('SIGKILL');
    await this.agent?.ended;
  }

  /** Kills the agent and its guard, so that no process is left to undo the faults. */
  async killAgentAndGuard(): Promise<void> {
    const parent = `\nPPid:\t${this.agent?.pid}\n`;
    const programs = readdirSync('/proc').filter((name) => /^\d+$/.test(name));
    const guard = programs.find((pid) => readFileSync(`/proc/${pid}/status`, 'latin1').includes(parent));
    // Stop the agent first, or it would replace its guard.
    this.agent?.kill('SIGSTOP');
    process.kill(Number(guard), 'SIGKILL');
    await this.killAgent();
  }

  async #ask(method: string, path: string, body?: unknown): Promise<unknown> {
    const response = await fetch(`http://${hostOf(1)}:7710${path}`, {
      method,
      headers: { authorization: `Bearer ${TOKEN}` },
      body: body === undefined ? null : JSON.stringify(body),
    });
    return response.json();
  }

  view(): Promise<ClusterView> {
    return this.#ask('GET', '/api/status') as Promise<ClusterView>;
  }

  /** Adds a fault. If the agent refuses it, this rejects with the reason. */
  async add(body: unknown): Promise<FaultView> {
    const answer = (await this.#ask('POST', '/api/faults', body)) as FaultView | { error: Error };
    if ('error' in answer) throw new Error(answer.error.message);
    return answer;
  }

  async clear(): Promise<void> {
    await this.#ask('DELETE', '/api/faults');
  }

  async faults(): Promise<readonly FaultView[]> {
    return ((await this.#ask('GET', '/api/faults?here=1')) as { faults: readonly FaultView[] }).faults;
  }

  async way(at: number, peer: number): Promise<Way> {
    const client = await connect({ servers: [addressOf(at)], insecure: true });
    try {
      const metrics = (await client.status()).servers[0]?.status?.metrics ?? [];
      const value = (name: string): number =>
        metrics.find((metric) => metric.name === `${name}.n${peer}`)?.value ?? Number.NaN;
      return {
        silentMs: value('peer_silent_ms'),
        roundTripMs: value('peer_round_trip_ms'),
        lost: value('peer_lost'),
        duplicated: value('peer_duplicated'),
        reordered: value('peer_reordered'),
      };
    } finally {
      await client.close();
    }
  }

  /** Makes every server silently lose larger packets, both incoming and outgoing. */
  narrow(packetBytes: number): void {
    const rule = `meta l4proto udp meta length > ${packetBytes} counter drop`;
    const chain = (hook: string): string =>
      `chain ${hook} { type filter hook ${hook} priority 0; ${rule}; }\n`;
    const table = `table inet narrow {\n${chain('input')}${chain('output')}}`;
    for (const node of NODES) ip('netns', 'exec', `${PREFIX}${node}`, 'nft', table);
  }

  get servers(): readonly string[] {
    return NODES.map(addressOf);
  }

  /** Runs a command beside the first server. */
  inside(...command: string[]): string {
    return ip('netns', 'exec', `${PREFIX}1`, ...command);
  }
}
