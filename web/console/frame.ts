// The input of each render pass, and the targets that the user can select.

import type { ClusterView } from '../../agent/api.ts';
import type { History } from './history.ts';

export interface Frame {
  readonly view: ClusterView;
  /** Time since the view arrived. It keeps countdowns running between views. */
  readonly passedMs: number;
  readonly nowMs: number;
  readonly history: History;
}

/** The target of a fault. */
export type Place =
  | { readonly type: 'server'; readonly node: string }
  | { readonly type: 'link'; readonly from: string; readonly to: string }
  /** All links between these servers and the others. */
  | { readonly type: 'sides'; readonly together: readonly string[] };

/** A key for comparing targets. All two-sided partitions have the same key. */
export function placeKey(place: Place): string {
  if (place.type === 'sides') return 'sides';
  return place.type === 'server' ? `server ${place.node}` : `link ${place.from} ${place.to}`;
}

/** Whether the selection highlights this server. */
export function includes(chosen: Place | null, node: string): boolean {
  if (chosen?.type === 'sides') return chosen.together.includes(node);
  return chosen?.type === 'server' && chosen.node === node;
}

/** Every pair of servers once, in the order of the view. */
export function pairsOf(nodes: readonly { readonly id: string }[]): { from: string; to: string }[] {
  return nodes.flatMap(({ id: from }, at) => nodes.slice(at + 1).map(({ id: to }) => ({ from, to })));
}
