/**
 * Finds the address at which the other servers reach this one. If there are others, it is an IP address, even if
 * --peers has a name.
 */

import { networkInterfaces } from 'node:os';
import { formatAddress, isNumeric, parseAddress } from '../../transport/address.ts';
import type { Address } from '../../transport/interface.ts';
import type { ServerConfig } from './server-config.ts';

/**
 * Returns the address of --advertise, else the IP address that --peers has for this server, else the one that it
 * listens on. If that is a wildcard, returns the machine's first address that others can reach.
 *
 * `named` is the address to which the server's own name in --peers leads. It comes before the machine's first address,
 * but only if the machine has it and others can reach it: often it is 127.0.1.1.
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
