/** Infers the name of a server started without --node, by finding its address in --peers. */

import { networkInterfaces } from 'node:os';
import { formatAddress, isNumeric, parseAddress } from '../../core/transport/address.ts';
import { parsePeerAddress } from '../../host/parsing/addresses.ts';
import { CommandError, EXIT } from '../../host/process/exit.ts';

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

/** The names that `listen` may match once the machine has a network, which at boot can take minutes. */
export function namesAwaitingNetwork(peers: readonly Peer[], listen: string): string[] {
  const { host = '', port } = parseAddress(listen) ?? {};
  const own = Object.values(networkInterfaces()).flatMap((addresses) => addresses ?? []);
  if (!WILDCARDS.includes(host) || own.some(({ internal, family }) => !internal && family === 'IPv4'))
    return [];
  const mayMatch = ({ address }: Peer): boolean =>
    isNumeric(address) && !/^(127\.|\[::1\])/.test(address) && parseAddress(address)?.port === port;
  return peers.filter(mayMatch).map(({ id }) => id);
}

/** Only for a start that can succeed later, because the exit code 78 would keep systemd from repeating it. */
export function nameUnknownError(problem: string): CommandError {
  return new CommandError(
    `${problem}. This machine has no address yet, from which the server could infer its name`,
    EXIT.no,
  );
}

/** Expands a wildcard address to all addresses of this machine. */
function expandWildcard(address: string): readonly string[] {
  const { host = '', port = 0 } = parseAddress(address) ?? {};
  if (!WILDCARDS.includes(host)) return [parsePeerAddress(address) ?? address];
  const interfaces = Object.values(networkInterfaces()).flatMap((addresses) => addresses ?? []);
  return interfaces.map((match) => formatAddress({ host: match.address, port }));
}
