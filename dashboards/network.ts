// The PromQL expressions for the links between the servers.

import { labelled, type Promql } from './promql.ts';

const byLink = (inner: string): string => `max by (cluster, node, peer) (${inner})`;
/** Swaps the two ends of each link. */
const reversed = (links: string): string =>
  byLink(
    `label_join(label_join(label_join(${links}, "was", "", "node"), "node", "", "peer"), "peer", "", "was")`,
  );

/** The value of each node's best link, in its worse direction. It rises only for a node whose links are all bad. */
const bestLink = (links: string): string =>
  `max by (cluster, node) (min by (cluster, node) (${links}) or label_join(min by (cluster, peer) (${links}), "node", "", "peer"))`;

/** Latency and loss. */
export function networkExpressions(promql: Promql) {
  const { series, rate, byCluster, byNode, highest, zero } = promql;
  const lost = rate('bramble_peer_datagrams_lost_total');
  const received = rate('bramble_peer_datagrams_received_total');
  const broken = `(${byLink(series('bramble_peer_reachable'))} == 0)`;
  const measuredRoundTrip = byLink(series('bramble_peer_round_trip_seconds'));
  const roundTripByLink = byLink(highest('bramble_peer_round_trip_seconds'));
  const roundTrip = `(${broken} or ${reversed(broken)}) - 1 or ${measuredRoundTrip}`;
  const measuredLoss = `sum by (cluster, node, peer) (${lost}) / (sum by (cluster, node, peer) (${lost}) + sum by (cluster, node, peer) (${received}) > 0)`;
  /**
   * The loss ratio from the peer to the node. A server detects a sequence gap only when the next datagram arrives, so a
   * dead direction would show no loss. An unreachable peer therefore counts as 100 % loss.
   */
  const lossOfLinks = `1 - ${broken} or ${measuredLoss}`;
  return {
    /** -1 for a link that is broken in either direction. Includes such a cell if no server reports a link. */
    roundTrip: `${roundTrip} or on (cluster) ${labelled(zero, { node: 'no server', peer: 'responds' })} - 1`,
    roundTripByLink,
    roundTripOfNode: bestLink(roundTripByLink),
    lossOfNode: bestLink(lossOfLinks),
    roundTripMax: byCluster('max', roundTripByLink),
    lossMax: byCluster('max', lossOfLinks),
    loss: lossOfLinks,
    /** The loss ratio from the node to the peer. A peer that is down has none, though its last rate would linger. */
    lossByLink: reversed(`(${lossOfLinks}) and ${byLink(series('bramble_peer_reachable'))}`),
    socketDrops: byNode('sum', rate('bramble_socket_drops_total')),
    /** UDP receive buffer drops of all programs on the node. */
    udpDrops: byNode('max', rate('node_netstat_Udp_RcvbufErrors')),
    datagramsRefused: byNode('sum', rate('bramble_datagrams_refused_total')),
  };
}
