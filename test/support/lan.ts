// A switch and machines as anonymous network namespaces, with a cluster on the first three, for virtual addresses.
// Nothing connects them to this machine's network, and they vanish with the test's processes.

import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { setPriority } from 'node:os';
import { join } from 'node:path';
import process from 'node:process';
import { ROOT } from '../../deploy/build/places.ts';
import {
  ENTRY,
  eventually,
  type Running,
  startProgram,
  type Teardown,
  temporaryFolder,
} from './processes.ts';

export const NODES = ['pi1', 'pi2', 'pi3'] as const;
export const SUBNET = '192.168.1';
// npm puts programs of packages before the system's, and one of them is called nft.
const PATH = '/usr/sbin:/usr/bin:/sbin:/bin';
const SERVERS = NODES.map((_, index) => `${SUBNET}.${11 + index}`);

export type Machine = (typeof NODES)[number] | 'laptop' | 'switch';

/** The longest time without a holder that the manual allows while a node qualifies. */
export function documentedVacancyMs(): number {
  const page = readFileSync(join(ROOT, 'docs/recipes/virtual-ip.md'), 'utf8');
  return Number(/vacant for at most (\d+) s/.exec(page)![1]) * 1_000;
}

export class Lan {
  /** The PID of a process in each machine's namespace. */
  readonly networks = new Map<Machine, number>();

  static async open(t: Teardown): Promise<Lan> {
    // The daemons inherit the priority of their units, and a busy machine does not interrupt the sampling.
    setPriority(-10);
    const lan = new Lan();
    for (const machine of ['switch', 'laptop', ...NODES] as const) {
      const keeper = startProgram(t, 'unshare', ['--net', 'sh', '-c', 'echo; exec cat'], { keepStdin: true });
      await keeper.line(/^$/);
      lan.networks.set(machine, keeper.pid);
    }
    lan.shell('switch', `ip link add lan up type bridge; ip address add ${SUBNET}.1/24 dev lan`);
    for (const [index, machine] of (['laptop', ...NODES] as const).entries()) {
      const peer = `peer name eth0 netns ${lan.networks.get(machine)}`;
      lan.shell('switch', `ip link add ${machine} up master lan type veth ${peer}`);
      lan.shell(
        machine,
        `ip link set lo up; ip link set eth0 up; ip address add ${SUBNET}.${10 + index}/24 dev eth0`,
      );
    }
    const peers = NODES.map((node, index) => `${node}=${SERVERS[index]}`).join();
    for (const [index, node] of NODES.entries())
      lan.bramble(t, node, [
        'server',
        '--listen',
        SERVERS[index]!,
        '--data',
        temporaryFolder(t),
        '--peers',
        peers,
      ]);
    const isReady = async () => (await lan.bramble(t, 'laptop', ['kv', 'put', 'a', 'b']).ended).code === 0;
    await eventually(isReady, 'the cluster has a leader');
    return lan;
  }

  shell(machine: Machine, line: string): string {
    const args = [...this.#enter(machine), 'sh', '-ec', line];
    return execFileSync('nsenter', args, { env: { PATH }, encoding: 'utf8', stdio: 'pipe' });
  }

  /** `entry` selects an earlier release. */
  bramble(t: Teardown, machine: Machine, args: readonly string[], entry = ENTRY): Running {
    return this.run(t, machine, [process.execPath, entry, ...args]);
  }

  run(t: Teardown, machine: Machine, command: readonly string[]): Running {
    const environment = { PATH, BRAMBLE_INSECURE: '1', BRAMBLE_SERVERS: SERVERS.join() };
    return startProgram(t, 'nsenter', [...this.#enter(machine), ...command], { environment });
  }

  /** Makes the switch answer ARP requests for the nodes, as some access points do. */
  setProxyArp(isOn: boolean): void {
    const ports = NODES.map(
      (node) => `ip link set ${node} type bridge_slave proxy_arp_wifi ${isOn ? 'on' : 'off'}`,
    );
    this.shell('switch', `echo ${Number(isOn)} >/proc/sys/net/ipv4/conf/lan/arp_accept; ${ports.join(';')}`);
  }

  #enter(machine: Machine): string[] {
    return ['--target', String(this.networks.get(machine)), '--net'];
  }
}
