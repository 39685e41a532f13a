---
# The steps of faults.yml. {node} stands for the target, which is the leader or a follower. `look` names a dashboard and its
# panels. A step that `needs_netem` is skipped where the cluster refuses it; the others also list the members.
#
# No fault may cost a service its lock. With the shortest TTL, which a virtual address has, a lock is lost within minutes
# if 40 % of the responses are. Only two steps change the leader, because four changes fire BrambleLeaderFlapping.

- title: a slow network
  fault: delay --delay 50ms
  target: leader
  needs_netem: true
  what: Datagrams between the leader, {node}, and the other servers are delayed by 50 ms in each direction.
  look: { dashboard: Cluster, panels: [Problems, Latency (p99)] }
  expect: >-
    "Node has slow links" appears for {node}, and the latency, further down under Consensus, rises above 100 ms, because each write waits for a follower's
    acknowledgement. The leader stays.

- title: packet loss
  fault: loss --percent 10
  target: follower
  needs_netem: true
  what: The links of the follower {node} lose 10 % of their datagrams.
  look: { dashboard: Cluster, panels: [Problems, Commit rate] }
  expect: >-
    "Node loses packets" appears for {node}. The commit rate, further down under Consensus, stays the same, because the other servers are a majority.
  alerts: After two minutes, BramblePacketLoss may fire.

- title: lost responses
  fault: loss --percent 20 --clients
  target: leader
  needs_netem: true
  what: The leader, {node}, loses 20 % of its responses to clients on other machines, including services and gateways.
  look: { dashboard: Cluster, panels: [Problems, Injected faults] }
  expect: >-
    "Clients miss responses" appears for {node}. The clients retry, and the leader returns the stored result instead of
    appending again, which the verdict at the end checks.

- title: a follower is cut off
  fault: partition
  target: follower
  what: The follower {node} is cut off from the other servers.
  look: { dashboard: Cluster, panels: [Problems, Fault tolerance] }
  expect: >-
    "Node is cut off" appears for {node}, and the fault tolerance drops by one. The others still have a quorum, so writes continue.
  alerts: After a minute, BrambleNodeUnreachable and BrambleFollowerLagging fire, and with three or four nodes also BrambleNoToleranceLeft.

- title: the leader is cut off
  fault: partition
  target: leader
  what: The leader, {node}, is cut off from the other servers.
  look: { dashboard: Cluster, panels: [Leader, Roles] }
  expect: The others elect a new leader within about a second, and {node} steps down by itself.
  alerts: After a minute, BrambleNodeUnreachable and BrambleFollowerLagging fire, and with three or four nodes also BrambleNoToleranceLeft.

- title: the leader crashes
  fault: kill
  target: leader
  what: The server of the leader, {node}, is killed.
  look: { dashboard: Cluster, panels: [Problems, Roles] }
  expect: >-
    Another server takes over, and "Node is down" appears for {node}. When the fault ends, systemd restarts the server, and it catches up.
  alerts: After a minute, BrambleNodeDown fires, and with three or four nodes also BrambleNoToleranceLeft.
