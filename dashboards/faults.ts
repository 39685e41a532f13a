// The PromQL that shows each injected fault once, as it was requested, however many nodes have a part of it.

import type { Promql } from './promql.ts';

/** Each node with a part of a fault exports the whole fault. This keeps one series, whose `node` is the fault's target. */
function byTarget(labels: string, inner: string): string {
  const onePerFault = `max by (cluster, target, ${labels}) (${inner})`;
  return `max by (cluster, node, ${labels}) (label_join(${onePerFault}, "node", "", "target"))`;
}

/** Adds the label `link`, such as `n1 ↔ all` or `n1 ← n2`. */
function withLink(faults: string): string {
  const arrows = Object.entries({ both: '↔', out: '→', in: '←' }).reduce(
    (inner, [direction, arrow]) =>
      `label_replace(${inner}, "arrow", "${arrow}", "direction", "${direction}")`,
    faults,
  );
  return `label_join(${arrows}, "link", " ", "node", "arrow", "peer")`;
}

/** The state of each fault as it was requested. `select` gives the active ones that have these matchers. */
export function faultStates(select: (matchers: string) => string): string {
  const labels = 'kind, peer, direction, hand';
  const states = (peer: string): string => byTarget(labels, select(peer));
  return `${withLink(states('peer!="none"'))} or label_join(${states('peer="none"')}, "link", "", "node")`;
}

/** The amount of each fault as it was requested. */
export function injected({ highest }: Promql, amount: 'delay_seconds' | 'loss_ratio'): string {
  return withLink(byTarget('peer, direction', highest(`bramble_fault_requested_${amount}`)));
}
