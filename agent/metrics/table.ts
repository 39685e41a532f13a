/**
 * Every metric of the agent, declared once. Only these are exported. Dashboards and alerts may use only these and
 * node_exporter's. Every metric also has the labels `cluster` and `node`. Only the metrics of consumers and
 * periodic jobs have labels with users' names, and their number is bounded.
 *
 * Dashboards and alerts rely on these values of labels:
 * - role: leader, follower, candidate, learner
 * - outcome of a scenario's operations: ok, refused, unknown
 * - peer of a fault: a node's id, `all` if it acts towards all peers, `clients` if towards clients, `none` if it is
 *   not a network fault
 * - table: sessions, leases, grants, keys, values, logs, idempotency-keys, client-ids
 * - condition: under-voltage, frequency-capped, throttled, temperature-limit
 */

export type MetricType = 'gauge' | 'counter' | 'histogram';

export interface Metric {
  readonly type: MetricType;
  /** The HELP line of the metric. */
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

/** Bucket bounds of the fsync latency, in seconds: from 0.1 ms for a good SSD to 10 s for an SD card at its worst. */
const SYNC_BUCKETS = [0.0001, 0.0003, 0.001, 0.003, 0.01, 0.03, 0.1, 0.3, 1, 3, 10];
const REQUEST_BUCKETS = [0.001, 0.003, 0.01, 0.03, 0.1, 0.3, 1, 3, 10];
const ELECTION_BUCKETS = [0.1, 0.2, 0.3, 0.5, 0.75, 1, 1.5, 2, 5, 10, 30];

export const METRICS = {
  bramble_problem: gauge(
    'Each problem that this agent finds: 1 warning, 2 failure. 0 for the code none, for a notice, and for a problem that its `cause` explains. `member` is the node that has it, `own` is 1 if that is this node, and `alert` is set from the alert’s threshold on.',
    'code',
    'problem',
    'where',
    'symptom',
    'own',
    'has_leader',
    'alert',
    'cause',
    'member',
    'peer',
    'kind',
    'name',
    'address',
    'table',
    'location',
    'title',
    'state',
  ),
  bramble_fault_tolerance: gauge(
    'How many more voters can fail before the quorum is lost; -1 without a leader, or while writes have stalled. Absent if this agent cannot know.',
  ),

  // --- the server ------------------------------------------------------------------------------------------------
  bramble_server_up: gauge('1 if the server responded to the last poll by its agent, 0 if not.'),
  bramble_server_info: gauge('Always 1; the label has the server version.', 'version'),
  bramble_server_uptime_seconds: gauge('Time since the server started.'),
  bramble_server_role: gauge('1 for the current Raft role of the server, 0 for the other roles.', 'role'),
  bramble_server_insecure: gauge('1 if the server accepts unencrypted datagrams.'),
  bramble_server_memory_bytes: gauge('Resident memory of the server.'),
  bramble_server_loop_lag_seconds: gauge('Recent p99 event loop lag of the server.'),
  bramble_term: gauge('Raft term of the server.'),
  bramble_has_leader: gauge('1 if the server knows a leader.'),
  bramble_leader_changes_total: counter('Leader changes seen by the server.'),
  bramble_election_duration_seconds: histogram(
    'Time from losing a leader until the server learned of the next one.',
    ELECTION_BUCKETS,
  ),
  bramble_voters: gauge('Voting members in the cluster configuration of the server.'),
  bramble_voters_reachable: gauge(
    'Voters that the leader can reach, including itself. Reported only by the leader.',
  ),
  bramble_commit_index: gauge('Last log index known to be committed.'),
  bramble_applied_index: gauge('Last log index applied to the state machine.'),
  bramble_last_index: gauge('Index of the last entry in the Raft log of the server.'),
  bramble_snapshot_index: gauge('Log index of the last snapshot.'),
  bramble_log_bytes: gauge('Size of the write-ahead log since the last snapshot.'),
  bramble_snapshot_bytes: gauge('Size of the last snapshot, without the logs that it refers to.'),
  bramble_proposals_total: counter('Proposals made by this server as leader, by outcome.', 'outcome'),
  bramble_request_duration_seconds: histogram(
    'Latency of session requests at the leader, from arrival to response, excluding lock waits.',
    REQUEST_BUCKETS,
  ),
  bramble_repeated_requests_total: counter(
    'Requests that a client sent again, by their state: answered if it missed the response, pending if it is still waiting.',
    'state',
  ),
  bramble_fsync_duration_seconds: histogram('Latency of fdatasync on the write-ahead log.', SYNC_BUCKETS),
  bramble_disk_stalled_seconds: gauge('How long the current disk operation has been in flight.'),
  bramble_disk_written_bytes_total: counter('Bytes that the server wrote to its data directory.'),
  bramble_disk_free_bytes: gauge('Free space on the file system of the data directory.'),
  bramble_disk_space_state: gauge('0: enough space; 1: appends are refused; 2: all writes are refused.'),
  bramble_disk_read_only: gauge('1 if the file system of the data directory has turned read-only.'),
  bramble_disk_check_age_seconds: gauge('Time since the server last finished a check of all its files.'),
  bramble_disk_damaged_records: gauge('Records that are damaged on this disk, and not yet repaired.'),
  bramble_disk_repairs_total: counter('Records and files that the server has ever repaired on this disk.'),
  bramble_sessions: gauge('Open client sessions.'),
  bramble_locks_held: gauge('Lock grants that are currently held.'),
  bramble_service_level: gauge(
    'The verdict of a row of bramble status: 0 ok, 1 warning, 2 failure. For 100 addresses and elections, and with a gateway for 100 other rows, the worst first.',
    'kind',
    'name',
    'state',
    'holder',
  ),
  bramble_service_recent_crashes: gauge(
    'How often a service has crashed, or was stopped by its probe, in the last hour. It needs a gateway.',
    'kind',
    'name',
  ),
  bramble_service_disk_failing: gauge(
    '1 for each member on which the disk of a service’s folder is read-only or returns I/O errors. It needs a gateway.',
    'kind',
    'name',
    'member',
  ),
  bramble_service_stop_age_seconds: gauge(
    'The time since bramble failover stop, for as long as a service is stopped. It needs a gateway.',
    'kind',
    'name',
  ),
  bramble_service_rescue_start_timestamp_seconds: gauge(
    'When a rescue began on this node, in Unix time, for as long as it lasts. It needs no majority.',
    'kind',
    'name',
  ),
  bramble_service_info: gauge(
    '1 for each address or election that runs a unit or a container. Its title has both names, such as "mosquitto (192.168.1.83)".',
    'kind',
    'name',
    'lock',
    'title',
  ),
  bramble_vip_held: gauge(
    '1 if this node has a virtual address whose bramble-vip@ unit is enabled here.',
    'address',
  ),
  bramble_vip_state: gauge(
    '1 for the current state of that unit, 0 for the others: holder, standby, unhealthy, failed, stopped, unknown.',
    'address',
    'state',
  ),
  bramble_vip_conflict: gauge(
    '1 while this node holds the address, and another machine has it too.',
    'address',
  ),
  bramble_vip_pinned: gauge(
    '1 if this node has the address permanently, as after ip address add, so that it cannot move.',
    'address',
  ),
  bramble_vip_unhealthy: gauge(
    '1 while the health check of that unit fails, even if it holds the address.',
    'address',
  ),
  bramble_backup_copies_ended: gauge(
    '1 if a node has copied backups to another machine, and no node is set up to continue that.',
  ),
  bramble_other_cluster_server: gauge(
    '1 for each member or former member whose server runs a second cluster after a restore.',
    'peer',
  ),
  bramble_lock_waiters: gauge('Requests that wait for a lock.'),
  bramble_table_used: gauge(
    'Usage of a bounded table: bytes for values and idempotency-keys, entries for the others.',
    'table',
  ),
  bramble_table_limit: gauge('Capacity of a bounded table, at which it refuses new entries.', 'table'),
  bramble_internal_errors_total: counter('Client requests that failed because of a bug in the server.'),
  bramble_lease_expiries_total: counter('Locks taken from a holder whose lease had expired.'),
  bramble_late_appends_refused_total: counter(
    'Appends and key writes refused because of a stale fencing token.',
  ),

  // --- the network between servers, by peer --------------------------------------------------------------------------
  bramble_peer_reachable: gauge(
    '1 if the server received a datagram from the peer within the last second.',
    'peer',
  ),
  bramble_peer_round_trip_seconds: gauge('Smoothed round-trip time to the peer.', 'peer'),
  bramble_peer_datagram_bytes: gauge(
    'The largest datagram that is known to reach the peer in one packet.',
    'peer',
  ),
  bramble_peer_datagrams_sent_total: counter('Datagrams sent to the peer.', 'peer'),
  bramble_peer_datagrams_received_total: counter('Datagrams received from the peer.', 'peer'),
  bramble_peer_datagrams_lost_total: counter('Datagrams from the peer that never arrived.', 'peer'),
  bramble_peer_fragments_resent_total: counter('Fragments retransmitted to the peer.', 'peer'),
  bramble_peer_datagrams_duplicated_total: counter('Duplicate datagrams received from the peer.', 'peer'),
  bramble_peer_datagrams_reordered_total: counter('Datagrams received from the peer out of order.', 'peer'),
  bramble_socket_buffer_bytes: gauge('Socket buffer size granted by the kernel.', 'direction'),
  bramble_socket_drops_total: counter(
    'Datagrams dropped by the kernel because of a full socket buffer or a bad checksum.',
  ),
  bramble_datagrams_refused_total: counter('Datagrams rejected as forged, corrupt or replayed.'),

  // --- faults, as observed -------------------------------------------------------------------------------------------
  bramble_fault_active: gauge(
    '1 while a fault is in effect, then 0 for 11 s. A TTL below 6 s counts as 6 s, so that no scrape misses it.',
    'kind',
    'peer',
    'direction',
    'hand',
  ),
  bramble_fault_expires_seconds: gauge(
    'Time until the fault expires; negative if it is overdue.',
    'kind',
    'peer',
    'direction',
    'hand',
  ),
  bramble_fault_packets_total: counter('Datagrams that faults dropped, delayed or changed.', 'kind', 'peer'),
  bramble_fault_delay_seconds: gauge('Delay that faults add towards the peer.', 'peer'),
  bramble_fault_loss_ratio: gauge('Fraction of datagrams to the peer that faults drop, from 0 to 1.', 'peer'),

  // --- faults, as requested ------------------------------------------------------------------------------------------
  bramble_fault_requested_state: gauge(
    'A fault as it was requested for the node `target`, exported by each node with a part of it: 1 while it is active, 2 if a part has been missing or without effect for 5 s, then 0 for 11 s.',
    'kind',
    'target',
    'peer',
    'direction',
    'hand',
  ),
  bramble_fault_requested_delay_seconds: gauge(
    'The one-way delay of such a fault.',
    'target',
    'peer',
    'direction',
  ),
  bramble_fault_requested_loss_ratio: gauge(
    'The fraction of datagrams that such a fault drops, from 0 to 1.',
    'target',
    'peer',
    'direction',
  ),

  // --- the node's gateway, if its agent knows one --------------------------------------------------------------------
  bramble_gateway_up: gauge('1 if the gateway responded to its agent, 0 if not.'),
  bramble_gateway_connections: gauge('Open connections.'),
  bramble_gateway_streams: gauge('Open streaming responses: held locks and followers.'),
  bramble_gateway_requests_total: counter('Requests by outcome: ok, refused, unknown.', 'outcome'),
  bramble_gateway_readers_cut_total: counter('Streaming clients disconnected because they stopped reading.'),
  bramble_gateway_connections_refused_total: counter('Connections closed because of the connection limit.'),

  // --- consumers, periodic jobs and queues, as the node's gateway reads them ------------------------------------------
  bramble_consumer_lag_records: gauge(
    'Records that a consumer has not processed yet, for the 100 consumers that lag most.',
    'log',
    'consumer',
  ),
  bramble_job_last_success_timestamp_seconds: gauge(
    'Unix time of the last success of a periodic job, for 100 jobs, overdue ones first.',
    'name',
  ),
  bramble_job_overdue: gauge('1 if a periodic job has not succeeded in time.', 'name'),
  bramble_folder_save_age_seconds: gauge(
    'Time since the last save of a folder, for 100 folders. An unchanged folder is not saved.',
    'name',
  ),
  bramble_folder_unsaved: gauge(
    '1 if the saves of a folder fail, or its holder runs without --folder.',
    'name',
  ),
  bramble_queue_jobs: gauge(
    'Jobs of a work queue by state: waiting, running, parked. For the 100 longest queues.',
    'log',
    'queue',
    'state',
  ),
  bramble_queue_workers: gauge('Workers of a work queue.', 'log', 'queue'),
  bramble_recipes_omitted: gauge(
    'Consumers, periodic jobs or queues beyond the 100 that have metrics.',
    'recipe',
  ),

  // --- a scenario of bramble chaos or bramble lab --------------------------------------------------------------------
  bramble_scenario_running: gauge('1 while a scenario runs against the cluster and reports to this agent.'),
  bramble_scenario_operations_total: counter('Operations of the scenario by outcome.', 'scenario', 'outcome'),
  bramble_scenario_violations: gauge('Safety violations found by the last scenario.'),
  bramble_scenario_recovery_seconds: gauge('Time from the last fault to the next acknowledged write.'),

  // --- the Raspberry Pi, what node_exporter lacks --------------------------------------------------------------------
  bramble_pi_info: gauge(
    'Always 1; the labels have the board model and the boot and data media.',
    'model',
    'boot',
    'data',
  ),
  bramble_pi_throttled: gauge('1 while the firmware reports the condition.', 'condition'),
  bramble_pi_throttled_total: counter('Times that the firmware raised the condition.', 'condition'),
} as const satisfies Readonly<Record<string, Metric>>;

export type MetricName = keyof typeof METRICS;

/** The alert rules record this series for each cluster. Without it, the absence of alerts means nothing. */
export const RULES_LOADED = 'cluster:bramble_rules:loaded';
/** The rules record the list of problems, from which the alerts select. */
export const RECORDED_PROBLEM = 'cluster:bramble_problem:level';
/** A recorded sample is old once this has passed without another. Prometheus would repeat it for five minutes. */
export const RECORDED_AGE_MAX = '20s';
