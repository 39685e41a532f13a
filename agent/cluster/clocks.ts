/** Finds the nodes whose wall clock is apart from those of most others, and remembers since when. No IO. */

import type { NodeFacts } from '../../problems/facts.ts';
import { LIMITS } from '../../problems/limits.ts';

export class Clocks {
  #known = 0;
  #apart = new Map<string, { readonly aheadMs: number; readonly sinceMs: number }>();

  /** `offsetsMs` says how far each known clock is ahead of this node's, which is among them. */
  observe(offsetsMs: ReadonlyMap<string, number>, nowMs: number): void {
    const apart = [...offsetsMs].flatMap(([node, own]) => {
      const differences = [...offsetsMs].flatMap(([other, offset]) => (other === node ? [] : own - offset));
      const large = differences.filter((ms) => Math.abs(ms) >= LIMITS.clock.apartMs).sort((a, b) => a - b);
      if (large.length <= differences.length / 2) return [];
      const aheadMs = Math.round(large[Math.floor(large.length / 2)] ?? 0);
      return [[node, { aheadMs, sinceMs: this.#apart.get(node)?.sinceMs ?? nowMs }] as const];
    });
    this.#apart = new Map(apart);
    this.#known = offsetsMs.size;
  }

  factsOf(node: string, nowMs: number): NodeFacts['clock'] {
    const apart = this.#apart.get(node);
    return apart && { aheadMs: apart.aheadMs, forMs: Math.round(nowMs - apart.sinceMs) };
  }

  /** What to subtract from this node's clock for the cluster's time. Of two clocks, either may be the wrong one. */
  errorMs(node: string): number {
    return this.#known > 2 ? (this.#apart.get(node)?.aheadMs ?? 0) : 0;
  }
}
