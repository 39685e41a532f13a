// The PromQL expressions for the links between the servers, and for the servers that those links cut off.

import type { Promql } from './promql.ts';

const byLink = (inner: string): string => `max by (cluster, node, peer) (${inner})`;
/** Lets a result for each node match the links that have this node as their peer. */
const asPeer = (nodes: string): string => `label_join(${nodes}, "peer", "", "node")`;
/** Swaps the two ends of each link. */
const reversed = (links: string): string =>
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

/** Servers probe each other all the time, so these also work in an idle cluster. */
export function reachabilityExpressions({ series, byCluster, byNode, byPeer, nodeUp }: Promql) {
  const hears = byLink(series('bramble_peer_reachable'));
  /** Links from a server that is down are left out, or the last running server would count as cut off. */
  const betweenRunning = `(${hears} unless on (cluster, peer) ${asPeer(`${nodeUp} == 0`)})`;
  const atLeader = `${hears} and on (cluster, node) ${series('bramble_server_role', 'role="leader"')} == 1`;
  const runningWithout = (...links: string[]): string =>
    `((${links.map((nodes) => `${nodes} == 0`).join(' or ')}) unless ${nodeUp} == 0)`;
  const anyLink = [byNode('max', betweenRunning), byPeer(betweenRunning)];
  const isolated = runningWithout(...anyLink);
  const unreachable = runningWithout(...anyLink, byPeer(atLeader));
  const brokenExceptAt = (nodes: string): string =>
    `${betweenRunning} == 0 unless on (cluster, node) ${nodes} unless on (cluster, peer) ${asPeer(nodes)}`;
  return {
    /** 0 for each running member that hears no peer, or that no peer hears. */
    isolated,
    /** 0 for each direction from `node` to `peer` in which nothing arrives, unless one end is isolated. */
    cutLinks: reversed(brokenExceptAt(isolated)),
    /** 0 for each member that is not known to be down, but hears no peer, or is not heard by any or by the leader. */
    unreachable,
    nodesDown: byCluster('sum', `1 - (${unreachable} or ${nodeUp})`),
    /** 0 for each broken direction of a link whose ends are otherwise reachable. */
    linksDown: brokenExceptAt(unreachable),
  };
}

/** Latency and loss. */
export function networkExpressions(promql: Promql) {
  const { series, rate, byNode, highest, zero } = promql;
  const lost = rate('bramble_peer_datagrams_lost_total');
  const received = rate('bramble_peer_datagrams_received_total');
  const broken = `(${byLink(series('bramble_peer_reachable'))} == 0)`;
  const measuredRoundTrip = byLink(series('bramble_peer_round_trip_seconds'));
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
    /** The round-trip time to the slowest peer. */
    roundTripMax: byNode('max', highest(series('bramble_peer_round_trip_seconds'))),
    loss: lossOfLinks,
    /** The loss ratio from the node to the peer. A peer that is down has none, though its last rate would linger. */
    lossByLink: reversed(`(${lossOfLinks}) and ${byLink(series('bramble_peer_reachable'))}`),
    /** The mean over a sender's links. A partitioned node stands out, although its peers also lose datagrams to it. */
    lossOfSender: byNode('max', `label_join(avg by (cluster, peer) (${lossOfLinks}), "node", "", "peer")`),
    socketDrops: byNode('sum', rate('bramble_socket_drops_total')),
    /** UDP receive buffer drops of all programs on the node. */
    udpDrops: byNode('max', rate('node_netstat_Udp_RcvbufErrors')),
    datagramsRefused: byNode('sum', rate('bramble_datagrams_refused_total')),
  };
}
