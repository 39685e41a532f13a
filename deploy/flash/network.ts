// Derives a node's static address from the inventory, and checks that it fits the rest of the network settings.

import { BlockList, isIPv4 } from 'node:net';
import { readString, readValidList, type Variables, type Warn } from './variables.ts';

export interface StaticAddress {
  readonly ip: string;
  readonly prefix: number;
  readonly gateway: string | null;
  readonly nameServers: readonly string[];
}

/** A DNS name. Its last label is not numeric, so a mistyped IPv4 address does not pass for a name. */
export function isHostName(value: string): boolean {
  return /^([\w-]+\.)*[\w-]*[A-Za-z_-][\w-]*\.?$/.test(value);
}

/** The name or address that Ansible connects to. As in its SSH plugin, ansible_ssh_host takes precedence. */
export function readSshHost(inventoryName: string, variables: Variables): string {
  const host =
    readString(variables, 'ansible_ssh_host') ?? readString(variables, 'ansible_host') ?? inventoryName;
  if (isIPv4(host) || isHostName(host)) return host;
  throw new Error(
    `ansible_host is ${host}; it must be an IPv4 address, or a name if DHCP assigns the address`,
  );
}

/** Returns null if the node uses DHCP. */
export function readAddress(sshHost: string, variables: Variables, warn: Warn): StaticAddress | null {
  const prefix = readPrefix(variables);
  const gateway = readIPv4(variables, 'bramble_router');
  const nameServers = readValidList(variables, 'bramble_name_servers', isIPv4, 'IPv4 addresses');
  const clusterIp = readIPv4(variables, 'bramble_address');
  const isLoopback = /^127\.|^localhost$/.test(sshHost);
  if (isLoopback && clusterIp === null) {
    throw new Error(
      `ansible_host is ${sshHost}, a loopback address: set bramble_address to the node's address in its network`,
    );
  }
  // The SSH address may belong to a VPN or a forwarded port, and the cluster address to a second network. The SD card
  // configures the one that is in the gateway's network.
  const sshIp = isIPv4(sshHost) && !isLoopback ? sshHost : null;
  const ip =
    [clusterIp, sshIp].find((candidate) => candidate && gateway && inSubnet(candidate, gateway, prefix)) ??
    (isLoopback || sshIp !== null ? (clusterIp ?? sshIp) : null);
  if (ip === null && clusterIp !== null) {
    warn(
      `the node will use DHCP, because bramble_address ${clusterIp} is not in the network of a bramble_router`,
    );
  }
  return ip === null ? null : { ip, prefix, gateway, nameServers };
}

function readIPv4(variables: Variables, name: string): string | null {
  const [address = null, extra] = readValidList(variables, name, isIPv4, 'an IPv4 address');
  if (extra !== undefined) throw new Error(`${name} has several addresses; it must be one`);
  return address;
}

/** Accepts 24, "24", "/24" and 255.255.255.0. */
function readPrefix(variables: Variables): number {
  const value = variables.bramble_network_prefix ?? '';
  const spelling = String(value).trim().replace(/^\//, '') || '24';
  for (let prefix = 1; prefix <= 32; prefix += 1) {
    const netmask = [24, 16, 8, 0].map((shift) => ((-1 << (32 - prefix)) >>> shift) & 0xff).join('.');
    if (spelling === String(prefix) || spelling === netmask) return prefix;
  }
  throw new Error(`bramble_network_prefix is ${JSON.stringify(value)}; it must be 1 to 32, such as 24`);
}

function inSubnet(address: string, member: string, prefix: number): boolean {
  const subnet = new BlockList();
  subnet.addSubnet(member, prefix);
  return subnet.check(address);
}

/** False for a subnet's network and broadcast addresses, and for reserved, loopback and multicast addresses. */
function isAssignable(address: string, prefix: number): boolean {
  const octets = address.split('.').map(Number);
  const [first = 0] = octets;
  const size = 2 ** (32 - prefix);
  const position = octets.reduce((sum, octet) => sum * 256 + octet) % size;
  return first !== 0 && first !== 127 && first < 224 && (size <= 2 || (position > 0 && position < size - 1));
}

/** RFC 1918. */
function isPrivate(address: string): boolean {
  return /^(10|192\.168|172\.(1[6-9]|2\d|3[01]))\./.test(address);
}

/** Throws if the node could not use its network. Warns about settings that are valid but probably overlooked. */
export function checkAddress(address: StaticAddress, timeServers: readonly string[], warn: Warn): void {
  const { ip, prefix, gateway, nameServers } = address;
  const network = `the node's network (${ip}/${prefix})`;
  if (!isAssignable(ip, prefix)) {
    throw new Error(
      `a host cannot have the address ${ip}/${prefix}: check ansible_host and bramble_network_prefix`,
    );
  }
  if (gateway === null) {
    warn('bramble_router is not set, so the node cannot reach the internet to install packages');
  } else if (gateway === ip) {
    throw new Error(`bramble_router is ${gateway}, the node's own address; it must be the router's`);
  } else if (!inSubnet(gateway, ip, prefix) || !isAssignable(gateway, prefix)) {
    throw new Error(
      `bramble_router is ${gateway}, which is not a host in ${network}: set it to your router's address, or check bramble_network_prefix`,
    );
  }
  if (nameServers.length === 0) warn('bramble_name_servers is not set, so the node cannot resolve names');
  const servers = { bramble_name_servers: nameServers, bramble_time_servers: timeServers.filter(isIPv4) };
  for (const [name, addresses] of Object.entries(servers)) {
    for (const server of addresses.filter((server) => isPrivate(server) && !inSubnet(server, ip, prefix))) {
      warn(`${name} has ${server}, a private address outside ${network}; check that the node can reach it`);
    }
  }
}
