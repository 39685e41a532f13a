/** Infers the name of a server started without --node, by finding its address in --peers. */

import { networkInterfaces } from 'node:os';
import { formatAddress, parseAddress } from '../../core/transport/address.ts';
import { parsePeerAddress } from '../parsing/addresses.ts';

const WILDCARDS: readonly string[] = ['0.0.0.0', '::'];

interface Peer {
  readonly id: string;
  readonly address: string;
}

/**
 * Returns the name of the only peer with one of `addresses` (the listen and advertised addresses). Null if there is
 * none, or more than one.
 */
export function ownName(peers: readonly Peer[], addresses: readonly (string | null)[]): string | null {
  const ownAddresses = new Set(
    addresses.flatMap((address) => (address === null ? [] : expandWildcard(address))),
  );
  const [match, ...otherMatches] = peers.filter(({ address }) => ownAddresses.has(address));
  return match === undefined || otherMatches.length > 0 ? null : match.id;
}

/** Expands a wildcard address to all addresses of this machine. */
function expandWildcard(address: string): readonly string[] {
  const { host = '', port = 0 } = parseAddress(address) ?? {};
  if (!WILDCARDS.includes(host)) return [parsePeerAddress(address) ?? address];
  const interfaces = Object.values(networkInterfaces()).flatMap((addresses) => addresses ?? []);
  return interfaces.map((match) => formatAddress({ host: match.address, port }));
}
