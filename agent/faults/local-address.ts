/** Determines whether an address is local, and which network device a route uses. */

import { networkInterfaces } from 'node:os';
import { parseAddress } from '../../host/parsing/addresses.ts';
import { isLocalAddress as isLocalHost } from '../../http/local-addresses.ts';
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
export const isLocalAddress = (address: string): boolean => isLocalHost(hostOf(address));

/** Returns the network device that has the address of `host:port`, or null if none has. */
export function deviceWith(address: string): string | null {
  const host = hostOf(address);
  const found = Object.entries(networkInterfaces()).find(([, list]) =>
    list?.some((item) => item.address === host),
  );
  // An address with a label is listed under a name such as eth0:1.
  return found?.[0].split(':')[0] ?? null;
}

/**
 * Returns the network device of the route from `own` to `peer` (both `host:port`), or null if there is no route. With
 * Ethernet and Wi-Fi on one subnet, this may differ from the device that has the address `own`.
 */
export function routeDevice(own: string, peer: string): string | null {
  // Query the kernel, because the route depends on rules, tables, metrics and the source address.
  const text = queryToolSync('ip', ['-j', 'route', 'get', hostOf(peer), 'from', hostOf(own)]);
  return (JSON.parse(text ?? '[]') as { readonly dev?: string }[])[0]?.dev ?? null;
}
