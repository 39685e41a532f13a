// A private container network: a bridge and a DNS server in a network namespace, with no route to anywhere else.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type Running, startProgram, type Teardown, temporaryFolder } from '../processes.ts';

const SUBNET = '10.89.0';

/** Runs a program, and returns its stdout. Throws if it fails. */
export async function output(t: Teardown, program: string, args: readonly string[]): Promise<string> {
  const { code, stdout, stderr } = await startProgram(t, program, args).ended;
  if (code !== 0) throw new Error(`${program} ${args.join(' ')} exited with ${code}: ${stdout}${stderr}`);
  return stdout.toString();
}

export interface Attachment {
  readonly address: string;
  /** The path of the network namespace. */
  readonly namespace: string;
  detach(): Promise<void>;
}

export class ContainerNetwork {
  /** The containers' /etc/resolv.conf. */
  readonly resolvConf: string;
  readonly #t: Teardown;
  readonly #hub: number;
  readonly #hostsFile: string;
  readonly #dns: Running;

  static async create(t: Teardown): Promise<ContainerNetwork> {
    const { pid } = await newNamespace(t);
    await ip(t, pid, 'link add bridge0 up type bridge', `address add ${SUBNET}.1/24 dev bridge0`);
    // A bridge would take the lowest MAC address of its ports, which come and go.
    await ip(t, pid, `link set bridge0 address ${macAddress(1)}`);
    const network = new ContainerNetwork(t, pid);
    await network.#dns.errorLine(/read .*hosts/);
    return network;
  }

  private constructor(t: Teardown, hub: number) {
    const folder = temporaryFolder(t);
    this.#t = t;
    this.#hub = hub;
    this.#hostsFile = join(folder, 'hosts');
    this.resolvConf = join(folder, 'resolv.conf');
    writeFileSync(this.#hostsFile, '');
    writeFileSync(this.resolvConf, `nameserver ${SUBNET}.1\n`);
    const flags = ['--no-daemon', '--conf-file=/dev/null', '--no-resolv', '--no-hosts', '--local=/#/'];
    const dnsmasq = ['/usr/sbin/dnsmasq', ...flags, `--addn-hosts=${this.#hostsFile}`];
    this.#dns = startProgram(t, 'nsenter', [`--net=/proc/${hub}/ns/net`, ...dnsmasq]);
  }

  /** Creates a namespace whose address ends with `host`, from 2 to 254. */
  async attach(host: number): Promise<Attachment> {
    const holder = await newNamespace(this.#t);
    const [address, link] = [`${SUBNET}.${host}`, `veth${host}`];
    const peer = `peer name eth0 address ${macAddress(host)} netns ${holder.pid}`;
    await ip(this.#t, this.#hub, `link add ${link} up master bridge0 type veth ${peer}`);
    await ip(this.#t, holder.pid, `address add ${address}/24 dev eth0`, 'link set eth0 up');
    const detach = async (): Promise<void> => {
      await ip(this.#t, this.#hub, `link delete ${link}`);
      holder.kill('SIGKILL');
    };
    return { address, namespace: `/proc/${holder.pid}/ns/net`, detach };
  }

  /** Replaces all DNS records. */
  setNames(addresses: Iterable<readonly [name: string, address: string]>): void {
    writeFileSync(this.#hostsFile, [...addresses].map(([name, address]) => `${address} ${name}\n`).join(''));
    this.#dns.kill('SIGHUP');
  }

  /** Sends an HTTP request from inside the network. Returns the body, or null unless the request succeeds. */
  async curl(url: string, ...flags: readonly string[]): Promise<string | null> {
    const curl = ['curl', '--silent', '--fail', '--noproxy', '*', '--max-time', '20', ...flags, url];
    const args = [`--net=/proc/${this.#hub}/ns/net`, ...curl];
    const { code, stdout } = await startProgram(this.#t, 'nsenter', args).ended;
    return code === 0 ? stdout.toString() : null;
  }
}

/** A reused IP address keeps its MAC address, so that no ARP cache is stale. */
const macAddress = (host: number): string => `02:00:00:00:00:${host.toString(16).padStart(2, '0')}`;

/** The namespace lasts as long as the returned process. */
async function newNamespace(t: Teardown): Promise<Running> {
  const script = 'ip link set lo up && echo ready && exec cat';
  const holder = startProgram(t, 'unshare', ['--net', 'sh', '-c', script], { keepStdin: true });
  await holder.line(/ready/);
  return holder;
}

async function ip(t: Teardown, pid: number, ...commands: readonly string[]): Promise<void> {
  for (const command of commands)
    await output(t, 'nsenter', [`--net=/proc/${pid}/ns/net`, 'ip', ...command.split(' ')]);
}
