/**
 * Finds the name of a server that was started without --node: it is the one in --peers with the server's own address.
 */

import { networkInterfaces } from 'node:os';
import { formatAddress, parseAddress } from '../../transport/address.ts';
import { parsePeerAddress } from '../parsing/addresses.ts';

const WILDCARDS: readonly string[] = ['0.0.0.0', '::'];

interface Peer {
  readonly id: string;
  readonly address: string;
}

/**
 * Returns null if no peer has an address of this server, or if more than one has. `addresses` are those that the server
 * listens on and advertises.
 */
export function ownName(peers: readonly Peer[], addresses: readonly (string | null)[]): string | null {
  const own = new Set(addresses.flatMap((address) => (address === null ? [] : reachedAt(address))));
  const [one, ...more] = peers.filter(({ address }) => own.has(address));
  return one === undefined || more.length > 0 ? null : one.id;
}

/** A server that listens on a wildcard is reached at every address of its machine. */
function reachedAt(address: string): readonly string[] {
  const { host = '', port = 0 } = parseAddress(address) ?? {};
  if (!WILDCARDS.includes(host)) return [parsePeerAddress(address) ?? address];
  const found = Object.values(networkInterfaces()).flatMap((addresses) => addresses ?? []);
  return found.map((one) => formatAddress({ host: one.address, port }));
}
