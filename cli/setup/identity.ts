/** Chooses a node's name and address. */

import { BlockList } from 'node:net';
import { hostname, networkInterfaces } from 'node:os';
import { NODE_ID_PATTERN } from '../../core/base/limits.ts';
import { parseServerAddress } from '../parsing/addresses.ts';
import type { Settings } from '../parsing/settings.ts';
import { CommandError, EXIT, wrongUsage } from '../process/exit.ts';
import { ERASE_ADVICE, hostOf, type Identity, portOf } from './installation.ts';

/** The bridges of container and VM managers, which other machines cannot reach. */
const PRIVATE_DEVICES = /^(docker|br-[0-9a-f]{12}|veth|virbr|lx[cd]br|cni|flannel|podman)/;

export interface Machine {
  readonly hostName: string;
  readonly addresses: readonly {
    readonly device: string;
    readonly address: string;
    readonly prefix: number;
  }[];
}

function thisMachine(): Machine {
  const addresses = Object.entries(networkInterfaces()).flatMap(([device, entries = []]) =>
    entries
      .filter(({ family, internal }) => family === 'IPv4' && !internal)
      .map(({ address, cidr }) => ({ device, address, prefix: Number(cidr?.split('/')[1] ?? 32) })),
  );
  return { hostName: hostname(), addresses };
}

/** A node keeps its `existing` identity. Otherwise, an address in the subnet of one of the `peers` is preferred. */
export function chooseIdentity(
  settings: Settings,
  existing: Identity | null,
  peers: readonly string[],
  machine = thisMachine(),
): Identity {
  // The playbooks derive the same name from the inventory's host name.
  const hostName = (machine.hostName.split('.')[0] as string).toLowerCase().replaceAll('_', '-');
  const node = settings.text('node') ?? existing?.node ?? hostName;
  if (!NODE_ID_PATTERN.test(node))
    throw wrongUsage(
      `Cannot name this node ${JSON.stringify(node)}: pass --node with 1 to 32 characters of a-z, 0-9 and -`,
    );
  const requested = settings.text('listen')?.trim() ?? existing?.listen ?? chooseAddress(machine, peers);
  const listen = parseServerAddress(requested);
  if (listen === null)
    throw wrongUsage(
      `Cannot use ${requested}: expected an IPv4 address, optionally with a port of 1024 to 65535. ${listChoices(machine.addresses)}`,
    );
  const isOwn = machine.addresses.some(({ address }) => address === hostOf(listen));
  if (existing !== null && (node !== existing.node || listen !== existing.listen || !isOwn)) {
    const detail =
      listen === existing.listen && !isOwn
        ? ', but does not have that address. Its SD card may be a clone'
        : `. To change that in a cluster with other nodes, first run sudo bramble members remove ${existing.node}`;
    throw new CommandError(
      `This machine is already set up as ${existing.node} at ${existing.listen}${detail}. ${ERASE_ADVICE}`,
      EXIT.no,
    );
  }
  if (!isOwn)
    throw wrongUsage(
      `Cannot use ${requested}: the other nodes need an IPv4 address of this machine. ${listChoices(machine.addresses)}`,
    );
  if (portOf(listen) < 1_024) throw wrongUsage(`Cannot use ${listen}: the port must be 1024 to 65535`);
  return { node, listen };
}

function chooseAddress({ addresses }: Machine, peers: readonly string[]): string {
  const usable = addresses.filter(
    ({ device, address }) => !PRIVATE_DEVICES.test(device) && !address.startsWith('169.254.'),
  );
  const nearPeers = usable.filter(({ address, prefix }) => {
    const subnet = new BlockList();
    subnet.addSubnet(address, prefix);
    return peers.some((peer) => subnet.check(hostOf(peer)));
  });
  const candidates = nearPeers.length > 0 ? nearPeers : usable;
  const [first] = candidates;
  if (first !== undefined && candidates.length === 1) return first.address;
  throw wrongUsage(
    `Cannot choose the address at which the other nodes reach this one. ${listChoices(candidates)}`,
  );
}

function listChoices(addresses: Machine['addresses']): string {
  if (addresses.length === 0) return 'This machine has no IPv4 address; connect it to the network';
  return `Pass one of:${addresses.map(({ device, address }) => `\n  --listen ${address}   (${device})`).join('')}`;
}
