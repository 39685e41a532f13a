/**
 * Fault ids, and faults whose parts are on several nodes. The agent that receives such a request chooses all ids, and
 * sends them with each part. The first part then knows the others, and they know the first. No IO.
 */

import type { FaultView } from '../../api.ts';

const ID_PATTERN = /^[a-z0-9-]{1,32}-[a-z0-9]{5}$/;

/** The node whose agent injects a fault. */
export const ownerOf = (id: string): string => id.slice(0, Math.max(0, id.lastIndexOf('-')));

/** Returns the id of a node's part and its relation to the others, or null if the ids are invalid. */
export function partAt(
  node: string,
  ids: readonly string[],
): Pick<FaultView, 'id' | 'partOf' | 'parts'> | null {
  const [first = '', ...others] = ids;
  const id = ids.find((each) => ownerOf(each) === node);
  if (id === undefined || !ids.every((each) => ID_PATTERN.test(each))) return null;
  if (id !== first) return { id, partOf: first };
  return others.length === 0 ? { id } : { id, parts: others };
}
