/** A peer's endpoint as tc and nft match it: its server's IP address and UDP port. No IO. */

import type { NetworkFault, PeerAddresses } from '../guard-protocol.ts';

export interface PeerEndpoint {
  readonly host: string;
  readonly port: number;
  readonly isIpv6: boolean;
}

/** Matches only strings that nft parses as an address and a port. */
const ADDRESS = /^(?:[\d.]+|\[[0-9a-fA-F:.]+\]):\d+$/;

export const isEndpoint = (address: string): boolean => ADDRESS.test(address);

/** The nodes at the other end of a fault's links, or CLIENTS. */
export function peersOf({
  peer,
  target,
}: Pick<NetworkFault, 'peer'> & { readonly target: PeerAddresses }): string[] {
  return peer === null ? Object.keys(target.peers).sort() : [peer];
}

/**
 * Parses every `host:port` of a peer. Throws unless each is an IP address, because the addresses come from the network
 * and are interpolated into tc and nft commands.
 */
export function endpointsOf({ peers, sources }: PeerAddresses, node: string): PeerEndpoint[] {
  return [peers[node] ?? [], sources?.[node] ?? []].flat().map((address) => {
    if (!isEndpoint(address)) throw new Error(`${node} is at ${JSON.stringify(address)}, not an IP address`);
    const at = address.lastIndexOf(':');
    const host = address.slice(0, at).replace(/^\[|\]$/g, '');
    return { host, port: Number(address.slice(at + 1)), isIpv6: host.includes(':') };
  });
}
