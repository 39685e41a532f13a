/** The events of a run, for the report's timeline: messages, fault periods and leadership periods. */

import type { FaultBackend, FaultKind, StallView } from '../../agent/api.ts';

export interface Entry {
  readonly atMs: number;
  readonly event: string;
  readonly text: string;
}

export interface FaultSpan {
  /** A description of the fault. */
  readonly what: string;
  /** Null if the fault affected a client. */
  readonly node: string | null;
  /** The backend that injected the fault, or `client` if a client simulated it. */
  readonly hand: FaultBackend | 'client';
  readonly fromMs: number;
  toMs: number | null;
  /** The longest time without an acknowledged write around the fault; null until the cluster has recovered. */
  stillMs: number | null;
}

/** A period during which a node was the leader or was unresponsive. */
export interface NodeSpan {
  readonly node: string;
  readonly state: 'leads' | 'silent';
  readonly fromMs: number;
  toMs: number | null;
}

export class EventLog {
  readonly entries: Entry[] = [];
  readonly faults: FaultSpan[] = [];
  readonly nodes: NodeSpan[] = [];
  /** The kinds that the scenario has left out, because the cluster refused every such fault. */
  leftOut: readonly FaultKind[] = [];
  /** The write stall of the faults that the cluster most recently recovered from, if any. */
  standstill: StallView | null = null;

  record(atMs: number, event: string, text: string, node: string | null): void {
    this.entries.push({ atMs, event, text });
    if (event === 'leader' || event === 'no-leader') this.#end(atMs, (span) => span.state === 'leads');
    if (event === 'node-back') this.#end(atMs, (span) => span.state === 'silent' && span.node === node);
    const state = event === 'leader' ? 'leads' : event === 'node-lost' ? 'silent' : null;
    if (state !== null && node !== null) this.nodes.push({ node, state, fromMs: atMs, toMs: null });
  }

  #end(atMs: number, matches: (span: NodeSpan) => boolean): void {
    for (const span of this.nodes) if (span.toMs === null && matches(span)) span.toMs = atMs;
  }
}
