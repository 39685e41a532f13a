/**
 * Decides whether operations can be assigned linearization points under a partial order. Each point must lie between
 * the operation's invocation and completion, and after the points of all its predecessors.
 *
 * An operation's earliest point is the maximum of its invocation and its predecessors' earliest points. An assignment
 * exists if and only if the graph is acyclic and no operation's earliest point is after its completion.
 *
 * This takes time linear in nodes and edges, so a known order needs no search.
 */

import { assert } from '../core/base/assert.ts';

export type Placement =
  | { readonly type: 'possible' }
  /** In each chain, every operation must precede the next, but the first was invoked after the last completed. */
  | { readonly type: 'late'; readonly chains: readonly (readonly number[])[] }
  /** In each cycle, every operation must precede the next, and the last must precede the first. */
  | { readonly type: 'cycle'; readonly cycles: readonly (readonly number[])[] };

/** The maximum number of violations for which a chain or cycle is computed. The caller reports the shortest. */
const VIOLATIONS_TRACED_MAX = 200;

export class Precedence {
  readonly #invokes: number[] = [];
  readonly #completes: number[] = [];
  readonly #successorLists: number[][] = [];

  /** Adds a node. A node without time bounds is virtual and only connects edges. */
  add(invoke = Number.NEGATIVE_INFINITY, complete = Number.POSITIVE_INFINITY): number {
    assert(invoke <= complete, 'a node must not complete before it is invoked');
    this.#invokes.push(invoke);
    this.#completes.push(complete);
    this.#successorLists.push([]);
    return this.#successorLists.length - 1;
  }

  /** `first` must come before `second`. */
  edge(first: number, second: number): void {
    assert(first !== second, 'an operation cannot come before itself');
    (this.#successorLists[first] as number[]).push(second);
  }

  assignPoints(): Placement {
    const count = this.#successorLists.length;
    const inDegree = new Uint32Array(count);
    for (const successors of this.#successorLists)
      for (const next of successors) inDegree[next] = (inDegree[next] as number) + 1;
    const points = Float64Array.from(this.#invokes);
    const predecessors = new Int32Array(count).fill(-1);
    const queue: number[] = [];
    for (let node = 0; node < count; node++) if (inDegree[node] === 0) queue.push(node);
    for (let head = 0; head < queue.length; head++) {
      const node = queue[head] as number;
      const point = points[node] as number;
      for (const next of this.#successorLists[node] as number[]) {
        if (point > (points[next] as number)) {
          points[next] = point;
          predecessors[next] = node;
        }
        inDegree[next] = (inDegree[next] as number) - 1;
        if (inDegree[next] === 0) queue.push(next);
      }
    }
    if (queue.length < count) return { type: 'cycle', cycles: this.#cycles(inDegree) };
    const lateNodes: number[] = [];
    for (let node = 0; node < count; node++) {
      if ((points[node] as number) > (this.#completes[node] as number)) lateNodes.push(node);
    }
    if (lateNodes.length === 0) return { type: 'possible' };
    lateNodes.sort((a, b) => (this.#completes[a] as number) - (this.#completes[b] as number));
    return {
      type: 'late',
      chains: lateNodes.slice(0, VIOLATIONS_TRACED_MAX).map((node) => chainTo(node, predecessors)),
    };
  }

  /**
   * Returns the shortest cycle through each of the first VIOLATIONS_TRACED_MAX nodes that the topological sort could
   * not order.
   */
  #cycles(inDegree: Uint32Array): number[][] {
    const cycles: number[][] = [];
    let triedCount = 0;
    for (let start = 0; start < inDegree.length && triedCount < VIOLATIONS_TRACED_MAX; start++) {
      if (inDegree[start] === 0) continue;
      triedCount++;
      const cycle = this.#shortestCycle(start, inDegree);
      if (cycle !== null) cycles.push(cycle);
    }
    assert(
      cycles.length > 0 || triedCount === VIOLATIONS_TRACED_MAX,
      'the topological sort could not order all nodes, but none of the remaining ones is on a cycle',
    );
    return cycles.length > 0 ? cycles : [this.#anyCycle(inDegree)];
  }

  #shortestCycle(start: number, inDegree: Uint32Array): number[] | null {
    const predecessors = new Map<number, number>();
    const queue = [start];
    for (let head = 0; head < queue.length; head++) {
      const node = queue[head] as number;
      for (const next of this.#successorLists[node] as number[]) {
        if (next === start) {
          const path = [node];
          for (let at = node; at !== start;) path.push((at = predecessors.get(at) as number));
          return path.reverse();
        }
        if (inDegree[next] === 0 || predecessors.has(next)) continue;
        predecessors.set(next, node);
        queue.push(next);
      }
    }
    return null;
  }

  /**
   * Every node that the sort could not order has such a node as a predecessor, so walking backwards must revisit a
   * node.
   */
  #anyCycle(inDegree: Uint32Array): number[] {
    const predecessorOf = new Map<number, number>();
    this.#successorLists.forEach((successors, node) => {
      if (inDegree[node] !== 0)
        for (const next of successors) if (inDegree[next] !== 0) predecessorOf.set(next, node);
    });
    const seen = new Set<number>();
    let at = predecessorOf.keys().next().value as number;
    while (!seen.has(at)) {
      seen.add(at);
      at = predecessorOf.get(at) as number;
    }
    const cycle = [at];
    for (let node = predecessorOf.get(at) as number; node !== at; node = predecessorOf.get(node) as number)
      cycle.push(node);
    return cycle.reverse();
  }
}

function chainTo(node: number, predecessors: Int32Array): number[] {
  const chain = [node];
  for (let at = predecessors[node] as number; at !== -1; at = predecessors[at] as number) chain.push(at);
  return chain.reverse();
}
