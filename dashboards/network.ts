// The PromQL expressions for the links between the servers, and for the servers that those links cut off.

import type { Promql } from './promql.ts';

export const byLink = (inner: string): string => `max by (cluster, node, peer) (${inner})`;
/** Lets a result for each node match the links that have this node as their peer. */
export const asPeer = (nodes: string): string => `label_join(${nodes}, "peer", "", "node")`;
/** Swaps the two ends of each link. */
export const reversed = (links: string): string =>
  byLink(
    `label_join(label_join(label_join(${links}, "was", "", "node"), "node", "", "peer"), "peer", "", "was")`,
  );

/** For each voting follower that the leader hears, the number of its cut links to the others, if it has any. */
export function cutsAmongFollowers({ series, byNode, byPeer }: Promql): string {
  const hears = byLink(series('bramble_peer_reachable'));
  const inRole = (role: string): string => `${series('bramble_server_role', `role="${role}"`)} == 1`;
  const followers = `(${byPeer(`${hears} and on (cluster, node) ${inRole('leader')}`)} == 1 unless on (cluster, node) ${inRole('learner')})`;
  const cut = `(${hears} == 0 and on (cluster, node) ${followers} and on (cluster, peer) ${asPeer(followers)})`;
  return byNode('count', `${cut} or ${reversed(cut)}`);
}

/** What follows from `hears`, which is 1 for each `node` that receives from its `peer`, and else 0. */
export function connections({ byNode, byPeer, nodeUp }: Promql, hears: string) {
  /** Links from a server that is down are left out, or the last running server would count as cut off. */
  const betweenRunning = `(${hears} unless on (cluster, peer) ${asPeer(`${nodeUp} == 0`)})`;
  const runningWithout = (...links: string[]): string =>
    `((${links.map((nodes) => `${nodes} == 0`).join(' or ')}) unless ${nodeUp} == 0)`;
  const anyLink = [byNode('max', betweenRunning), byPeer(betweenRunning)];
  return {
    betweenRunning,
    /** 0 for each running member that hears no peer, or that no peer hears. */
    isolated: runningWithout(...anyLink),
    /** The same, and those for which `others` is 0. */
    isolatedOr: (others: string): string => runningWithout(...anyLink, others),
  };
}

/** Servers probe each other all the time, so these also work in an idle cluster. */
export function reachabilityExpressions(promql: Promql) {
  const { series, byCluster, byPeer, nodeUp } = promql;
  const hears = byLink(series('bramble_peer_reachable'));
  const { betweenRunning, isolatedOr } = connections(promql, hears);
  const atLeader = `${hears} and on (cluster, node) ${series('bramble_server_role', 'role="leader"')} == 1`;
  const unreachable = isolatedOr(byPeer(atLeader));
  return {
    /** 0 for each member that is not known to be down, but hears no peer, or is not heard by any or by the leader. */
    unreachable,
    nodesDown: byCluster('sum', `1 - (${unreachable} or ${nodeUp})`),
    /** 0 for each broken direction of a link whose ends are otherwise reachable. */
    linksDown: `${betweenRunning} == 0 unless on (cluster, node) ${unreachable} unless on (cluster, peer) ${asPeer(unreachable)}`,
  };
}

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
  const roundTripByLink = byLink(highest(series('bramble_peer_round_trip_seconds')));
  const roundTrip = `(${broken} or ${reversed(broken)}) - 1 or ${measuredRoundTrip}`;
  const measuredLoss = `sum by (cluster, node, peer) (${lost}) / (sum by (cluster, node, peer) (${lost}) + sum by (cluster, node, peer) (${received}) > 0)`;
  /**
   * The loss ratio from the peer to the node. A server detects a sequence gap only when the next datagram arrives, so a
   * dead direction would show no loss. An unreachable peer therefore counts as 100 % loss.
   */
  const lossOfLinks = `1 - ${broken} or ${measuredLoss}`;
  return {
    measuredRoundTrip,
    measuredLoss,
    /** -1 for a link that is broken in either direction. Includes such a cell if no server reports a link. */
    roundTrip: `${roundTrip} or label_replace(label_replace(${zero} unless on (cluster) (${roundTrip}), "node", "no server", "", ""), "peer", "responds", "", "") - 1`,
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
