// The input of each render pass, and the targets that the user can select.

import type { ClusterView } from '../../agent/api.ts';
import type { History } from './history.ts';

export interface Frame {
  readonly view: ClusterView;
  /** Time since the view arrived. It keeps countdowns running between views. */
  readonly elapsedMs: number;
  readonly nowMs: number;
  readonly history: History;
}

/** The target of a fault. */
export type FaultTarget =
  | { readonly type: 'server'; readonly node: string }
  | { readonly type: 'link'; readonly from: string; readonly to: string }
  /** The datagrams that this server sends to its clients. */
  | { readonly type: 'clients'; readonly node: string }
  /** All links between these servers and the others. */
  | { readonly type: 'sides'; readonly oneSide: readonly string[] };

/** A key for comparing targets. All two-sided partitions have the same key, and so have all clients. */
export function targetKey(target: FaultTarget): string {
  if (target.type === 'sides' || target.type === 'clients') return target.type;
  return target.type === 'server' ? `server ${target.node}` : `link ${target.from} ${target.to}`;
}

/** Whether the selection highlights this server. */
export function isServerSelected(selection: FaultTarget | null, node: string): boolean {
  if (selection?.type === 'sides') return selection.oneSide.includes(node);
  return selection !== null && selection.type !== 'link' && selection.node === node;
}

/** Every pair of servers once, in the order of the view. */
export function allPairs(nodes: readonly { readonly id: string }[]): { from: string; to: string }[] {
  return nodes.flatMap(({ id: from }, index) => nodes.slice(index + 1).map(({ id: to }) => ({ from, to })));
}
