// Runs the same faults against `bramble vip` or keepalived, on three network namespaces with dnsmasq. As root:
//
//   node_modules/.bin/node bench/vip.ts bramble|keepalived [ROUNDS]
//
// It runs in network and PID namespaces of its own, so nothing is left however it ends.

import { type ChildProcess, execFileSync, spawn, spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { loadavg, tmpdir } from 'node:os';
import { join } from 'node:path';
import process from 'node:process';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect } from '../core/index.ts';
import { findProgram } from '../core/node/programs.ts';
import { formatSpread } from './format.ts';
import { type Spread, spread } from './results.ts';
import { VipObserver } from './vip-observer.ts';

const VIP = '10.0.0.53';
const ADDRESSES = ['10.0.0.11', '10.0.0.12', '10.0.0.13'];
/** How long each fault lasts, unless the takeover needs longer. */
const FAULT_MS = 8_000;
const RECOVERY_MS = 3_000;
const WAIT_MS_MAX = 60_000;
const BRAMBLE = `'${process.execPath}' '${join(import.meta.dirname, '../bin/main.js')}'`;
const ENVIRONMENT = {
  PATH: '/usr/sbin:/usr/bin',
  BRAMBLE_KEY_FILE: 'cluster.key',
  BRAMBLE_SERVERS: ADDRESSES.join(),
};

const [system = '', rounds = '5'] = process.argv.slice(2);
const shell = (line: string): void =>
  void execFileSync('sh', ['-ec', line], { env: ENVIRONMENT, stdio: 'pipe' });

type Role = 'network' | 'service' | 'server' | 'daemon';

class Host {
  readonly name: string;
  readonly processes = new Map<Role, ChildProcess>();
  readonly #commands: Partial<Record<Role, string>>;

  constructor(address: string, index: number) {
    const name = `n${index}`;
    this.name = name;
    shell(`ip netns add ${name}; ip link add ${name} type veth peer name eth0 netns ${name}
      ip link set ${name} master lan up; ip -n ${name} address add ${address}/24 dev eth0
      ip -n ${name} link set lo up; ip -n ${name} link set eth0 up`);
    const check = `/usr/bin/pgrep -F /run/${name}.dns`;
    // The timers are keepalived's defaults. Its check and `nopreempt` match bramble's behaviour.
    const config = `global_defs {; script_user root; enable_script_security; }
      vrrp_script dns {; script "${check}"; interval 1; fall 3; rise 1; }
      vrrp_instance vip {; interface eth0; virtual_router_id 53; priority ${100 - index}; nopreempt
        virtual_ipaddress {; ${VIP}; }; track_script {; dns; }; }\n`;
    writeFileSync(`/run/${name}.conf`, config.replaceAll(';', '\n'));
    const peers = ADDRESSES.map((peer, number) => `n${number}=${peer}`).join();
    this.#commands = {
      network: 'sleep infinity',
      service: `dnsmasq -k -C /dev/null --no-resolv --pid-file=/run/${name}.dns --txt-record=example.org,${name}`,
      ...(system === 'bramble'
        ? {
            server: `${BRAMBLE} server --listen ${address} --data ${name} --peers ${peers}`,
            daemon: `${BRAMBLE} vip ${VIP} --check '${check}'`,
          }
        : { daemon: `keepalived -nP -f /run/${name}.conf -p /run/${name}.pid -r /run/${name}.vrrp` }),
    };
    this.repair();
  }

  /** Ends every fault, and starts the processes that are not running. */
  repair(): void {
    shell(`ip link set ${this.name} master lan; ip netns exec ${this.name} nft flush ruleset`);
    this.signal('SIGCONT', 'daemon');
    // Nothing reaps a killed keepalived's child here, so its PID file would seem valid.
    if (!this.processes.has('daemon')) shell(`rm -f /run/${this.name}.pid /run/${this.name}.vrrp`);
    for (const [role, command] of Object.entries(this.#commands) as [Role, string][]) {
      if (this.processes.has(role)) continue;
      // The priority is that of bramble's units.
      const line = `exec nice -n -10 nsenter --net=/run/netns/${this.name} ${command}`;
      const child = spawn('sh', ['-c', line], { env: ENVIRONMENT, detached: true, stdio: 'ignore' });
      this.processes.set(
        role,
        child.on('exit', () => this.processes.delete(role)),
      );
    }
  }

  /** Signals whole process groups, because keepalived has two processes. */
  signal(signal: NodeJS.Signals, ...roles: Role[]): void {
    for (const pid of roles.flatMap((role) => this.processes.get(role)?.pid ?? []))
      process.kill(-pid, signal);
  }

  cutPower(): void {
    this.signal('SIGKILL', 'daemon', 'server', 'service');
    shell(`ip link set ${this.name} nomaster; ip -n ${this.name} address flush to ${VIP}`);
  }

  partition(): void {
    const chain = (hook: string, rule: string) =>
      `chain ${hook} { type filter hook ${hook} priority 0; ${rule} drop; };`;
    const chains =
      chain('input', `iif eth0 ip saddr { ${ADDRESSES} }`) +
      chain('output', `oif eth0 ip daddr { ${ADDRESSES}, 224.0.0.18 }`);
    shell(`echo 'table ip cut { ${chains} }' | ip netns exec ${this.name} nft -f -`);
  }
}

