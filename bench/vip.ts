// Runs the same faults against `bramble vip` and keepalived, each on three network namespaces with dnsmasq. As root:
//
//   node_modules/.bin/node bench/vip.ts [ROUNDS]
//
// Each system runs in network and PID namespaces of its own, so nothing is left however it ends.

import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { loadavg, tmpdir } from 'node:os';
import { join } from 'node:path';
import process from 'node:process';
import { json } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect } from '../core/index.ts';
import { findProgram, programPath } from '../core/node/programs.ts';
import { lockOfAddress } from '../service-manager/records/names.ts';
import { formatSpread } from './format.ts';
import { type Spread, spread } from './results.ts';
import { VipObserver } from './vip-observer.ts';

const VIP = '10.0.0.53';
const ADDRESSES = ['10.0.0.11', '10.0.0.12', '10.0.0.13'];
const PREFERRED = 'n0';
const PREFER_AFTER_SECONDS = 2;
/** The duration of the faults that can cause two holders. The others end with the takeover. */
const FAULT_MS = 8_000;
const RECOVERY_MS = 2_000;
const WAIT_MS_MAX = 60_000;
const BRAMBLE = `'${process.execPath}' '${join(import.meta.dirname, '../bin/main.js')}'`;
const ENVIRONMENT = {
  PATH: '/usr/sbin:/usr/bin',
  BRAMBLE_KEY_FILE: 'cluster.key',
  BRAMBLE_SERVERS: ADDRESSES.join(),
};

const [rounds = '3', system = ''] = process.argv.slice(2);
const shell = (line: string): void =>
  void execFileSync('sh', ['-ec', line], { env: ENVIRONMENT, stdio: 'pipe' });

type Role = 'network' | 'service' | 'server' | 'daemon';

