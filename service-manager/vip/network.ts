/** A virtual address on a Linux network interface, through `ip` and iputils' `arping`. */

import { networkInterfaces } from 'node:os';
import process from 'node:process';
import { findProgram } from '../../core/node/programs.ts';
import { hasCapability } from '../../host/linux/capabilities.ts';
import { badConfiguration, CommandError, EXIT } from '../../host/process/exit.ts';
import { runTool, tryTool } from '../../host/process/system-tool.ts';
import { IpBatch } from './ip-batch.ts';
import { APPLY_MS, KERNEL_DELAY_MS, type KernelAddress } from './lifetime.ts';

/** An entry of `ip -json -4 address`. */
export interface Link {
  readonly ifname: string;
  readonly flags: readonly string[];
  readonly addr_info: readonly {
    readonly local: string;
    readonly prefixlen: number;
    readonly dynamic?: true;
  }[];
}

/** Fails at the start, so that a standby does not discover a missing tool only when it must take over. */
export async function checkRequirements(): Promise<void> {
  if (process.platform !== 'linux') throw badConfiguration('bramble vip needs Linux');
  const { stdout, problem } = await tryTool('arping', ['-V']);
  if (problem?.startsWith('spawn') && findProgram('arping') !== null)
    throw new CommandError(`Cannot start arping: ${problem}`, EXIT.no);
  // Debian's package `arping` is another program, with other flags.
  if (findProgram('ip') === null || !stdout.includes('iputils'))
    throw badConfiguration(
      'bramble vip needs ip and iputils’ arping: sudo apt install iproute2 iputils-arping',
    );
  if (!hasCapability('CAP_NET_ADMIN'))
    throw badConfiguration('bramble vip needs CAP_NET_ADMIN: run it with sudo, or as bramble-vip@.service');
}

export async function listLinks(): Promise<Link[]> {
  return JSON.parse(await runTool('ip', '-json', '-4', 'address')) as Link[];
}

const toNumber = (address: string): number =>
  address.split('.').reduce((sum, part) => sum * 256 + Number(part), 0);

/**
 * Returns the first connected interface in the subnet of `address`, or null. `only` restricts the choice. Throws if
 * `address` cannot be a virtual address.
 */
export function chooseInterface(links: readonly Link[], address: string, only: string | null): string | null {
  const refuse = (reason: string) =>
    badConfiguration(`Cannot use ${address}: ${reason}. Choose an unused address`);
  let chosen: string | null = null;
  for (const { ifname, flags, addr_info } of links) {
    for (const { local, prefixlen, dynamic } of addr_info) {
      // This is a virtual address, perhaps of a killed predecessor. One from DHCP has its subnet's prefix.
      if (prefixlen === 32 && dynamic) continue;
      if (local === address && !address.startsWith('127.')) {
        const byHand =
          prefixlen === 32
            ? `. If you added it by hand, run: sudo ip address delete ${address}/32 dev ${ifname}`
            : '';
        const remedy = `Stop the daemon that added it, such as keepalived, or choose an unused address${byHand}`;
        const message = `Cannot use ${address}: it is this machine’s own address on ${ifname}. ${remedy}`;
        throw badConfiguration(message);
      }
      const size = 2 ** (32 - prefixlen);
      if (Math.floor(toNumber(local) / size) !== Math.floor(toNumber(address) / size)) continue;
      if (flags.includes('LOOPBACK')) throw refuse('it is a loopback address');
      if ([0, size - 1].includes(toNumber(address) % size))
        throw refuse(`it is the network or broadcast address of ${ifname}`);
      if (flags.includes('LOWER_UP') && !flags.includes('NOARP') && (only ?? ifname) === ifname)
        chosen ??= ifname;
    }
  }
  return chosen;
}

/** Like `chooseInterface`, but throws if there is none. */
export function requireInterface(links: readonly Link[], address: string, only: string | null): string {
  const chosen = chooseInterface(links, address, only);
  if (chosen !== null) return chosen;
  const subnets = links.flatMap(({ ifname, addr_info }) =>
    addr_info.map(({ local, prefixlen }) => `${local}/${prefixlen} on ${ifname}`),
  );
  const subject = only === null ? 'no interface is' : `${only} is not`;
  throw new CommandError(
    `Cannot use ${address}: ${subject} connected to its subnet. This machine has ${subnets.join(', ')}. If the network has changed, disable bramble-vip@${address}, and run bramble vip enable with an address in the new subnet`,
    EXIT.no,
  );
}

