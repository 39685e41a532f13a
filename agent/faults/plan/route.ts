/** The way to a peer, as the kernel's tools match it: its server's IP address and UDP port. Does no IO. */

export interface Way {
  readonly node: string;
  readonly host: string;
  readonly port: number;
  readonly isIpv6: boolean;
}

/** A text that nft reads as an address and a port, and as nothing else. */
const ADDRESS = /^(?:[\d.]+|\[[0-9a-fA-F:.]+\]):\d+$/;

/**
 * Parses the `host:port` of each node, and sorts by node. Throws if one is not an IP address. The addresses come
 * from whatever answers as the server, and they become part of the commands for the kernel's tools.
 */
export function ways(peers: Readonly<Record<string, string>>): Way[] {
  return Object.entries(peers)
    .map(([node, address]): Way => {
      if (!ADDRESS.test(address))
        throw new Error(`${node} is at ${JSON.stringify(address)}, not an IP address`);
      const at = address.lastIndexOf(':');
      const host = address.slice(0, at).replace(/^\[|\]$/g, '');
      return { node, host, port: Number(address.slice(at + 1)), isIpv6: host.includes(':') };
    })
    .sort((a, b) => (a.node < b.node ? -1 : 1));
}
