/**
 * Determines whether the kernel can inject network faults into the local server's traffic, and on which devices.
 */

import type { ServerStatus } from 'bramble';
import { CLIENTS } from '../../core/base/faults.ts';
import { hasCapability } from '../../host/linux/capabilities.ts';
import { StatusMetrics } from '../collectors/status-metrics.ts';
import type { NetworkTarget, PeerAddresses } from './guard-protocol.ts';
import { deviceWith, isLocalAddress, isLoopback, routeDevice } from './local-address.ts';
import { isEndpoint } from './plan/route.ts';

/** Returns the addresses of a server's peers, or undefined if it knows no peer. */
export function peerAddresses(status: ServerStatus | null): PeerAddresses | undefined {
  const others = status?.members.filter(({ id }) => id !== status.node) ?? [];
  if (others.length === 0) return undefined;
  const metrics = new StatusMetrics(status);
  const sourcesOf = (id: string): string[] =>
    metrics.withPrefix(`peer_source.${id}.`).map(([address]) => address);
  return {
    peers: Object.fromEntries(others.map(({ id, address }) => [id, address])),
    sources: Object.fromEntries(others.map(({ id }) => [id, sourcesOf(id).filter(isEndpoint)])),
  };
}

/**
 * Returns the peers and the device of the route to each. Returns null if this process lacks CAP_NET_ADMIN, or if
 * servers share a machine: a fault on the loopback device would affect both directions and all other programs. `device`
 * is the operator's override for all peers.
 */
export async function kernelTarget(
  status: ServerStatus,
  device: string | null,
  { clients = false }: { readonly clients?: boolean } = {},
): Promise<NetworkTarget | null> {
  const own = status.members.find(({ id }) => id === status.node);
  const others = status.members.filter(({ id }) => id !== status.node);
  // A single server has clients too.
  const addresses = peerAddresses(status) ?? (clients ? { peers: {} } : undefined);
  if (own === undefined || addresses === undefined || !hasCapability('CAP_NET_ADMIN')) return null;
  if (
    !isLocalAddress(own.address) ||
    isLoopback(own.address) ||
    others.some(({ address }) => isLocalAddress(address))
  )
    return null;
  const devices = others.map(({ id, address }) => [id, device ?? routeDevice(own.address, address)]);
  if (clients) devices.push([CLIENTS, device ?? deviceWith(own.address)]);
  return {
    type: 'network',
    port: Number(own.address.slice(own.address.lastIndexOf(':') + 1)),
    owner: own.address,
    ...addresses,
    devices: Object.fromEntries(devices.filter(([, name]) => name !== null)),
    ...(device === null ? { own: own.address } : {}),
  };
}
