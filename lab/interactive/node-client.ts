/**
 * A client that seems to run on one of the lab's nodes. The lab's partitions affect only the traffic between servers,
 * since all of them share one machine. This client loses the same datagrams as its node's server.
 */

import type { ClusterView } from '../../agent/api.ts';
import { Client } from '../../core/client/client.ts';
import { openClientEndpoint } from '../../core/node/client-endpoint.ts';
import { nodeClock } from '../../core/node/clock.ts';
import { nodeEntropy } from '../../core/node/crypto.ts';
import type { LabDescription } from '../local/cluster.ts';

type Faults = ClusterView['faults'];

/** Whether a partition drops the datagrams that the node `from` sends to the node `to`. */
export function isCut(faults: Faults, from: string, to: string): boolean {
  if (from === to) return false;
  return faults.some(({ kind, node, peer, direction, split }) => {
    if (kind !== 'partition') return false;
    if (split !== undefined) {
      const [one, other] = split.sides;
      return (one.includes(from) && other.includes(to)) || (one.includes(to) && other.includes(from));
    }
    const isOut = direction !== 'in' && node === from && (peer ?? to) === to;
    return isOut || (direction !== 'out' && node === to && (peer ?? from) === from);
  });
}

export async function connectFrom(
  node: string,
  { servers, keyFile }: Pick<LabDescription, 'servers' | 'keyFile'>,
  faults: () => Faults,
): Promise<Client> {
  const addresses = servers.map(({ address }) => address);
  const idOf = (address: string): string => servers.find((each) => each.address === address)?.id ?? node;
  const logger = { log: () => {} };
  const endpoint = await openClientEndpoint({
    keyFile,
    logger,
    towards: addresses,
    isCut: (server, direction) =>
      direction === 'in' ? isCut(faults(), idOf(server), node) : isCut(faults(), node, idOf(server)),
  });
  return new Client({
    endpoint,
    clock: nodeClock,
    entropy: nodeEntropy,
    logger,
    servers: addresses,
    name: node,
  });
}
