/**
 * Keeps a network fault aimed at its peers. While it is active, members join and move, and routes change, for example
 * when Ethernet is unplugged and Wi-Fi takes over.
 */

import { CLIENTS } from '../../core/base/faults.ts';
import type { NetworkFault, PeerAddresses } from './guard-protocol.ts';
import { routeDevice } from './local-address.ts';
import { peersOf } from './plan/route.ts';
import { ToolError } from './run-tool.ts';

const SOURCES_PER_PEER_MAX = 4;

/**
 * Returns the fault with the current addresses. It keeps earlier source addresses, because a server that restarts
 * during a partition cannot learn them again.
 */
export function withAddresses(fault: NetworkFault, { peers, sources = {} }: PeerAddresses): NetworkFault {
  const current = [...Object.values(peers), ...Object.values(sources).flat()];
  const merged = Object.keys(peers).map((node) => {
    const earlier = (fault.target.sources?.[node] ?? []).filter((address) => !current.includes(address));
    return [node, [...earlier, ...(sources[node] ?? [])].slice(-SOURCES_PER_PEER_MAX)] as const;
  });
  return { ...fault, target: { ...fault.target, peers, sources: Object.fromEntries(merged) } };
}

/** Returns the fault with the devices of its current routes, or unchanged if a route lookup times out. */
export function withRoutes(fault: NetworkFault, lookUpDevice = routeDevice): NetworkFault {
  const { own, peers, devices: before, formerDevices: former = [] } = fault.target;
  const used = [...new Set([...former, ...Object.values(before)])];
  const devices: Record<string, string> = before[CLIENTS] === undefined ? {} : { [CLIENTS]: before[CLIENTS] };
  const nodes = fault.peer === CLIENTS ? Object.keys(peers) : peersOf(fault);
  try {
    for (const node of nodes.filter((peer) => peers[peer] !== undefined)) {
      const device = own === undefined ? used[0] : lookUpDevice(own, peers[node] as string);
      if (device) devices[node] = device;
    }
  } catch (error) {
    if (error instanceof ToolError) return fault;
    throw error;
  }
  const formerDevices = used.filter((device) => !Object.values(devices).includes(device));
  return { ...fault, target: { ...fault.target, devices, formerDevices } };
}
