// Finds the cut, slow and lossy links, and tells a bad node from a bad link: if all links of a node are bad, the node is
// named instead of them.
//
// Prometheus scrapes the agents at different moments, so a bad node first looks like a few bad links, and again when it
// recovers. A link therefore counts only once two scrapes agree, and a node explains its links for longer than that.

import { asPeer, byLink, connections, reversed } from './network.ts';
import type { Promql } from './promql.ts';

/** A link on a LAN is slow from this round-trip time on, and lossy from this share of lost datagrams on. */
export const LINK_LIMITS = { roundTripSeconds: 0.05, loss: 0.01 } as const;
/** The other links of a node with a bad one count as bad from these values on, because their measurements scatter. */
const NODE_LIMITS = { roundTripSeconds: 0.04, loss: 0.002 } as const;

interface LinkFaults {
  /** With the label `node`. */
  readonly nodes: string;
  /** The links that no node explains, from `node` to `peer`. */
  readonly links: string;
}

/** The nodes at both ends of the links. */
export const endsOf = (links: string): string =>
  `group by (cluster, node) (${links} or label_join(group by (cluster, peer) (${links}), "node", "", "peer"))`;

const exceptAt = (links: string, nodes: string): string =>
  `(${links} unless on (cluster, node) ${nodes} unless on (cluster, peer) ${asPeer(nodes)})`;

/** The nodes that are isolated, or whose links to more than half of the running servers are broken. */
function cutOff(promql: Promql, hears: string): string {
  const { byCluster, byNode, nodeUp } = promql;
  const { betweenRunning, isolated } = connections(promql, hears);
  const broken = `(${betweenRunning} == 0)`;
  const cuts = byNode('count', `${broken} or ${reversed(broken)}`);
  return `(${isolated} or ${cuts} > 1 > on (cluster) group_left () ${byCluster('sum', nodeUp)} / 2)`;
}

function cuts(promql: Promql): LinkFaults {
  const reachable = promql.series('bramble_peer_reachable');
  const { betweenRunning } = connections(promql, byLink(reachable));
  const broken = `(${betweenRunning} and ${byLink(`max_over_time(${reachable}[10s])`)} == 0)`;
  return {
    nodes: cutOff(promql, byLink(reachable)),
    links: reversed(exceptAt(broken, cutOff(promql, byLink(`min_over_time(${reachable}[15s])`)))),
  };
}

/** `bad` has the links that are bad now, and `recent` the recent values of all that work. */
function blame(bad: string, recent: string, limit: number): LinkFaults {
  // A bad link counts 1, and a good one -99. One link is not enough, because the other end could as well be the cause.
  const allBad = (end: 'node' | 'peer'): string =>
    `sum by (cluster, ${end}) (100 * ((${recent}) >= bool ${limit}) - 99) > 1`;
  const suspects = `group by (cluster, node) (${allBad('node')} or label_join(${allBad('peer')}, "node", "", "peer"))`;
  return { nodes: `(${suspects} and ${endsOf(bad)})`, links: exceptAt(bad, suspects) };
}

function delays(promql: Promql): LinkFaults {
  const roundTrip = promql.series('bramble_peer_round_trip_seconds');
  // The first measurement after an outage may include the outage.
  const slow = `(${byLink(`min_over_time(${roundTrip}[10s]) and ${roundTrip} offset 6s`)} >= ${LINK_LIMITS.roundTripSeconds})`;
  return blame(slow, `max_over_time(${roundTrip}[15s])`, NODE_LIMITS.roundTripSeconds);
}

function losses(promql: Promql): LinkFaults {
  const { series } = promql;
  const reachable = series('bramble_peer_reachable');
  const lost = series('bramble_peer_datagrams_lost_total');
  const received = series('bramble_peer_datagrams_received_total');
  const share = (range: string): string =>
    `rate(${lost}[${range}]) / (rate(${lost}[${range}]) + rate(${received}[${range}]))`;
  // A server counts the datagrams that a cut has cost only after it has ended, within some seconds.
  const wasCut = `(min_over_time(${reachable}[45s]) == 0 and changes(${received}[45s]) < count_over_time(${received}[45s]) - 1)`;
  const lossy = byLink(
    `${share('20s')} >= ${LINK_LIMITS.loss} and changes(${lost}[20s]) > 1 unless ${wasCut}`,
  );
  const { nodes, links } = blame(lossy, `${share('40s')} unless ${wasCut}`, NODE_LIMITS.loss);
  // An idle node's other links may take this long to lose their first datagram.
  const hasLasted = byLink(`increase(${lost}[30s] offset 12s) > 0`);
  // The receiver measures the loss.
  return { nodes, links: reversed(`(${links} and ${hasLasted})`) };
}

export function linkFaults(promql: Promql) {
  return { cut: cuts(promql), slow: delays(promql), lossy: losses(promql) };
}
