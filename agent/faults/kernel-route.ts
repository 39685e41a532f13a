/**
 * Determines whether the kernel can inject network faults between the local server and its peers, and on which devices.
 */

import { readFile } from 'node:fs/promises';
import type { ServerStatus } from 'bramble';
import type { NetworkTarget } from './guard-protocol.ts';
import { isLocalAddress, isLoopback, routeDevice } from './local-address.ts';

/** The number of this capability; see capabilities(7). */
const CAP_NET_ADMIN = 12n;

async function mayChangeNetwork(): Promise<boolean> {
  const status = await readFile('/proc/self/status', 'latin1').catch(() => '');
  const effective = /^CapEff:\s*([0-9a-f]+)$/m.exec(status)?.[1] ?? '0';
  return ((BigInt(`0x${effective}`) >> CAP_NET_ADMIN) & 1n) === 1n;
}

/**
 * Returns the peers and the device of the route to each. Returns null if this process lacks CAP_NET_ADMIN, or if
 * servers share a machine: a fault on the loopback device would affect both directions and all other programs. `device`
 * is the operator's override for all peers.
 */
export async function kernelTarget(
  status: ServerStatus,
  device: string | null,
): Promise<NetworkTarget | null> {
  const own = status.members.find(({ id }) => id === status.node);
  const others = status.members.filter(({ id }) => id !== status.node);
  if (own === undefined || others.length === 0 || !(await mayChangeNetwork())) return null;
  if (
    !isLocalAddress(own.address) ||
    isLoopback(own.address) ||
    others.some(({ address }) => isLocalAddress(address))
  )
    return null;
  const devices = others.map(({ id, address }) => [id, device ?? routeDevice(own.address, address)?.name]);
  return {
    type: 'network',
    port: Number(own.address.slice(own.address.lastIndexOf(':') + 1)),
    peers: Object.fromEntries(others.map(({ id, address }) => [id, address])),
    devices: Object.fromEntries(devices.filter(([, name]) => name !== undefined)),
    ...(device === null ? { own: own.address } : {}),
  };
}