/** Why this machine cannot add the address now. It needs no cluster, so every reply counts, also that of a proxy. */
export async function findAddressObstacle(address: string, only: string | null): Promise<string | null> {
  const device = chooseInterface(await listLinks(), address, only);
  if (device === null) return `no interface is connected to the subnet of ${address}`;
  const mac = await new VirtualAddress(address, device).probe(0);
  return mac && `the machine with the MAC address ${mac} has ${address}, and may be running the service`;
}

interface ProbeSeries {
  readonly count: number;
  /** `arping` takes only whole seconds. */
  readonly intervalMs: number;
  readonly end: AbortSignal;
}

export class VirtualAddress implements KernelAddress {
  readonly address: string;
  readonly device: string;
  /** As a /32, the address adds no route and is never the source of the node's own connections. */
  readonly #target: readonly string[];
  readonly #added = Promise.withResolvers<void>();
  /** Resolves when the kernel first has the address. */
  readonly added = this.#added.promise;
  /** Renews the address. The first extensions, and the one after a failure, have their own `ip`, which reports errors. */
  #batch: IpBatch | null = null;
  #isRenewal = false;

  constructor(address: string, device: string) {
    this.address = address;
    this.device = device;
    this.#target = [`${address}/32`, 'dev', device];
  }

  /** The interface's MAC address, if it is connected. */
  get mac(): string | undefined {
    return networkInterfaces()[this.device]?.[0]?.mac;
  }

  /** Node lists only interfaces with a carrier. */
  get isConnected(): boolean {
    return this.device in networkInterfaces();
  }

  async extend(seconds: number): Promise<'retry' | undefined> {
    // Without its cable, the node may still renew the lock over Wi-Fi.
    if (!this.isConnected) throw new CommandError(`${this.device} is disconnected`, EXIT.no);
    // Avahi does not publish a deprecated address under the node's name. It accepts traffic like any other.
    const lifetime = ['valid_lft', String(seconds), 'preferred_lft', '0'];
    const args = ['address', 'replace', ...this.#target, ...lifetime];
    if (this.#batch === null) {
      // The lease ends after this time, so an `ip` that stalls for longer must not add the address any more.
      const { problem, isLate } = await tryTool('ip', args, seconds * 1_000 + KERNEL_DELAY_MS);
      if (isLate) return 'retry';
      if (problem !== null) throw new CommandError(`ip ${args.join(' ')} failed: ${problem}`, EXIT.no);
      this.#added.resolve();
      // The first announcement ends an outage, so it must not wait for the start of another process.
      if (this.#isRenewal && IpBatch.accepts(this.device)) this.#batch = new IpBatch();
      this.#isRenewal = true;
    } else if (!(await this.#batch.run(args, APPLY_MS))) {
      this.#batch = null;
      return 'retry';
    }
    return undefined;
  }

  async remove(): Promise<void> {
    this.#batch?.close();
    await runTool('ip', 'address', 'delete', ...this.#target);
  }

  /** Sends one gratuitous ARP request. A series could continue after the address has moved. */
  announce(): void {
    void tryTool('arping', ['-U', '-c', '1', '-I', this.device, this.address]);
  }

  /**
   * Sends an ARP probe (RFC 5227), and resolves to the MAC address that replies within `waitMs`, or to null. A `series`
   * repeats the probe until the first reply, with one process.
   */
  async probe(waitMs: number, series?: ProbeSeries): Promise<string | null> {
    const { count = 1, intervalMs = 0, end } = series ?? {};
    const interval = series === undefined ? [] : ['-i', String(intervalMs / 1_000)];
    const args = ['-D', '-c', String(count), ...interval, '-I', this.device, this.address];
    const { stdout, problem } = await tryTool('arping', args, (count - 1) * intervalMs + waitMs, end);
    if (end?.aborted) return null;
    if (/^Sent [1-9]/m.test(stdout)) return /\[([0-9A-F:]+)\]/i.exec(stdout)?.[1]?.toLowerCase() ?? null;
    // On a busy machine, the time can be over before arping has sent anything. Without a limit, it waits for a second.
    if (waitMs > 0) return this.probe(0);
    throw new CommandError(`Cannot probe for ${this.address} on ${this.device}: ${problem}`, EXIT.no);
  }
}
