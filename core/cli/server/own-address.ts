/**
 * Determines the address that this server advertises. If it has peers, this is an IP address, even if --peers uses a
 * host name.
 */

import { networkInterfaces } from 'node:os';
import { formatAddress, isNumeric, parseAddress } from '../../transport/address.ts';
import type { Address } from '../../transport/interface.ts';
import type { ServerConfig } from './server-config.ts';

/**
 * Returns --advertise, or else this server's IP address in --peers, or else its listen address. For a wildcard listen
 * address, returns the machine's first external address.
 *
 * `resolved` is what this server's host name in --peers resolves to. It is preferred only if it is one of the machine's
 * external addresses, because it is often 127.0.1.1.
 */
export function ownAddress(config: ServerConfig, listenAddress: Address, resolved: Address | null): Address {
  if (config.advertise !== null) return config.advertise;
  const self = config.peers?.find((peer) => peer.id === config.node);
  if (self !== undefined && (isNumeric(self.address) || config.peers?.length === 1)) return self.address;
  const parsed = parseAddress(listenAddress);
  if (parsed === null || (parsed.host !== '0.0.0.0' && parsed.host !== '::')) return listenAddress;
  const family = parsed.host === '::' ? 'IPv6' : 'IPv4';
  const externalAddresses = Object.values(networkInterfaces())
    .flatMap((addresses) => addresses ?? [])
    .filter((info) => !info.internal && info.family === family)
    .map(({ address }) => formatAddress({ host: address, port: parsed.port }));
  if (resolved !== null && externalAddresses.includes(resolved)) return resolved;
  return (
    externalAddresses[0] ??
    formatAddress({ host: family === 'IPv6' ? '::1' : '127.0.0.1', port: parsed.port })
  );
}
