/**
 * Every metric of the agent, declared once. Only these are exported. Dashboards and alerts may use only these and
 * node_exporter's. Every metric also has the labels `cluster` and `node`. No label ever contains the name of a
 * lock, a log or a client.
 *
 * Dashboards and alerts rely on these values of labels:
 * - role: leader, follower, candidate, learner
 * - outcome of a scenario's operations: ok, refused, unknown
 * - peer of a fault: a node's id, `all` if it acts towards all peers, `none` if it is not a network fault
 * - table: sessions, leases, grants, keys, values, logs, idempotency-keys, client-ids
 * - condition: under-voltage, frequency-capped, throttled, temperature-limit
 */

export type MetricType = 'gauge' | 'counter' | 'histogram';

export interface Metric {
  readonly type: MetricType;
  /** What it measures, its unit and where it comes from. */
  readonly help: string;
  readonly labels?: readonly string[];
  /** The upper bounds of a histogram's buckets, in the metric's unit. */
  readonly buckets?: readonly number[];
}

const gauge = (help: string, ...labels: string[]): Metric => ({ type: 'gauge', help, labels });
const counter = (help: string, ...labels: string[]): Metric => ({ type: 'counter', help, labels });
const histogram = (help: string, buckets: readonly number[]): Metric => ({
  type: 'histogram',
  help,
  buckets,
});

/** 0.1 ms for a good SSD, up to 10 s for an SD card at its worst. */
const SYNC_BUCKETS = [0.0001, 0.0003, 0.001, 0.003, 0.01, 0.03, 0.1, 0.3, 1, 3, 10];
const REQUEST_BUCKETS = [0.001, 0.003, 0.01, 0.03, 0.1, 0.3, 1, 3, 10];
const ELECTION_BUCKETS = [0.1, 0.2, 0.3, 0.5, 0.75, 1, 1.5, 2, 5, 10, 30];

