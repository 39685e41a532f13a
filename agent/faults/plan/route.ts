/** A peer's endpoint as tc and nft match it: its server's IP address and UDP port. No IO. */

export interface PeerEndpoint {
  readonly node: string;
  readonly host: string;
  readonly port: number;
  readonly isIpv6: boolean;
}

/** Matches only strings that nft parses as an address and a port. */
const ADDRESS = /^(?:[\d.]+|\[[0-9a-fA-F:.]+\]):\d+$/;

/**
 * Parses each node's `host:port`, sorted by node. Throws unless each is an IP address, because the addresses come from
 * the network and are interpolated into tc and nft commands.
 */
export function parseEndpoints(peers: Readonly<Record<string, string>>): PeerEndpoint[] {
  return Object.entries(peers)
    .map(([node, address]): PeerEndpoint => {
      if (!ADDRESS.test(address))
        throw new Error(`${node} is at ${JSON.stringify(address)}, not an IP address`);
      const at = address.lastIndexOf(':');
      const host = address.slice(0, at).replace(/^\[|\]$/g, '');
      return { node, host, port: Number(address.slice(at + 1)), isIpv6: host.includes(':') };
    })
    .sort((a, b) => (a.node < b.node ? -1 : 1));
}
