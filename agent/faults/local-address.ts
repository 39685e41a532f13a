/** Determines whether an address is local, and which network device a route uses. */

import { networkInterfaces } from 'node:os';
import { parseAddress } from '../../cli/index.ts';
import { queryToolSync } from './run-tool.ts';

/** The host of `host:port`, without an IPv6 address's brackets. */
export function hostOf(address: string): string {
  const text = parseAddress(address) ?? address;
  return text.slice(0, text.lastIndexOf(':')).replace(/^\[|\]$/g, '');
}

export function isLoopback(address: string): boolean {
  const host = hostOf(address);
  return host === 'localhost' || host === '::1' || host.startsWith('127.');
}

/** Whether an interface of this machine has the address of `host:port`. */
export function isLocalAddress(address: string): boolean {
  const host = hostOf(address);
  const own = Object.values(networkInterfaces()).flatMap((addresses) => addresses ?? []);
  return isLoopback(address) || own.some((entry) => entry.address === host);
}

/**
 * Returns the network device of the route from `own` to `peer` (both `host:port`), or null if there is no route. With
 * Ethernet and Wi-Fi on one subnet, this may differ from the device that has the address `own`. `peer` defaults to a
 * neighbouring address.
 */
export function routeDevice(own: string, peer = neighbourOf(own)): { readonly name: string } | null {
  // Query the kernel, because the route depends on rules, tables, metrics and the source address.
  const text = queryToolSync('ip', ['-j', 'route', 'get', hostOf(peer), 'from', hostOf(own)]);
  const name = text === null ? undefined : (JSON.parse(text) as { readonly dev?: string }[])[0]?.dev;
  return name === undefined ? null : { name };
}

/** Returns an adjacent address that is not local. */
function neighbourOf(own: string): string {
  const [, prefix = '', lastGroup = '', port = ''] = /^(.*[.:])([\da-f]+)(\]?:\d+)$/.exec(own) ?? [];
  const radix = prefix.includes('.') ? 10 : 16;
  const neighbours = [1, 2, 3].map(
    (bits) => `${prefix}${(Number.parseInt(lastGroup, radix) ^ bits).toString(radix)}${port}`,
  );
  return neighbours.find((address) => !isLocalAddress(address)) ?? own;
}