interface Row {
  readonly outages: number[];
  readonly overlaps: number[];
}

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
            daemon: `${BRAMBLE} vip ${VIP} --check '${check}' --client-name ${name}`,
          }
        : {
            daemon: `${programPath('keepalived')} -nP -f /run/${name}.conf -p /run/${name}.pid -r /run/${name}.vrrp`,
          }),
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

  /** Whether the daemon has received SIGTERM, and still runs. */
  get isStopping(): boolean {
    return this.processes.get('daemon')?.killed === true;
  }

  stopDaemon(): void {
    this.processes.get('daemon')?.kill('SIGTERM');
  }

  /** In keepalived, the preferred node is the one with the highest priority. */
  async restartWithPreference(): Promise<void> {
    this.stopDaemon();
    await until('the daemon has stopped', () => !this.isStopping);
    shell(`sed -i 's/nopreempt/preempt_delay ${PREFER_AFTER_SECONDS}/' /run/${this.name}.conf`);
    if (system === 'bramble')
      this.#commands.daemon += ` --prefer ${PREFERRED} --prefer-after ${PREFER_AFTER_SECONDS}s`;
    this.repair();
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

interface Fault {
  readonly title: string;
  readonly isLeader?: true;
  /** The measurement covers the return of the repaired holder. Such a fault comes last, since it changes the settings. */
  readonly isReturn?: true;
  readonly durationMs?: number;
  inject(host: Host): void;
}

const FAULTS: readonly Fault[] = [
  { title: 'planned move', inject: (host) => host.stopDaemon() },
  { title: 'node dies', inject: (host) => host.cutPower() },
  { title: 'node dies, and was the Raft leader', isLeader: true, inject: (host) => host.cutPower() },
  { title: 'dnsmasq stops', inject: (host) => host.signal('SIGKILL', 'service') },
  { title: 'daemon is killed', durationMs: FAULT_MS, inject: (host) => host.signal('SIGKILL', 'daemon') },
  { title: 'daemon freezes', durationMs: FAULT_MS, inject: (host) => host.signal('SIGSTOP', 'daemon') },
  { title: 'partition from the peers', durationMs: FAULT_MS, inject: (host) => host.partition() },
  { title: 'return to the preferred node', isReturn: true, inject: (host) => host.stopDaemon() },
];

async function until(description: string, condition: () => boolean | Promise<boolean>): Promise<void> {
  for (const deadline = performance.now() + WAIT_MS_MAX; !(await condition()); await sleep(100))
    if (performance.now() > deadline) throw new Error(`Timed out waiting until ${description}`);
}

/** Injects one fault, and returns when it is time to repair it. */
async function runFault(fault: Fault, holder: Host, observer: VipObserver): Promise<void> {
  fault.inject(holder);
  await Promise.all([
    sleep(fault.durationMs ?? 0),
    until('another node serves', () => observer.responder !== holder.name),
  ]);
  if (fault.isReturn) {
    observer.takeOutageMs();
    observer.overlapMs = 0;
    await until('the daemon has stopped', () => !holder.isStopping);
    holder.repair();
    await until('the preferred node serves', () => observer.responder === holder.name);
  }
  // An overlap may outlast the first response of the new holder.
  if (fault.isReturn) await until('one node has the address', () => observer.holders().length === 1);
}

async function measure(): Promise<Row[]> {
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
  const rows: Row[] = [];
  for (const fault of FAULTS) {
    if (fault.isReturn) {
      await Promise.all(hosts.map((host) => host.restartWithPreference()));
      await until('the preferred node has the address', () => observer.holders().join() === PREFERRED);
    }
    const row: Row = { outages: [], overlaps: [] };
    for (let round = 0; round < Number(rounds); round++) {
      await until(
        'two nodes stand by',
        async () => client === null || (await client.locks.find(lockOfAddress(VIP)))?.waiters.length === 2,
      );
      await until('one node serves', () => observer.holders().join() === observer.responder);
      const holder = hosts.find(({ name }) => name === observer.responder) as Host;
      const leader = hosts.find((host) => (host === holder) === (fault.isLeader ?? false)) as Host;
      await until(
        'the leader has moved',
        async () => (await client?.members.transferLeader(leader.name).catch(() => false)) !== false,
      );
      // Both systems have a period of one second, so the fault comes at a random phase.
      await sleep(RECOVERY_MS + Math.random() * 1_000);
      observer.takeOutageMs();
      observer.overlapMs = 0;
      await runFault(fault, holder, observer);
      row.outages.push(observer.takeOutageMs() / 1_000);
      row.overlaps.push(observer.overlapMs / 1_000);
      await until('the daemon has stopped', () => !holder.isStopping);
      holder.repair();
    }
    console.error(`${system}: ${fault.title}`);
    rows.push(row);
  }
  return rows;
}

/** Runs `measure` for one system, as process 1 of new namespaces. */
async function measureInNamespaces(name: string): Promise<Row[]> {
  const cwd = mkdtempSync(join(tmpdir(), 'bramble-vip-'));
  process.on('exit', () => rmSync(cwd, { recursive: true }));
  const namespaces = ['--net', '--pid', '--mount-proc', '--kill-child'];
  const args = [...namespaces, process.execPath, import.meta.filename, rounds, name];
  const child = spawn('unshare', args, { cwd, stdio: ['ignore', 'pipe', 'inherit'] });
  process.prependListener('exit', () => child.kill('SIGKILL'));
  return (await json(child.stdout)) as Row[];
}

// Process 1 ignores a signal that has no handler, and the outer process must run its exit handlers.
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => process.exit(1));
if (system !== '' && process.pid === 1) {
  writeFileSync(1, JSON.stringify(await measure()));
  process.exit(0);
}
if (!(Number(rounds) >= 1) || ['nft', 'dnsmasq', 'arping', 'keepalived'].some((name) => !findProgram(name))) {
  console.error('Usage: vip.ts [ROUNDS]. Needs root, nftables, dnsmasq-base, iputils-arping and keepalived.');
  process.exit(2);
}
const results = await Promise.all(['bramble', 'keepalived'].map(measureInNamespaces));
console.log(
  '| fault | outage: bramble | keepalived | two holders: bramble | keepalived |\n|---|--:|--:|--:|--:|',
);
for (const [index, { title }] of FAULTS.entries()) {
  const cells = (['outages', 'overlaps'] as const).flatMap((column) =>
    results.map((rows) => formatSpread(spread((rows[index] as Row)[column]) as Spread)),
  );
  console.log(`| ${title} | ${cells.join(' | ')} |`);
}
console.log(`\n${rounds} rounds. Load average over five minutes: ${loadavg()[1]?.toFixed(1)}`);