export const METRICS = {
  // --- the server, as it answers its agent ---------------------------------------------------------------------------
  bramble_server_up: gauge('1 if the server answered its agent the last time, 0 if not.'),
  bramble_server_info: gauge('1, with the version of the server.', 'version'),
  bramble_server_uptime_seconds: gauge('Since the server started.'),
  bramble_server_role: gauge('1 for the role that the server has, 0 for the others.', 'role'),
  bramble_server_insecure: gauge('1 if the server takes datagrams without a key.'),
  bramble_server_memory_bytes: gauge('Resident memory of the server.'),
  bramble_server_loop_lag_seconds: gauge('p99 of how late the loop of the server recently ran its timers.'),
  bramble_term: gauge('Raft term of the server.'),
  bramble_has_leader: gauge('1 if the server knows a leader.'),
  bramble_leader_changes_total: counter('Times that the server saw another leader than before.'),
  bramble_election_duration_seconds: histogram(
    'From losing a leader until the server knew the next one.',
    ELECTION_BUCKETS,
  ),
  bramble_voters: gauge('Voters of the cluster, as the server knows them.'),
  bramble_voters_reachable: gauge('Voters that the leader hears, itself included. Only from the leader.'),
  bramble_commit_index: gauge('Last log index known to be committed.'),
  bramble_applied_index: gauge('Last log index applied to the state machine.'),
  bramble_last_index: gauge('Last log index that the server has.'),
  bramble_snapshot_index: gauge('Log index of the last snapshot.'),
  bramble_log_bytes: gauge('Write-ahead log since the last snapshot.'),
  bramble_snapshot_bytes: gauge('Size of the last snapshot, without the logs that it refers to.'),
  bramble_proposals_total: counter('Proposals of this server as leader, by what became of them.', 'outcome'),
  bramble_request_duration_seconds: histogram(
    'From the arrival of a numbered request at the leader to its answer, waits for locks excepted.',
    REQUEST_BUCKETS,
  ),
  bramble_fsync_duration_seconds: histogram('fdatasync of the write-ahead log.', SYNC_BUCKETS),
  bramble_disk_stalled_seconds: gauge('How long the present disk operation has been under way.'),
  bramble_disk_written_bytes_total: counter('Bytes that the server wrote to its data directory.'),
  bramble_disk_free_bytes: gauge('Free space where the data directory lies.'),
  bramble_disk_space_state: gauge('0: enough room; 1: appends are refused; 2: nothing can be written.'),
  bramble_sessions: gauge('Open client sessions.'),
  bramble_locks_held: gauge('Grants of locks that stand.'),
  bramble_lock_waiters: gauge('Requests that wait for a lock.'),
  bramble_table_used: gauge(
    'Use of a table that has a limit: bytes for values and idempotency-keys, entries for the others.',
    'table',
  ),
  bramble_table_limit: gauge('The limit of that table, at which it refuses new entries.', 'table'),
  bramble_internal_errors_total: counter('Client requests that failed because of a bug in the server.'),
  bramble_lease_expiries_total: counter('Locks taken from a holder whose lease was over.'),
  bramble_late_appends_refused_total: counter(
    'Appends and writes to keys refused because their fencing token was out of date.',
  ),

  // --- the network between servers, by peer --------------------------------------------------------------------------
  bramble_peer_reachable: gauge('1 if the server has heard the peer within the last second.', 'peer'),
  bramble_peer_round_trip_seconds: gauge('Smoothed round trip to the peer.', 'peer'),
  bramble_peer_datagram_bytes: gauge('The largest datagram that is known to reach the peer.', 'peer'),
  bramble_peer_datagrams_sent_total: counter('Datagrams sent to the peer.', 'peer'),
  bramble_peer_datagrams_received_total: counter('Datagrams received from the peer.', 'peer'),
  bramble_peer_datagrams_lost_total: counter('Datagrams of the peer that never arrived here.', 'peer'),
  bramble_peer_fragments_resent_total: counter('Fragments sent to the peer again.', 'peer'),
  bramble_peer_datagrams_duplicated_total: counter('Datagrams of the peer that arrived twice.', 'peer'),
  bramble_peer_datagrams_reordered_total: counter('Datagrams of the peer overtaken by later ones.', 'peer'),
  bramble_socket_buffer_bytes: gauge('Socket buffer that the kernel granted.', 'direction'),
  bramble_socket_drops_total: counter(
    'Datagrams that the kernel dropped before the server read them: no room in its buffer, or damaged.',
  ),
  bramble_datagrams_refused_total: counter('Datagrams that were refused: forged, damaged, replayed.'),

  // --- faults, as observed -------------------------------------------------------------------------------------------
  bramble_fault_active: gauge(
    '1 while a fault is in force, 0 for two scrapes after it.',
    'kind',
    'peer',
    'direction',
    'hand',
  ),
  bramble_fault_expires_seconds: gauge(
    'Until the fault ends by itself; below 0: it is past its deadline.',
    'kind',
    'peer',
    'direction',
    'hand',
  ),
  bramble_fault_packets_total: counter('Datagrams that faults dropped, delayed or changed.', 'kind', 'peer'),
  bramble_fault_delay_seconds: gauge('Delay that faults add towards the peer.', 'peer'),
  bramble_fault_loss_ratio: gauge('Share of datagrams to the peer that faults drop, 0 to 1.', 'peer'),

  // --- the node's gateway, if its agent knows one --------------------------------------------------------------------
  bramble_gateway_up: gauge('1 if the gateway answered its agent, 0 if not.'),
  bramble_gateway_connections: gauge('Open connections.'),
  bramble_gateway_streams: gauge('Answers that stand: locks, and readers that follow.'),
  bramble_gateway_requests_total: counter('Requests by outcome: ok, refused, unknown.', 'outcome'),
  bramble_gateway_readers_cut_total: counter('Readers that were cut off because they took nothing.'),
  bramble_gateway_connections_refused_total: counter('Connections closed because there were too many.'),

  // --- a scenario of bramble chaos or bramble lab --------------------------------------------------------------------
  bramble_scenario_running: gauge('1 while a scenario runs against the cluster and reports to this agent.'),
  bramble_scenario_operations_total: counter('Operations of the scenario by outcome.', 'scenario', 'outcome'),
  bramble_scenario_violations: gauge('Broken promises that the last scenario found.'),
  bramble_scenario_recovery_seconds: gauge('From the last fault to the next acknowledged write.'),

  // --- the Raspberry Pi, what node_exporter lacks --------------------------------------------------------------------
  bramble_pi_info: gauge(
    '1, with the board and what it boots from and keeps its data on.',
    'model',
    'boot',
    'data',
  ),
  bramble_pi_throttled: gauge('1 while the firmware reports the condition.', 'condition'),
  bramble_pi_throttled_total: counter('Times that the condition began.', 'condition'),
} as const satisfies Readonly<Record<string, Metric>>;

export type MetricName = keyof typeof METRICS;
