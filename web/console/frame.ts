// The data from which every part of the page is drawn, several times a second.

import type { ClusterView } from '../../agent/api.ts';
import type { History } from './history.ts';

export interface Frame {
  readonly view: ClusterView;
  /** Time since the view came. It keeps countdowns running between two views. */
  readonly passedMs: number;
  readonly nowMs: number;
  readonly history: History;
}

/** The place where a fault acts. */
export type Place =
  | { readonly type: 'server'; readonly node: string }
  | { readonly type: 'link'; readonly from: string; readonly to: string }
  /** All links between these servers and the others. */
  | { readonly type: 'sides'; readonly together: readonly string[] };

/** Names a place, so that two places can be compared. All ways to split the servers count as one place. */
export function placeKey(place: Place): string {
  if (place.type === 'sides') return 'sides';
  return place.type === 'server' ? `server ${place.node}` : `link ${place.from} ${place.to}`;
}

/** Whether a person who has chosen `chosen` sees this server marked. */
export function includes(chosen: Place | null, node: string): boolean {
  if (chosen?.type === 'sides') return chosen.together.includes(node);
  return chosen?.type === 'server' && chosen.node === node;
}

/** Every pair of servers once, in the order of the view. */
export function pairsOf(nodes: readonly { readonly id: string }[]): { from: string; to: string }[] {
  return nodes.flatMap(({ id: from }, at) => nodes.slice(at + 1).map(({ id: to }) => ({ from, to })));
}
