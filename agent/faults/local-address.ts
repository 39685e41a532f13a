/** Tells whether an address belongs to this machine, and through which network device its datagrams leave. */

import { networkInterfaces } from 'node:os';
import { parseAddress } from '../../core/cli/index.ts';
import { askTool } from './run-tool.ts';

/** The host of `host:port`, without an IPv6 address's brackets. */
export function hostOf(address: string): string {
  const text = parseAddress(address) ?? address;
  return text.slice(0, text.lastIndexOf(':')).replace(/^\[|\]$/g, '');
}

/** Whether an address leads back to this machine whatever its networks are. */
export function isLoopback(address: string): boolean {
  const host = hostOf(address);
  return host === 'localhost' || host === '::1' || host.startsWith('127.');
}

/** Whether an interface of this machine has the address of `host:port`. */
export function isHere(address: string): boolean {
  const host = hostOf(address);
  const own = Object.values(networkInterfaces()).flatMap((addresses) => addresses ?? []);
  return isLoopback(address) || own.some((one) => one.address === host);
}

/**
 * The network device through which this machine sends from `own` to `peer`, both `host:port`; null if it has no
 * route. With cable and Wi-Fi in one network, the device that has the address of `own` may be another one. Without a
 * peer: the device that leads to the neighbours of `own`.
 */
export function interfaceOf(own: string, peer = neighbourOf(own)): { readonly name: string } | null {
  // The kernel decides by rules, tables and metrics, also by the address that a server sends from.
  const text = askTool('ip', ['-j', 'route', 'get', hostOf(peer), 'from', hostOf(own)]);
  const name = text === null ? undefined : (JSON.parse(text) as { readonly dev?: string }[])[0]?.dev;
  return name === undefined ? null : { name };
}

/** An address beside this one that is not this machine's. */
function neighbourOf(own: string): string {
  const [, head = '', last = '', port = ''] = /^(.*[.:])([\da-f]+)(\]?:\d+)$/.exec(own) ?? [];
  const radix = head.includes('.') ? 10 : 16;
  const near = [1, 2, 3].map(
    (bits) => `${head}${(Number.parseInt(last, radix) ^ bits).toString(radix)}${port}`,
  );
  return near.find((address) => !isHere(address)) ?? own;
}
