/** Parses addresses in flags. Host names are allowed, and are resolved when a socket is opened. */

import { formatAddress, isNumeric, parseAddress as parse } from '../../core/transport/address.ts';

export const ADDRESS_FORM = 'HOST:PORT, such as 10.0.0.11:7700 or [fd00::1]:7700';

/**
 * Returns `host:port`, adding the default port if needed, or null if `text` is not an address. Port 0 requires
 * `anyPort`. A bare number such as 7700 is rejected: the user means a port, but the resolver would read it as
 * 0.0.30.20.
 */
export function parseAddress(text: string, options: { readonly anyPort?: boolean } = {}): string | null {
  const parsed = parse(text);
  if (parsed === null || /^\d+$/.test(parsed.host)) return null;
  if (parsed.port === 0 && options.anyPort !== true) return null;
  return formatAddress(parsed);
}

/**
 * Parses a peer's address. A host name is preserved, and the server resolves it again whenever the peer is
 * unresponsive. `localhost` becomes 127.0.0.1, so that all servers on one machine agree on it.
 */
export function parsePeerAddress(text: string): string | null {
  return parseAddress(text)?.replace(/^localhost(?=:)/, '127.0.0.1') ?? null;
}

/**
 * Returns a server's address in the form that the cluster stores, or null if `text` is invalid. Only IP addresses are
 * allowed, because a name may resolve differently on each machine. A machine's own name often resolves to 127.0.1.1.
 */
export function parseServerAddress(text: string): string | null {
  const address = parsePeerAddress(text);
  return address !== null && isNumeric(address) ? address : null;
}

export const SERVER_ADDRESS_FORM = 'IP-ADDRESS:PORT, such as 10.0.0.11:7700 or [fd00::1]:7700';

/** Whether two lists of servers have one in common, and so name the same cluster. */
export function shareAddress(a: readonly string[], b: readonly string[]): boolean {
  return a.some((address) => b.some((other) => parseAddress(other) === parseAddress(address)));
}
