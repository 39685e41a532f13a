/** Reads the addresses in flags. A host may be a name here: it becomes an IP address where a socket is opened. */

import { formatAddress, isNumeric, parseAddress as parse } from '../../transport/address.ts';

export const ADDRESS_FORM = 'HOST:PORT, such as 10.0.0.11:7700 or [fd00::1]:7700';

/**
 * Returns `host:port`, with the default port if `text` names none, or null if `text` is not an address. Port 0 is
 * accepted only with `anyPort`. A number alone, such as 7700, is refused: it is a port without its host, but a system
 * would read it as the address 0.0.30.20.
 */
export function parseAddress(text: string, options: { readonly anyPort?: boolean } = {}): string | null {
  const parsed = parse(text);
  if (parsed === null || /^\d+$/.test(parsed.host)) return null;
  if (parsed.port === 0 && options.anyPort !== true) return null;
  return formatAddress(parsed);
}

/**
 * Reads another server's address from a server's flags. A name stays a name, and the server looks it up again whenever
 * it does not hear from that other server. `localhost` becomes 127.0.0.1, on which all servers of one machine agree.
 */
export function parsePeerAddress(text: string): string | null {
  return parseAddress(text)?.replace(/^localhost(?=:)/, '127.0.0.1') ?? null;
}

/**
 * Returns a server's address in the form that the cluster stores, or null if `text` is not such an address. It must be
 * an IP address, since a name may mean another address on another machine. A machine's own name, for example, often
 * leads to 127.0.1.1.
 */
export function parseServerAddress(text: string): string | null {
  const address = parsePeerAddress(text);
  return address !== null && isNumeric(address) ? address : null;
}

export const SERVER_ADDRESS_FORM = 'IP-ADDRESS:PORT, such as 10.0.0.11:7700 or [fd00::1]:7700';