const FAULTS: readonly { title: string; isLeader?: true; inject(host: Host): void }[] = [
  { title: 'planned move', inject: (host) => host.processes.get('daemon')?.kill('SIGTERM') },
  { title: 'node dies', inject: (host) => host.cutPower() },
  { title: 'node dies, and was the Raft leader', isLeader: true, inject: (host) => host.cutPower() },
  { title: 'daemon is killed', inject: (host) => host.signal('SIGKILL', 'daemon') },
  { title: 'daemon freezes', inject: (host) => host.signal('SIGSTOP', 'daemon') },
  { title: 'dnsmasq stops', inject: (host) => host.signal('SIGKILL', 'service') },
  { title: 'partition from the peers', inject: (host) => host.partition() },
];

async function until(description: string, condition: () => boolean | Promise<boolean>): Promise<void> {
  for (const deadline = performance.now() + WAIT_MS_MAX; !(await condition()); await sleep(100))
    if (performance.now() > deadline) throw new Error(`Timed out waiting until ${description}`);
}

async function measure(): Promise<void> {
  shell(`mount -t tmpfs -o mode=755 run /run; ip link set lo up; ip link add lan address 02:00:00:00:00:01 up type bridge
    ip address add 10.0.0.1/24 dev lan; ${BRAMBLE} key new cluster.key`);
  const hosts = ADDRESSES.map((address, index) => new Host(address, index));
  const observer = new VipObserver(
    VIP,
    new Map(hosts.map(({ name, processes }) => [name, processes.get('network')?.pid as number])),
  );
  const client =
    system === 'bramble'
      ? await connect({ servers: ADDRESSES, keyFile: 'cluster.key', timeoutMs: WAIT_MS_MAX })
      : null;
  const summary = (values: number[]): string => formatSpread(spread(values) as Spread);
  console.log(`| ${system}: fault | outage, s | two holders, s | load average |\n|---|--:|--:|--:|`);
  for (const { title, isLeader = false, inject } of FAULTS) {
    const [outages, overlaps, loads]: [number[], number[], number[]] = [[], [], []];
    for (let round = 0; round < Number(rounds); round++) {
      await until(
        'two nodes stand by',
        async () => client === null || (await client.locks.list())[0]?.waiters.length === 2,
      );
      await until('one node serves', () => observer.holders().join() === observer.responder);
      const holder = hosts.find(({ name }) => name === observer.responder) as Host;
      const leader = hosts.find((host) => (host === holder) === isLeader) as Host;
      await until(
        'the leader has moved',
        async () => (await client?.members.transferLeader(leader.name).catch(() => false)) !== false,
      );
      // Both systems have a period of one second, so the fault comes at a random phase.
      await sleep(RECOVERY_MS + Math.random() * 1_000);
      observer.takeOutageMs();
      observer.overlapMs = 0;
      inject(holder);
      await Promise.all([
        sleep(FAULT_MS),
        until('another node serves', () => observer.responder !== holder.name),
      ]);
      outages.push(observer.takeOutageMs() / 1_000);
      overlaps.push(observer.overlapMs / 1_000);
      loads.push(loadavg()[0] as number);
      holder.repair();
    }
    console.log(`| ${title} | ${[outages, overlaps, loads].map(summary).join(' | ')} |`);
  }
}

// Process 1 ignores a signal that has no handler. The outer process waits for it, and then removes the folder.
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => process.exit(1));
if (process.pid === 1) {
  await measure();
  process.exit(0);
}
const tools = ['nft', 'dnsmasq', system === 'bramble' ? 'arping' : 'keepalived'];
if (
  !['bramble', 'keepalived'].includes(system) ||
  !(Number(rounds) >= 1) ||
  tools.some((name) => !findProgram(name))
) {
  console.error(
    'Usage: vip.ts bramble|keepalived [ROUNDS]. Needs root, nftables, dnsmasq-base, iputils-arping and keepalived.',
  );
  process.exit(2);
}
const folder = mkdtempSync(join(tmpdir(), 'bramble-vip-'));
const namespaces = ['--net', '--pid', '--mount-proc', '--kill-child'];
process.exitCode =
  spawnSync('unshare', [...namespaces, ...process.argv], { cwd: folder, stdio: 'inherit' }).status ?? 1;
rmSync(folder, { recursive: true });
