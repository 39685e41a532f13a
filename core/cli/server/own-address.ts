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
export function ownAddress(config: ServerConfig, listens: Address, named: Address | null): Address {
  if (config.advertise !== null) return config.advertise;
  const own = config.peers?.find((peer) => peer.id === config.node);
  if (own !== undefined && (isNumeric(own.address) || config.peers?.length === 1)) return own.address;
  const parsed = parseAddress(listens);
  if (parsed === null || (parsed.host !== '0.0.0.0' && parsed.host !== '::')) return listens;
  const family = parsed.host === '::' ? 'IPv6' : 'IPv4';
  const outside = Object.values(networkInterfaces())
    .flatMap((addresses) => addresses ?? [])
    .filter((one) => !one.internal && one.family === family)
    .map(({ address }) => formatAddress({ host: address, port: parsed.port }));
  if (named !== null && outside.includes(named)) return named;
  return outside[0] ?? formatAddress({ host: family === 'IPv6' ? '::1' : '127.0.0.1', port: parsed.port });
}
