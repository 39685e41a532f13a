/**
 * The host names that an agent or gateway accepts, as a defence against DNS rebinding. A malicious page could point its own name
 * at the agent and read lock names, but its origin can be neither an IP address nor one of these names.
 */

import { readFileSync } from 'node:fs';
import { isIP } from 'node:net';
import { hostname } from 'node:os';

export interface OwnNamesOptions {
  readonly node: string;
  /** `host:port` as in the flags: the server's own address and those of its peers. */
  readonly addresses: readonly string[];
  /** The names from --host-names. */
  readonly extraNames: readonly string[];
}

/** The DNS search domains, such as `fritz.box` (resolv.conf(5)). */
function searchDomains(): readonly string[] {
  try {
    const lines = readFileSync('/etc/resolv.conf', 'utf8').matchAll(/^\s*(?:search|domain)\s+(.*)$/gm);
    return [...lines].flatMap((line) => (line[1] ?? '').trim().split(/\s+/));
  } catch {
    return [];
  }
}

/** Normalizes a host for comparison: lowercase, without port, brackets or trailing dot. */
function normalizeHost(host: string): string {
  return host
    .toLowerCase()
    .replace(/:\d*$/, '')
    .replace(/^\[|\]$/g, '')
    .replace(/\.$/, '');
}

/** Returns a predicate for whether a `Host` header refers to this server. */
export function ownNames({ node, addresses, extraNames }: OwnNamesOptions): (host: string) => boolean {
  const namesOfMachine = (): string[] => [
    hostname().toLowerCase(),
    hostname().toLowerCase().replace(/\..*/, ''),
  ];
  const [firstName = '', firstShortName = ''] = namesOfMachine();
  const fixedNames = new Set([
    node,
    firstName,
    firstShortName,
    ...[...addresses, ...extraNames].map(normalizeHost),
  ]);
  return (host) => {
    const name = normalizeHost(host);
    if (isIP(name) !== 0 || name === 'localhost' || name.endsWith('.localhost') || fixedNames.has(name))
      return true;
    // Reads these each time, because a machine may start before DHCP has given it a name and domains.
    const [machineName, currentShortName] = namesOfMachine();
    if (name === machineName || name === currentShortName) return true;
    const shortNames = [node, firstShortName, currentShortName];
    return ['local', ...searchDomains()].some((domain) =>
      shortNames.some((shortName) => name === `${shortName}.${normalizeHost(domain)}`),
    );
  };
}
