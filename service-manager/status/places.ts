/** Finds the node on which a lock's holder or waiter runs. No IO. */

import { RENEW_FRACTION } from '../../core/base/timeouts.ts';
import type { LockFacts, NodeFacts, Party } from './facts.ts';

export const hostOf = (address = ''): string => address.replace(/:\d+$/, '');

/** The member on whose machine a client runs, if that is unambiguous. */
export function nodeOf({ client, address }: Party, nodes: readonly NodeFacts[]): NodeFacts | undefined {
  return [
    nodes.filter(({ id }) => id === client),
    nodes.filter((node) => hostOf(node.address) === hostOf(address)),
    nodes.filter(({ hostName }) => hostName !== undefined && hostName === client),
  ].find(({ length }) => length === 1)?.[0];
}

export const UNKNOWN_PLACE = 'unknown';

export function placeOf(party: Party, nodes: readonly NodeFacts[]): string {
  const { client, address } = party;
  const host = hostOf(address);
  return (
    nodeOf(party, nodes)?.id ?? (client && host ? `${client} (${host})` : client || host || UNKNOWN_PLACE)
  );
}

/** The same without the address, which follows the name of a client that is no member. */
export const shortPlaceOf = (party: Party, nodes: readonly NodeFacts[]): string =>
  nodeOf(party, nodes)?.id ?? (party.client || placeOf(party, nodes));

/** A node's silence and its holder's last renewal are measured at slightly different moments. */
const SILENCE_MARGIN_MS = 2_500;

/**
 * Whether the holder has died with its node, so that only its lease is left. A holder that has renewed it since the
 * node's server and agent stopped is alive. A new leader extends the lease too, but then knows no address.
 */
export function hasDied(holder: NonNullable<LockFacts['holder']>, node: NodeFacts | undefined): boolean {
  if (!node?.isDown) return false;
  const { address, renewedMsAgo = Number.POSITIVE_INFINITY, ttlMs = Number.POSITIVE_INFINITY } = holder;
  if (address === undefined) return true;
  // Without a report of its agent, a node also counts as down if only its server is. A missed renewal then decides.
  if (node.units.length === 0 && node.silentMs === undefined)
    return renewedMsAgo > ttlMs * RENEW_FRACTION + SILENCE_MARGIN_MS;
  return renewedMsAgo + SILENCE_MARGIN_MS >= (node.silentMs ?? 0);
}
