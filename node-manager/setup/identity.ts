/** Chooses a node's name and address. */

import { BlockList } from 'node:net';
import { hostname, networkInterfaces } from 'node:os';
import { NODE_ID_PATTERN } from '../../core/base/limits.ts';
import { hostOf, portOf } from '../../host/installation/addresses.ts';
import { CLONE_ADVICE, ERASE_ADVICE } from '../../host/installation/advice.ts';
import type { Identity } from '../../host/installation/schema.ts';
import { wantsLinks } from '../../host/io/folder-entries.ts';
import { parseServerAddress } from '../../host/parsing/addresses.ts';
import type { Settings } from '../../host/parsing/settings.ts';
import { CommandError, EXIT, wrongUsage } from '../../host/process/exit.ts';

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

/** Omits virtual addresses, which the machine holds only for a while. */
export function thisMachine(): Machine {
  const links = wantsLinks();
  const addresses = Object.entries(networkInterfaces()).flatMap(([device, entries = []]) =>
    entries
      .filter(({ family, internal }) => family === 'IPv4' && !internal)
      .filter(({ address }) => !links.some((link) => link.endsWith(`/bramble-vip@${address}.service`)))
      .map(({ address, cidr }) => ({ device, address, prefix: Number(cidr?.split('/')[1] ?? 32) })),
  );
  return { hostName: hostname(), addresses };
}

/**
 * A node keeps its `existing` name, and its address unless --listen gives another. A new node prefers an address in the
 * subnet of one of the `peers`.
 */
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
  if (existing !== null && node !== existing.node)
    throw new CommandError(
      `This machine is already set up as ${existing.node}, and a node cannot be renamed. Leave out --node to keep it and its data. ${ERASE_ADVICE}\nIf you erase a member that is not a clone, also run sudo bramble members remove ${existing.node} on another node`,
      EXIT.no,
    );
  const requested = settings.text('listen')?.trim() ?? existing?.listen ?? chooseAddress(machine, peers);
  const keepsPort = existing !== null && !requested.includes(':');
  const listen = parseServerAddress(keepsPort ? `${requested}:${portOf(existing.listen)}` : requested);
  if (listen === null)
    throw wrongUsage(
      `Cannot use ${requested}: expected an IPv4 address, optionally with a port of 1024 to 65535. ${listChoices(machine.addresses)}`,
    );
  const isOwn = machine.addresses.some(({ address }) => address === hostOf(listen));
  if (listen === existing?.listen && !isOwn) throw new CommandError(explainLoss(existing, machine), EXIT.no);
  if (!isOwn)
    throw wrongUsage(
      `Cannot use ${requested}: the other nodes need an IPv4 address of this machine. ${listChoices(machine.addresses)}`,
    );
  if (portOf(listen) < 1_024) throw wrongUsage(`Cannot use ${listen}: the port must be 1024 to 65535`);
  return { node, listen };
}

/** From here, a node with a new address looks the same as a clone of its SD card, so the owner has to choose. */
function explainLoss({ node, listen }: Identity, machine: Machine): string {
  const commands = usableAddresses(machine).map(({ address }) => `  sudo bramble init --listen ${address}`);
  const loss = `This machine is set up as ${node} at ${listen}, but no longer has that address.`;
  if (commands.length === 0) return `${loss} It has no other, so connect it to the network`;
  return [
    loss,
    `If it is ${node} with a new address, move it. That keeps its data:`,
    ...commands,
    `If its SD card is a clone, do not move it: it would take the place of ${node} without the newest writes. ${CLONE_ADVICE}`,
  ].join('\n');
}

export function isInSubnet(host: string, { address, prefix }: Machine['addresses'][number]): boolean {
  const subnet = new BlockList();
  subnet.addSubnet(address, prefix);
  return subnet.check(host);
}

function usableAddresses({ addresses }: Machine): Machine['addresses'] {
  return addresses.filter(
    ({ device, address }) => !PRIVATE_DEVICES.test(device) && !address.startsWith('169.254.'),
  );
}

function chooseAddress(machine: Machine, peers: readonly string[]): string {
  const usable = usableAddresses(machine);
  const nearPeers = usable.filter((own) => peers.some((peer) => isInSubnet(hostOf(peer), own)));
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
