// Where the servers run. On the bridge, each has a network namespace of its own, and this process and its clients have
// another. All these namespaces end with the run, however it ends.

import { execFileSync } from 'node:child_process';
import { programPath } from '#core/node/programs.ts';
import { firstOutputLine, type Program } from './processes.ts';

export const BRIDGE_MTU = 1_500;
export const VIRTUAL_ADDRESS = '10.0.0.53';
const HOSTS = ['10.0.0.11', '10.0.0.12', '10.0.0.13'];
const CLIENTS_HOST = '10.0.0.2';
/** Set in the process that runs in the new namespaces. */
const INSIDE_VARIABLE = 'BENCH_IN_NAMESPACES';
const UNSHARE_FLAGS = ['--net', '--mount'];
/** The bucket must hold TCP's largest segment, which has 64 KiB. */
const GIGABIT_QDISC = 'tbf rate 1gbit burst 128k latency 20ms';

export interface Network {
  readonly name: 'bridge' | 'loopback';
  /** The IP address of the server with this index. */
  host(index: number): string;
  /** Makes a program run on that server's host. It keeps its process id. */
  on(index: number, program: Program): Program;
}

export const LOOPBACK: Network = { name: 'loopback', host: () => '127.0.0.1', on: (_, program) => program };

const BRIDGE: Network = {
  name: 'bridge',
  host: (index) => HOSTS[index] as string,
  on: (index, { command, args }) => ({
    command: 'nsenter',
    args: [`--net=/run/netns/n${index}`, programPath(command), ...args],
  }),
};

export const isInNamespaces = (): boolean => process.env[INSIDE_VARIABLE] !== undefined;

/** Returns the reason why the servers cannot run on a bridge, or null. */
export function bridgeUnavailableReason(): string | null {
  if (process.getuid?.() !== 0) return 'network namespaces need root';
  return firstOutputLine(
    'unshare',
    ...UNSHARE_FLAGS,
    programPath('ip'),
    'link',
    'add',
    'lan',
    'type',
    'bridge',
  ) === null
    ? 'unshare or ip is missing, or may not create a bridge'
    : null;
}

function runScript(input: string): void {
  execFileSync('sh', ['-e'], { input, env: { PATH: '/usr/sbin:/usr/bin:/sbin:/bin' } });
}

/**
 * Makes the links plain, or restores them. On a plain link, every system's data crosses the bridge in single packets,
 * which only their receiver merges (GRO). The bridge's own interface cannot do that, so the clients move to a veth.
 */
function setPlainLinks(isPlain: boolean): void {
  const [offload, gro] = isPlain ? ['off', 'on'] : ['on', 'off'];
  const features = `tso ${offload} tx-udp-segmentation ${offload} tx-gso-list ${offload}`;
  const servers = HOSTS.map(
    (_, index) => `ethtool -K n${index} ${features}
      ip netns exec n${index} ethtool -K eth0 ${features} gro ${gro}
      ip -n n${index} neighbour flush all`,
  );
  const clients = isPlain
    ? `ip link add clients mtu ${BRIDGE_MTU} type veth peer name clients-port mtu ${BRIDGE_MTU}
      ethtool -K clients ${features} gro on
      ethtool -K clients-port ${features}
      ip link set clients-port master lan up
      ip link set clients up
      ip link set lan arp off
      ip address delete ${CLIENTS_HOST}/24 dev lan
      ip address add ${CLIENTS_HOST}/24 dev clients`
    : `ip link delete clients
      ip link set lan arp on
      ip address add ${CLIENTS_HOST}/24 dev lan`;
  runScript([clients, ...servers].join('\n'));
}

/**
 * Gives each server a plain link of 1 Gbit/s in each direction, like a Raspberry Pi's port, until `work` ends.
 */
export async function withGigabitLinks(work: () => Promise<void>): Promise<void> {
  const change = (verb: string, qdisc = ''): void =>
    runScript(
      HOSTS.map(
        (_, index) => `tc qdisc ${verb} dev n${index} root ${qdisc}
          tc -n n${index} qdisc ${verb} dev eth0 root ${qdisc}`,
      ).join('\n'),
    );
  setPlainLinks(true);
  change('add', GIGABIT_QDISC);
  await work().finally(() => {
    change('delete');
    setPlainLinks(false);
  });
}

/** Returns the reason why `withGigabitLinks` cannot work on this network, or null. */
export function gigabitUnavailableReason(network: Network): string | null {
  if (network !== BRIDGE) return 'limiting the links needs the bridge';
  if (firstOutputLine(programPath('ethtool'), '--version') === null) return 'plain links need ethtool';
  const qdisc = `qdisc add dev lo root ${GIGABIT_QDISC}`.split(' ');
  return firstOutputLine('unshare', '--net', programPath('tc'), ...qdisc) === null
    ? 'tc or its tbf qdisc is missing'
    : null;
}

/** Replaces this process by the same command in new namespaces. There, it builds the bridge and returns. */
export function enterBridge(): Network {
  if (!isInNamespaces()) {
    const command = [process.execPath, ...process.execArgv, ...process.argv.slice(1)];
    const environment = { ...process.env, [INSIDE_VARIABLE]: '1' };
    process.execve?.(programPath('unshare'), ['unshare', ...UNSHARE_FLAGS, ...command], environment);
    throw new Error('Cannot enter the network namespaces: this system lacks process.execve');
  }
  const hosts = HOSTS.map(
    (host, index) => `ip netns add n${index}
      ip link add n${index} mtu ${BRIDGE_MTU} type veth peer name eth0 mtu ${BRIDGE_MTU} netns n${index}
      ip link set n${index} master lan up
      ip -n n${index} address add ${host}/24 dev eth0
      ip -n n${index} link set eth0 up
      ip -n n${index} link set lo up`,
  );
  // The first command fails in a namespace that has been used, so the variable alone never changes a real machine.
  const input = `test "$(ip -o link show up)" = ''
    mount -t tmpfs none /run
    ip link set lo up
    ip link add lan mtu ${BRIDGE_MTU} type bridge
    ip address add ${CLIENTS_HOST}/24 dev lan
    ip link set lan up
    ${hosts.join('\n')}`;
  runScript(input);
  return BRIDGE;
}
