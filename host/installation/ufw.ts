/**
 * Finds the ports that ufw keeps closed on this node. The servers pass such a firewall, because both sides send first,
 * and a health check does not meet it either. The cluster therefore looks healthy while no client reaches it.
 */

import { readFile } from 'node:fs/promises';
import { BlockList, isIPv4 } from 'node:net';
import { networkInterfaces } from 'node:os';
import { queryTool } from '../process/system-tool.ts';
import { hostOf, portOf } from './addresses.ts';
import { thisNode } from './node-config.ts';

const UFW_TIMEOUT_MS = 10_000;
/** A line of /proc/net/udp for a socket on port 53 of every address, or of one that is not loopback. */
const DNS_SOCKET = /^ *\d+: [0-9A-F]{6}(?!7F)[0-9A-F]{2}:0035 /m;

export interface Port {
  readonly number: number;
  readonly protocol: 'udp' | 'tcp';
  readonly service: string;
}

/** `listen` is the server's address. Null unless ufw is active and blocks a port, and this user may read its rules. */
export async function adviseOnUfw(
  listen: string,
  { hasVirtualAddress = false, servicePorts = [] as readonly Port[] } = {},
): Promise<{ text: string; remedy: string } | null> {
  const own = Object.entries(networkInterfaces())
    .flatMap(([device, entries = []]) => entries.map((entry) => ({ ...entry, device })))
    .find(({ address, internal }) => address === hostOf(listen) && !internal && isIPv4(address));
  if (own?.cidr == null) return null;
  const { stdout } = await queryTool('ufw', ['status', 'verbose'], UFW_TIMEOUT_MS);
  const servesDns =
    hasVirtualAddress && DNS_SOCKET.test(await readFile('/proc/net/udp', 'utf8').catch(() => ''));
  const ports: Port[] = [
    { number: portOf(listen), protocol: 'udp', service: 'the server' },
    { number: portOf(thisNode.agentAddress(listen)), protocol: 'tcp', service: 'the agent' },
    ...(servesDns ? [{ number: 53, protocol: 'udp', service: 'DNS' } as const] : []),
    ...servicePorts.filter(({ number }) => !servesDns || number !== 53),
  ];
  const mask = own.netmask.split('.').map(Number);
  const network = own.address.split('.').map((part, at) => Number(part) & (mask[at] as number));
  const subnet = `${network.join('.')}/${own.cidr.split('/')[1]}`;
  const closed = closedPorts(stdout, ports, {
    device: own.device,
    subnet,
    peers: thisNode.otherServers().map(hostOf),
  });
  if (closed.length === 0) return null;
  const names = closed.map(({ number, protocol, service }) => `${number}/${protocol} (${service})`);
  // DNS also uses TCP, for long responses.
  const commands = closed.map(
    ({ number, protocol }) =>
      `  sudo ufw allow from ${subnet} to any port ${number}${number === 53 ? '' : ` proto ${protocol}`}`,
  );
  return {
    text: `ufw blocks ${names.join(', ')} on this node`,
    remedy: ['allow your network to reach it:', ...commands].join('\n'),
  };
}

/**
 * The ports that no rule opens to any part of `subnet` or to one of the `peers`. `status` is the output of `ufw status
 * verbose`. A rule counts wherever it may apply, since the owner may have restricted it on purpose.
 */
export function closedPorts(
  status: string,
  ports: readonly Port[],
  {
    device,
    subnet,
    peers,
  }: { readonly device: string; readonly subnet: string; readonly peers: readonly string[] },
): Port[] {
  if (!/^Default: (deny|reject) \(incoming\)/m.test(status)) return [];
  const rules = [...status.matchAll(/^(.+?) +(?:ALLOW|LIMIT) IN +(\S+)/gm)].filter(
    ([, to = '', from = '']) =>
      !/\(.*v6\)/.test(to) &&
      !from.includes(':') &&
      (/ on (\S+)/.exec(to)?.[1] ?? device) === device &&
      (!isIPv4(from.split('/')[0] as string) ||
        contains(subnet, from) ||
        [subnet, ...peers].some((each) => contains(from, each))),
  );
  return ports.filter((port) => !rules.some(([, to = '']) => opens(to, port)));
}

/** Whether the first address of `inner` is in `outer`. Each is an IPv4 address or network, as ufw prints it. */
function contains(outer: string, inner: string): boolean {
  const [address = '', prefix = ''] = outer.split('/');
  const list = new BlockList();
  list.addSubnet(address, /^\d+$/.test(prefix) ? Number(prefix) : 32);
  return list.check(inner.split('/')[0] as string);
}

/** `to` is a rule's destination, such as `Anywhere on eth0`, `10.0.0.1 53` or `80,7700:7780/tcp (profile)`. */
function opens(to: string, { number, protocol }: Port): boolean {
  const target = to.replace(/ \(.*/, '').replace(/ on \S+/, '');
  if (target.includes(protocol === 'udp' ? '/tcp' : '/udp')) return false;
  const [, list] = /(?:^| )([\d,:]+)(?:\/\w+)?$/.exec(target) ?? [];
  if (list === undefined) return true;
  return list.split(',').some((range) => {
    const [low = 0, high = low] = range.split(':').map(Number);
    return low <= number && number <= high;
  });
}
