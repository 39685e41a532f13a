/** Parses and formats addresses: `host:port`, with an IPv6 host in brackets. */

import { canonicalIPv6 } from '../base/addresses.ts';
import { ADDRESS_PATTERN, PORT_DEFAULT } from '../base/limits.ts';
import type { Address } from './interface.ts';

export interface HostPort {
  /** Without brackets. */
  readonly host: string;
  readonly port: number;
}

export function formatAddress({ host, port }: HostPort): Address {
  return host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`;
}

/**
 * Parses `host:port`, `[v6]:port` or a bare host, which gets the default port. Returns null for any other string. An
 * IPv6 host is returned in canonical form.
 */
export function parseAddress(text: string, portDefault: number = PORT_DEFAULT): HostPort | null {
  const match = /^(?:\[([0-9a-fA-F:.]+(?:%[0-9A-Za-z._-]+)?)\]|([^:[\]\s]+))(?::(\d{1,5}))?$/.exec(text);
  if (match === null) return null;
  const host = match[1] === undefined ? (match[2] as string) : canonicalIPv6(match[1]);
  if (host === null) return null;
  const port = match[3] === undefined ? portDefault : Number(match[3]);
  return port > 65_535 ? null : { host, port };
}

/** True for an IP address with a port. Datagrams can be sent there without resolving a name. */
export function isNumeric(address: Address): boolean {
  const parsed = typeof address === 'string' && ADDRESS_PATTERN.test(address) ? parseAddress(address) : null;
  return parsed !== null && parsed.port > 0;
}

/** True if the address always means this machine, so that no network's MTU limits the datagrams. */
export function isLoopback(address: Address): boolean {
  return address.startsWith('127.') || address.startsWith('[::1]');
}
