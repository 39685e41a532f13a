/**
 * Fault ids, and faults whose parts are on several nodes. The agent that receives such a request chooses all ids, and
 * sends them with each part. The first part then knows the others, and they know the first. Each also knows what was
 * requested. All this is in the query. No IO.
 */

import type { FaultView, RequestedLink } from '../../api.ts';
import { badRequest } from '../../http/problem.ts';
import { NODE_ID_PATTERN } from '../../sides.ts';

const ID_PATTERN = /^[a-z0-9-]{1,32}-[a-z0-9]{5}$/;

/** The node whose agent injects a fault. */
export const ownerOf = (id: string): string => id.slice(0, Math.max(0, id.lastIndexOf('-')));

/** The parts of one fault. */
export interface Parts {
  readonly ids: readonly string[];
  /** Absent for a fault that only one node injects. */
  readonly link?: Omit<RequestedLink, 'senders'>;
}

export function partsQuery({ ids, link: { node, peer, direction } }: Required<Parts>): string {
  return `?parts=${ids.join(',')}&requested=${node},${direction},${peer ?? ''}`;
}

/** Returns undefined if the request is not for a part. */
export function readPartsQuery(query: URLSearchParams): Parts | undefined {
  const ids = query.get('parts')?.split(',');
  if (ids === undefined) return undefined;
  const [node = '', direction, peer = ''] = query.get('requested')?.split(',') ?? [];
  const areNodes = NODE_ID_PATTERN.test(node) && (peer === '' || NODE_ID_PATTERN.test(peer));
  if (!areNodes || (direction !== 'in' && direction !== 'both'))
    throw badRequest('parts needs requested=NODE,DIRECTION,PEER');
  return { ids, link: { node, peer: peer || null, direction } };
}

/** Returns the id of a node's part and its relation to the others, or null if the ids are invalid. */
export function partAt(
  node: string,
  { ids, link }: Parts,
): Pick<FaultView, 'id' | 'partOf' | 'parts' | 'requested'> | null {
  const [first = '', ...others] = ids;
  const id = ids.find((each) => ownerOf(each) === node);
  if (id === undefined || !ids.every((each) => ID_PATTERN.test(each))) return null;
  const part = { id, ...(link && { requested: { ...link, senders: ids.map(ownerOf) } }) };
  if (id !== first) return { ...part, partOf: first };
  return others.length === 0 ? part : { ...part, parts: others };
}
