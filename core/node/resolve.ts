/** Resolves host names to IP addresses. The rest of the program sends only to IP addresses. */

import { lookup } from 'node:dns/promises';
import { isIP } from 'node:net';
import { UnreachableError, UsageError } from '../base/errors.ts';
import { formatAddress, type HostPort, parseAddress } from '../transport/address.ts';
import type { Address } from '../transport/interface.ts';

/**
 * Resolves `host:port`, or a host alone, which gets the default port. If a name has both kinds of addresses, IPv4 is
 * preferred, since a socket supports only one family.
 *
 * Throws UsageError if the string is not an address, and UnreachableError if the name cannot be resolved now. A retry
 * may succeed: a name such as `pi3.local` is known only while that machine is up.
 */
export async function resolveAddress(text: string): Promise<HostPort> {
  return (await resolveAll(text, systemResolver))[0] as HostPort;
}

/** Returns the IP addresses of a host name, at least one. */
export type Resolver = (host: string) => Promise<readonly { readonly address: string }[]>;

export const systemResolver: Resolver = (host) => lookup(host, { all: true, order: 'ipv4first' });

async function resolveAll(text: string, resolver: Resolver): Promise<HostPort[]> {
  const parsed = typeof text === 'string' ? parseAddress(text) : null;
  if (parsed === null) {
    throw new UsageError(
      `Cannot use address "${text}": it is not host:port, or [IPv6]:port, with a port of at most 65535`,
    );
  }
  if (isIP(parsed.host) !== 0) return [parsed];
  try {
    return (await resolver(parsed.host)).map(({ address }) => ({ host: address, port: parsed.port }));
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    throw new UnreachableError(
      `Cannot resolve "${parsed.host}" (${code ?? String(error)}): give an IP address or fix the name`,
    );
  }
}

/** Resolves the address of a server to all its IP addresses, as strings. Refuses port 0, where no server listens. */
async function resolveToAddresses(text: string, resolver: Resolver): Promise<Address[]> {
  const addresses = await resolveAll(text, resolver);
  if (addresses[0]?.port === 0) {
    throw new UsageError(`Cannot use address "${text}": no program can be reached at port 0`);
  }
  return addresses.map(formatAddress);
}

/**
 * Returns the IP addresses of each server of a cluster. A name may have several, and a name such as `localhost` does
 * not say on which of them the server listens. Each address is returned only once.
 *
 * A server whose name cannot be resolved is skipped, and `warn` gets the reason. So a machine whose name disappears
 * while it is down does not keep the client from the other servers. If no server is left, the function throws.
 */
export async function resolveServers(
  servers: readonly string[],
  warn: (problem: string) => void,
  resolver: Resolver = systemResolver,
): Promise<(readonly Address[])[]> {
  const results = await Promise.allSettled(servers.map((server) => resolveToAddresses(server, resolver)));
  const resolved = results.flatMap((result) => (result.status === 'fulfilled' ? [result.value] : []));
  for (const result of results) {
    if (result.status === 'fulfilled') continue;
    if (resolved.length === 0 || !(result.reason instanceof UnreachableError)) throw result.reason;
    warn(result.reason.message);
  }
  const seen = new Set<Address>();
  return resolved
    .map((addresses) => {
      const unseen = [...new Set(addresses)].filter((address) => !seen.has(address));
      for (const address of unseen) seen.add(address);
      return unseen;
    })
    .filter((addresses) => addresses.length > 0);
}

/** Returns one address for each given host, IPv4 if it has both kinds. Each host in a list may name its own port. */
export async function resolveHosts(
  hostOrHosts: string | readonly string[],
  port: number,
  warn: (problem: string) => void,
): Promise<Address[]> {
  const hosts = typeof hostOrHosts === 'string' ? [hostOrHosts] : hostOrHosts;
  if (!Array.isArray(hosts) || hosts.length === 0 || hosts.some((host) => typeof host !== 'string')) {
    throw new UsageError(`Cannot connect: the server's host is ${hostOrHosts}, not a name or an address`);
  }
  const addresses = hosts.map((host) => {
    const parsed =
      typeof hostOrHosts === 'string' || isIP(host) !== 0 ? { host, port } : parseAddress(host, port);
    return parsed === null ? host : formatAddress(parsed);
  });
  const servers = await resolveServers(addresses, warn);
  return servers.map(([first]) => first as Address);
}
